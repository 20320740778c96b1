using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database;

/// <summary>
/// Finds an index that lets a statement avoid a scan. It tries candidates in an empty copy of the statement's tables, and asks SQLite's
/// planner. The copy has a writer of its own, so that the schema and the statement are subject to the same limits as any client's.
/// </summary>
internal sealed class IndexAdvisor
{
    private const string Candidate = "distdb_candidate";
    private const int ColumnsMax = 3;

    private static readonly TimeSpan _timeMax = TimeSpan.FromSeconds(3);

    private readonly DatabaseWriter _copy;
    private readonly Statement _explain;
    private readonly TimeProvider _time;
    private readonly long _started;

    private IndexAdvisor(DatabaseWriter copy, string sql, TimeProvider time) =>
        (_copy, _explain, _time, _started) = (copy, Explain(sql), time, time.GetTimestamp());

    /// <summary>The query for the plan of a statement whose parameters are all <c>?</c>.</summary>
    public static Statement Explain(string sql) =>
        new(
            $"EXPLAIN QUERY PLAN {sql}",
            StatementParameters.FromPositional([.. TokensOf(sql).Where(t => t is (SqlTokenKind.Parameter, _)).Select(_ => SqlValue.Null)])
        );

    /// <summary>Whether a step of a plan reads a whole table or index.</summary>
    public static bool IsScan(string step) =>
        (step.StartsWith("SCAN ", StringComparison.Ordinal) && step != "SCAN CONSTANT ROW")
        || step.Contains(" USING AUTOMATIC ", StringComparison.Ordinal);

    /// <summary>
    /// Returns a <c>CREATE INDEX</c> with which the planner replaces a scan by a search; null if none was found in a few seconds.
    /// </summary>
    /// <param name="sql">A statement whose parameters are all <c>?</c>.</param>
    /// <param name="schema">The objects of its database, in the order of their creation.</param>
    /// <param name="folder">The directory for the temporary copy.</param>
    /// <param name="options">The library, extensions and limits.</param>
    /// <exception cref="StorageFailedException">The copy cannot be written.</exception>
    public static string? Suggest(string sql, IReadOnlyList<SchemaObject> schema, string folder, DatabaseOptions options)
    {
        // The names in the statement, and in the views that it uses.
        var names = NamesIn(sql).ToHashSet(StringComparer.OrdinalIgnoreCase);
        for (var count = 0; count < names.Count; )
        {
            count = names.Count;
            names.UnionWith([.. schema.Where(o => o.Type == "view" && names.Contains(o.Name)).SelectMany(view => NamesIn(view.Sql))]);
        }

        var runtime = DiskAccount.RuntimeOf(folder);
        var scratch = Directory.CreateDirectory(Path.Combine(folder, $"advice-{runtime.NewGuid():n}")).FullName;
        try
        {
            using var copy = DatabaseWriter.Open(Path.Combine(scratch, "copy.db"), options, foreignKeys: false);
            return new IndexAdvisor(copy, sql, runtime.Time).Find(
                [.. schema.Where(o => o.Type != "trigger" && names.Contains(o.Table))],
                names,
                schema
            );
        }
        finally
        {
            FileRemoval.DeleteFolder(scratch);
        }
    }

    private static IEnumerable<SqlToken> TokensOf(string sql)
    {
        for (var tokens = new SqlTokens(sql); !tokens.AtEnd; )
        {
            yield return tokens.Take();
        }
    }

    private static IEnumerable<string> NamesIn(string sql) =>
        TokensOf(sql).Where(token => token.Kind is SqlTokenKind.Word or SqlTokenKind.Name).Select(token => token.Text);

    private static string Create(string name, string table, IEnumerable<string> columns) =>
        $"CREATE INDEX {SqlName.Quote(name)} ON {SqlName.Quote(table)} ({string.Join(", ", columns.Select(SqlName.Quote))})";

    private string? Find(List<SchemaObject> used, HashSet<string> names, IReadOnlyList<SchemaObject> schema)
    {
        if (used.Count == 0 || Run([.. used.Select(o => new Statement(o.Sql, StatementParameters.None))], isKept: true) is null)
        {
            return null;
        }

        var scanCount = ReadColumn(3, _explain).Count(IsScan);
        (string Table, string[] Columns, int Score) best = ("", [], 0);
        foreach (var table in used.Where(o => o.Type == "table").Select(o => o.Name))
        {
            var columns = ReadColumn(1, new Statement($"PRAGMA table_xinfo({SqlName.Quote(table)})", StatementParameters.None));
            (string[] Columns, int Score) index = ([], 0);
            while (index.Columns.Length < ColumnsMax)
            {
                var longer = columns
                    .Where(names.Contains)
                    .Except(index.Columns)
                    .Select(column => (string[])[.. index.Columns, column])
                    .Select(candidate => (Columns: candidate, Score: Score(table, candidate, scanCount)))
                    .Prepend(index)
                    .MaxBy(candidate => candidate.Score);
                if (longer.Score == index.Score)
                {
                    break;
                }

                index = longer;
            }

            best = index.Score > best.Score ? (table, index.Columns, index.Score) : best;
        }

        var name = string.Join('_', [best.Table, .. best.Columns]);
        while (schema.Any(o => o.Name.Equals(name, StringComparison.OrdinalIgnoreCase)))
        {
            name += "_index";
        }

        return best.Score == 0 ? null : Create(name, best.Table, best.Columns);
    }

    /// <summary>How much of an index the planner uses to search: an equality counts more than a range. 0 if it saves no scan.</summary>
    private int Score(string table, string[] columns, int scanCount)
    {
        var plan = ReadColumn(3, new Statement(Create(Candidate, table, columns), StatementParameters.None), _explain);
        var search = plan.Find(step => step.StartsWith("SEARCH ", StringComparison.Ordinal) && step.Contains($" INDEX {Candidate} ("));
        return search is null || plan.Count(IsScan) >= scanCount
            ? 0
            : (3 * search.AsSpan().Count("=?")) + search.Count(c => c is '<' or '>');
    }

    /// <summary>A column of the last statement's rows; empty if a statement fails.</summary>
    private List<string> ReadColumn(int column, params Statement[] statements) =>
        [.. Run(statements, isKept: false)?.Rows?.Rows.Select(row => row[column].Text) ?? []];

    /// <summary>Returns the last result; null if a statement fails or the time limit is reached.</summary>
    private StatementResult? Run(Statement[] statements, bool isKept)
    {
        var left = _timeMax - _time.GetElapsedTime(_started);
        if (left <= TimeSpan.Zero)
        {
            return null;
        }

        _copy.Begin(new(_copy.AppliedIndex + 1, 0, 0));
        var outcome = _copy.Execute(new() { Statements = statements, IsTransaction = true }, 0, new(MayChangeSchema: true), left);
        (isKept && outcome is WriteOutcome.Succeeded ? _copy.Commit : (Action)_copy.Rollback)();
        return (outcome as WriteOutcome.Succeeded)?.Results[^1];
    }
}
