using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Api.Structured;

/// <summary>Executes structured commands on a database without a cluster.</summary>
internal sealed class StructuredDatabase : IDisposable
{
    public TestDatabase Database { get; } = new();

    public static QueryRequest Parse(string body) => QueryRequestParser.Parse(Encoding.UTF8.GetBytes(body));

    /// <summary>The error of a request that is rejected before execution.</summary>
    public static Failure Refusal(string body) =>
        FluentActions.Invoking(() => Parse(body)).Should().Throw<RequestRejectedException>(body).Which.Failure;

    /// <summary>Executes a write that must succeed.</summary>
    /// <returns>The number of affected rows.</returns>
    public long Write(string body)
    {
        var outcome = TryWrite(body).Should().BeOfType<WriteOutcome.Succeeded>(body).Subject;
        return outcome.Results.Sum(r => r.RowsAffected);
    }

    /// <summary>Executes a write that must fail in the database.</summary>
    public Failure Fail(string body) => TryWrite(body).Should().BeOfType<WriteOutcome.Failed>(body).Subject.Failure;

    /// <summary>Executes a search and returns its rows as JSON objects.</summary>
    public string Search(string body) => ToJson(Read(body).Should().BeOfType<ReadOutcome.RowsRead>(body).Subject.Rows);

    public Failure FailedSearch(string body) => Read(body).Should().BeOfType<ReadOutcome.Failed>(body).Subject.Failure;

    /// <summary>Returns a table's CREATE statement as stored by SQLite.</summary>
    public string SchemaOf(string table) => Database.Value("SELECT sql FROM sqlite_schema WHERE name = ?", SqlValue.From(table)).Text;

    public void Dispose() => Database.Dispose();

    private ReadOutcome Read(string body)
    {
        var request = Parse(body);
        request.IsQuery.Should().BeTrue();
        return Database.Query(request.Statements.Single());
    }

    private WriteOutcome TryWrite(string body)
    {
        var request = Parse(body);
        request.IsQuery.Should().BeFalse();
        request.IsTransaction.Should().Be(request.Statements.Count > 1);
        return Database.Execute(
            request.IsTransaction ? Database.Transaction([.. request.Statements]) : Database.Command(request.Statements.Single())
        );
    }

    private static string ToJson(RowSet rows) =>
        JsonOutput
            .ToElement(output => ResultJson.WriteResultsAsync(output, [new(0, 0, rows)], asObjects: true))[0]
            .GetProperty("rows")
            .GetRawText();
}
