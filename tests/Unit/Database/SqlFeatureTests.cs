using System.Text.Unicode;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>
/// DistDb supports SQLite's features: each one has the same result as in plain SQLite, and all replicas are identical, including one that
/// only replays the log and one that is restarted before each entry.
/// </summary>
public sealed class SqlFeatureTests : IDisposable
{
    private readonly TestDatabase _leader = new();
    private readonly TestDatabase _steady = new();
    private readonly TestDatabase _restless = new();

    /// <summary>Plain <c>dotnet test</c> compares every eighth feature with SQLite. <see cref="RecordedEffectsTests"/> runs all.</summary>
    public static IEnumerable<TheoryDataRow<string>> Names =>
        SqlFeatures.All.Select(
            (f, i) => i % 8 == 0 ? new TheoryDataRow<string>(f.Name) : new(f.Name) { Traits = { ["Suite"] = ["extended"] } }
        );

    public void Dispose()
    {
        _leader.Dispose();
        _steady.Dispose();
        _restless.Dispose();
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void SQL_feature_works_as_in_SQLite_and_identically_on_every_replica(string name)
    {
        var feature = SqlFeatures.All.Single(f => f.Name == name);
        if (feature.Module is { } module && !Has(module))
        {
            _leader.Fail(feature.Steps[0].Statements[0]).Detail.Should().Be($"no such module: {module}");
            return;
        }

        foreach (var step in feature.Steps)
        {
            Write(step);
        }

        var rows = Rows(_leader.Rows(feature.Query));
        rows.Should().NotBeEmpty("otherwise the query shows nothing");
        if (!feature.IsOfItsTime)
        {
            rows.Should().Equal(InSqliteItself(feature));
        }

        var content = ContentHash.Of(_leader.Path);
        foreach (var replica in (TestDatabase[])[_steady, _restless])
        {
            Rows(replica.Rows(feature.Query)).Should().Equal(rows);
            ContentHash.Of(replica.Path).Should().Be(content);
            replica.Value("PRAGMA integrity_check").Text.Should().Be("ok");
        }
    }

    [Fact]
    public void Functions_allowed_in_writes_do_not_depend_on_the_replica()
    {
        var create = _leader.Command(Sql("CREATE TABLE seen(f, n, value)"));
        Replicate(create, _leader.Execute(create).Should().BeOfType<WriteOutcome.Succeeded>().Subject.Effect, entry: new(1, StartMs, 1));
        var functions = _leader
            .Rows("SELECT DISTINCT name, narg FROM pragma_function_list WHERE name NOT LIKE '->%'")
            .Rows.Select(row => (Name: row[0].Text, Count: (int)row[1].Integer))
            .ToList();
        functions.Should().HaveCountGreaterThan(100);
        var refused = new SortedSet<string>();
        var called = 0;
        foreach (var (name, count) in functions)
        {
            // -1 means any number of arguments.
            var arguments = string.Join(", ", Enumerable.Range(1, count < 0 ? 2 : count).Select(i => $"'{i}'"));
            var command = _leader.Command(Sql($"INSERT INTO seen SELECT '{name}', {count}, \"{name}\"({arguments})"));
            var entry = _leader.NextEntry();
            switch (_leader.Execute(command, maySchema: false, entry: entry))
            {
                case WriteOutcome.Succeeded { Effect: var effect }:
                    Replicate(command, effect, entry);
                    called++;
                    break;
                case WriteOutcome.Failed { Failure.Code: FailureCode.Forbidden }:
                    refused.Add(name);
                    break;
                case WriteOutcome.Failed { Failure: var failure }:
                    failure.Code.Should().Be(FailureCode.SqlError, $"{name}: {failure.Detail}");
                    break;
            }
        }

        called.Should().BeGreaterThan(80);
        var content = ContentHash.Of(_leader.Path);
        ContentHash.Of(_steady.Path).Should().Be(content);
        ContentHash.Of(_restless.Path).Should().Be(content);
        refused.Should().NotBeEmpty().And.BeSubsetOf(SqlRefusals.Functions);
    }

    private static List<string> Rows(RowSet rows) =>
        [.. rows.Rows.Select(row => string.Join(" | ", row.Select(value => $"{value.Kind} {value}")))];

    private static List<string> InSqliteItself(SqlFeature feature)
    {
        using var utc = new UtcScope();
        using var connection = PlainSqlite.Open(":memory:");
        PlainSqlite.Run(connection, "PRAGMA foreign_keys = ON");
        foreach (var step in feature.Steps)
        {
            var run = () =>
            {
                using var transaction = step.IsTransaction ? connection.BeginTransaction() : null;
                foreach (var sql in step.Statements)
                {
                    using var command = connection.CreateCommand();
                    command.CommandText = sql;
                    command.Transaction = transaction;
                    command.ExecuteNonQuery();
                }

                transaction?.Commit();
            };
            if (step.Fails)
            {
                run.Should().Throw<SqliteException>(step.Statements[^1]);
            }
            else
            {
                run();
            }
        }

        using var query = connection.CreateCommand();
        query.CommandText = feature.Query;
        using var reader = query.ExecuteReader();
        var rows = new List<string>();
        while (reader.Read())
        {
            rows.Add(
                string.Join(
                    " | ",
                    Enumerable.Range(0, reader.FieldCount).Select(i => Value(reader, i)).Select(value => $"{value.Kind} {value}")
                )
            );
        }

        return rows;
    }

    private static SqlValue Value(SqliteDataReader reader, int column) =>
        reader.GetValue(column) switch
        {
            DBNull => SqlValue.Null,
            long integer => SqlValue.From(integer),
            double real => SqlValue.From(real),
            // The reader would replace the bytes of a text that is not UTF-8. DistDb returns them.
            string when reader.GetFieldValue<byte[]>(column) is var bytes && !Utf8.IsValid(bytes) => SqlValue.From(bytes),
            string text => SqlValue.From(text),
            byte[] blob => SqlValue.From(blob),
            var value => throw new InvalidOperationException($"A value of {value.GetType()}."),
        };

    private bool Has(string module) =>
        _leader.Rows("SELECT 1 FROM pragma_module_list WHERE name = ?", SqlValue.From(module)).Rows.Count > 0;

    private void Write(SqlStep step)
    {
        var because = string.Join("; ", step.Statements);
        var command = step.IsTransaction
            ? _leader.Transaction([.. step.Statements.Select(sql => Sql(sql))])
            : _leader.Command(Sql(step.Statements[0]));
        var entry = _leader.NextEntry();
        if (step.Fails)
        {
            _leader.Fail(command).Code.Should().BeOneOf([FailureCode.SqlError, FailureCode.Constraint], because);
            return;
        }

        if (step.IsSchema)
        {
            var refused = _leader.Fail(command, maySchema: false);
            refused.Code.Should().Be(FailureCode.NotMaster, $"{because} gave {refused.Detail}");
        }

        var outcome = _leader.Execute(command, maySchema: step.IsSchema, entry: entry);
        Replicate(command, outcome.Should().BeOfType<WriteOutcome.Succeeded>($"{because} gave {outcome}").Subject.Effect, entry);
    }

    private void Replicate(WriteCommand command, WriteEffect effect, EntryContext entry)
    {
        var bytes = LogCommandCodec.Encode(new WriteBatch(entry.TimeMs, entry.Seed, [new(command, effect)]) { Protocol = entry.Protocol });
        _restless.Restart();
        foreach (var replica in (TestDatabase[])[_steady, _restless])
        {
            var logged = (WriteBatch)LogCommandCodec.Decode(bytes);
            replica.Writer.Begin(entry);
            replica.Writer.Replay(logged.Writes.Single(), 0, collectRows: false);
            replica.Writer.Commit();
        }
    }
}
