using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Engine;

/// <summary>Each SQLite function behaves as classified in <see cref="SqlFunctions"/>.</summary>
public sealed class SqlFunctionTests
{
    [Fact]
    public void All_SQLite_functions_are_classified()
    {
        using var database = Create();
        string[] all =
        [
            .. SqlFunctions.Deterministic,
            .. SqlFunctions.Pinned,
            .. SqlFunctions.Refused,
            .. SqlFunctions.Unsupported,
            .. SqlFunctions.Operators,
        ];
        var calls = all.Select(SqlFunctions.Parse).ToList();
        var unknown = FunctionsOf(database).Where(f => !calls.Exists(c => IsCall(f, c)));
        unknown.Should().BeEmpty("each must be in one of the lists of SqlFunctions");
    }

    [Fact]
    public void Deterministic_functions_do_not_depend_on_connection_or_time()
    {
        using var one = Create();
        using var other = Create();
        var calls = Existing(one, SqlFunctions.Deterministic);
        var first = Results(one, calls, new(1, StartMs, 1));
        first.Count(r => r.EndsWith("NULL", StringComparison.Ordinal)).Should().BeLessThan(10, "otherwise the calls show nothing");
        Results(other, calls, new(1, StartMs + 100_000_000, 2)).Should().Equal(first);
    }

    [Fact]
    public void Pinned_functions_depend_only_on_the_log_entry()
    {
        using var one = Create();
        using var other = Create();
        var calls = Existing(one, SqlFunctions.Pinned);
        var first = Results(one, calls, new(1, StartMs, 1));
        Results(other, calls, new(1, StartMs, 1)).Should().Equal(first);
        other.Restart();
        var later = Results(other, calls, new(2, StartMs + 100_000_000, 2));
        string[] ofTransaction = ["changes()", "last_insert_rowid()"];
        later
            .Where(r => !ofTransaction.Contains(r.Split(" = ")[0]))
            .Should()
            .HaveCount(calls.Count - ofTransaction.Length)
            .And.NotIntersectWith(first, "they depend on time or chance");
    }

    [Fact]
    public void Other_functions_are_rejected_in_writes_and_defaults()
    {
        using var database = Create();
        foreach (var call in SqlFunctions.Refused)
        {
            var (name, _) = SqlFunctions.Parse(call);
            database.Fail($"INSERT INTO seen SELECT '', {call}").Should().BeEquivalentTo(new { Code = FailureCode.Forbidden }, call);
            if (database.Execute($"CREATE TABLE by_{name}(a, b DEFAULT ({call}))") is WriteOutcome.Succeeded)
            {
                var failure = database.Fail($"INSERT INTO by_{name}(a) VALUES (1)");
                failure.Code.Should().BeOneOf([FailureCode.Forbidden, FailureCode.SqlError], call);
                database.Do($"DROP TABLE by_{name}");
            }
        }
    }

    [Fact]
    public void Unsupported_functions_fail_with_a_reason()
    {
        using var database = Create();
        foreach (var call in SqlFunctions.Unsupported)
        {
            database.Fail($"INSERT INTO seen SELECT '', {call}").Detail.Should().StartWith("Only vectors of 32-bit floats", call);
        }
    }

    private static TestDatabase Create()
    {
        var database = new TestDatabase();
        database.Do(
            "CREATE TABLE seen(call, value)",
            "CREATE VIRTUAL TABLE f4 USING fts4(x)",
            "CREATE VIRTUAL TABLE f5 USING fts5(x)",
            "CREATE VIRTUAL TABLE r USING rtree(id, a, b)",
            "INSERT INTO f4 VALUES ('one two')",
            "INSERT INTO f5 VALUES ('one two')",
            "INSERT INTO r VALUES (1, 2, 3)"
        );
        return database;
    }

    /// <summary>The calls whose functions exist in the library.</summary>
    private static List<string> Existing(TestDatabase database, IEnumerable<string> calls)
    {
        var functions = FunctionsOf(database);
        return [.. calls.Where(call => functions.Exists(f => IsCall(f, SqlFunctions.Parse(call))))];
    }

    /// <summary>Names and argument counts; a negative count means any number. The operators are other names of json_extract().</summary>
    private static List<(string Name, int Count)> FunctionsOf(TestDatabase database)
    {
        var rows = database.Rows("SELECT DISTINCT name, narg FROM pragma_function_list WHERE name NOT LIKE '->%'").Rows;
        return [.. rows.Select(row => (row[0].Text, (int)row[1].Integer))];
    }

    private static bool IsCall((string Name, int Count) function, (string Name, int Count) call) =>
        function.Name == call.Name && (function.Count < 0 || function.Count == call.Count);

    /// <summary>Stores the results of all calls in one write and returns the stored values.</summary>
    private static List<string> Results(TestDatabase database, IReadOnlyList<string> calls, EntryContext entry)
    {
        var statements = calls.Select(call => Sql($"INSERT INTO seen SELECT ?, {call}", SqlValue.From(call)));
        var write = database.Transaction([Sql("DELETE FROM seen"), .. statements]);
        var index = database.Writer.AppliedIndex + 1;
        var outcome = database.Execute(write, maySchema: false, entry: new(index, entry.TimeMs, entry.Seed));
        outcome.Should().BeOfType<WriteOutcome.Succeeded>($"{outcome}");
        return [.. database.Rows("SELECT call || ' = ' || quote(value) FROM seen ORDER BY rowid").Rows.Select(row => row[0].Text)];
    }
}
