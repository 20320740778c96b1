using System.Data.Common;
using Dapper;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Sqlite;
using DistDb.Tests.Support;
using DistDb.Tests.System.Sqlite;
using LinqToDB;
using LinqToDB.Data;
using LinqToDB.DataProvider.SQLite;
using Microsoft.EntityFrameworkCore;
using NHibernate.Cfg;
using NHibernate.Dialect;

namespace DistDb.Tests.System.Data;

/// <summary>
/// A node loses a transaction. However that transaction ends, the application keeps its own exception, and can run the transaction again
/// on the same objects.
/// </summary>
public sealed class RetryAfterFailureTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Insert = "INSERT INTO t VALUES (1)";

    private readonly RecordingTransport _transport = new();
    private readonly ReplicatedFile _file = new(shared.Cluster.Nodes);

    public enum Ending
    {
        Dispose,
        OwnException,
        Rollback,
        Commit,
        LostStatement,
    }

    public void Dispose() => _file.Dispose();

    [Theory]
    [InlineData("Dapper", false)]
    [InlineData("Dapper", true, Traits = ["Suite", "large"])]
    [InlineData("EF Core", false, Traits = ["Suite", "large"])]
    [InlineData("EF Core", true)]
    [InlineData("linq2db", false, Traits = ["Suite", "large"])]
    [InlineData("linq2db", true, Traits = ["Suite", "large"])]
    [InlineData("NHibernate", false, Traits = ["Suite", "large"])]
    public void Transaction_can_be_run_again_on_the_same_objects(string name, bool usesBridge)
    {
        using var source = _transport.CreateSource(_file.ConnectionString);
        DistDbSqlite.Replicate(_file.Path, source);
        _file.Run("CREATE TABLE t (a)");
        using DbConnection connection = usesBridge ? _file.Open() : source.OpenConnection();
        var library = Open(name, connection);
        using var owner = library.Owner;

        foreach (var ending in Enum.GetValues<Ending>())
        {
            _transport.OnCall = FailAsync;
            var failure = Record.Exception(() => Run(library, ending));
            _transport.OnCall = null;

            // A commit is the only end that vouches for what the transaction has read.
            var expected = ending switch
            {
                Ending.OwnException or Ending.Rollback => "the application's own",
                Ending.Commit or Ending.LostStatement => "lost on purpose",
                _ => null,
            };
            (failure is null).Should().Be(expected is null, $"of {ending}, but: {failure}");
            failure?.ToString().Should().Contain(expected, $"of {ending}");
            Run(library, Ending.Commit);
            _file.Run("SELECT count(*) FROM t").Should().Be((long)ending + 1, "only the retries are committed");
        }
    }

    private static void Run(Library library, Ending ending)
    {
        var (transaction, commit, rollback) = library.Begin();
        using (transaction)
        {
            library.Execute(Insert);
            switch (ending)
            {
                case Ending.OwnException:
                    throw new TimeoutException("the application's own");
                case Ending.Rollback:
                    rollback();
                    throw new TimeoutException("the application's own");
                case Ending.LostStatement:
                    library.Execute("DELETE FROM t");
                    break;
                case Ending.Commit:
                    commit();
                    break;
            }
        }
    }

    /// <summary>The call after the insert rolls the transaction back on the node, and reports the loss.</summary>
    private async Task<DistDb.Data.Calls.Answer> FailAsync(Call call, Func<Uri?, Task<DistDb.Data.Calls.Answer>> send)
    {
        if (call.Transaction is null || call.Statements is [{ Sql: Insert }] || ReadsSchema(call))
        {
            return await send(null).ConfigureAwait(false);
        }

        await shared.Cluster.Master.PostAsync($"/transactions/{call.Transaction}", """{"rollback":true}""").ConfigureAwait(false);
        throw NodeFailure.Of(
            shared.Cluster.Master.Address,
            new("transaction_lost", 409, "lost on purpose") { TransactionState = "rolled_back" }
        );
    }

    /// <summary>The bridge reads the schema before the first statement that follows a schema change.</summary>
    private static bool ReadsSchema(Call call) => call.Statements is [var only] && only.Sql.Contains("sqlite_");

    private static Library Open(string name, DbConnection connection)
    {
        switch (name)
        {
            case "Dapper":
                DbTransaction? current = null;
                return new(
                    connection,
                    () => (current = connection.BeginTransaction(), current.Commit, current.Rollback),
                    sql => connection.Execute(sql, transaction: current)
                );
            case "EF Core":
                var options = new DbContextOptionsBuilder();
                var context = new DbContext(
                    (connection is DistDbConnection own ? options.UseDistDb(own) : options.UseSqlite(connection)).Options
                );
                return new(
                    context,
                    () => (context.Database.BeginTransaction(), context.Database.CommitTransaction, context.Database.RollbackTransaction),
                    sql => context.Database.ExecuteSqlRaw(sql)
                );
            case "linq2db":
                var db = new DataConnection(
                    new DataOptions().UseConnection(SQLiteTools.GetDataProvider(SQLiteProvider.Microsoft), connection)
                );
                return new(db, () => (db.BeginTransaction(), db.CommitTransaction, db.RollbackTransaction), sql => db.Execute(sql));
            default:
                var configuration = new Configuration().DataBaseIntegration(settings =>
                {
                    settings.Driver<LibraryTests.DistDbDriver>();
                    settings.Dialect<SQLiteDialect>();
                    settings.ConnectionString = connection.ConnectionString;
                });
                var session = configuration.BuildSessionFactory().WithOptions().Connection(connection).OpenSession();
                return new(
                    session,
                    () => session.BeginTransaction() is var begun ? (begun, begun.Commit, begun.Rollback) : default,
                    sql => session.CreateSQLQuery(sql).ExecuteUpdate()
                );
        }
    }

    private sealed record Library(
        IDisposable Owner,
        Func<(IDisposable Transaction, Action Commit, Action Rollback)> Begin,
        Action<string> Execute
    );
}
