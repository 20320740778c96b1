using DistDb.Data.Core;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Recomputing;

/// <summary>
/// Values that SQLite computes from rows and stores: entries of indexes on expressions and generated columns, partial indexes, stored
/// generated columns, and full-text indexes. Another version can compute different values, for example more digits of a number as text. An
/// index would then miss rows.
/// </summary>
internal sealed class ComputedContent(Connection connection)
{
    // "temp." selects SQLite's pragma_ functions even if a user's table or view has the same name.

    public const string FindGeneratedColumns = "SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden IN (2, 3)";

    // The last condition is for a number like 0.00 as the default of a text. Rows that are older than their column do not store it, and
    // versions of SQLite differ in the text that they make of it.
    private const string FindIndexes = """
        SELECT i.name FROM temp.pragma_index_list(?1) AS i
        WHERE i.partial OR EXISTS (
            SELECT 1 FROM temp.pragma_index_xinfo(i.name) AS c LEFT JOIN temp.pragma_table_xinfo(?1) AS g ON g.cid = c.cid
            WHERE c.cid = -2 OR g.hidden IN (2, 3)
                OR (g.dflt_value GLOB '[-+.0-9]*' AND (g.type LIKE '%CHAR%' OR g.type LIKE '%CLOB%' OR g.type LIKE '%TEXT%')))
        """;

    private const string FindStoredColumns = "SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden = 3";

    /// <summary>Versions differ in what counts towards an expression's depth, but no shorter definition has 1,000 levels.</summary>
    private const int ShallowLengthMax = 1000;

    private readonly List<SchemaObject> _schema = SchemaObject.ReadAll(connection);
    private readonly SchemaCompiler _compiler = new(connection);

    private IEnumerable<SchemaObject> Tables => _schema.Where(o => o is { Type: "table", IsVirtual: false });

    /// <summary>Whether <see cref="Recompute"/> could find violations, or another version could refuse the schema.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public bool CanHaveViolations() =>
        HasExpressions() || Tables.Any(t => ViolationFinder.ChecksOf(t).Any()) || _schema.Exists(o => o.Sql?.Length > ShallowLengthMax);

    /// <summary>Whether there are generated columns, or indexes with expressions.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public bool HasExpressions() => Tables.Any(t => Has(t, FindIndexes) || Has(t, FindGeneratedColumns));

    /// <summary>Whether <see cref="Recompute"/> can change rows.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public bool HasStoredColumns() => Tables.Any(t => Has(t, FindStoredColumns));

    /// <summary>
    /// Recomputes everything in the writer's open transaction, and checks constraints, views and triggers. An index or table that cannot
    /// be recomputed keeps its old values.
    /// </summary>
    /// <param name="rebuildsFullText">Whether full-text indexes are included.</param>
    /// <param name="protectsValues">
    /// Whether <see cref="StoredValues"/> checks the changes. It must be false for a log entry, which must have the same effect as in
    /// earlier releases.
    /// </param>
    /// <param name="stop">Ends the search for views and triggers that do not compile.</param>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public RecomputeReport Recompute(bool rebuildsFullText = true, bool protectsValues = false, CancellationToken stop = default)
    {
        RecomputeReport report = new();
        var foreignKeys = connection.EnforcesForeignKeys;
        connection.EnforcesForeignKeys = false;
        connection.EnableTriggers(false);
        connection.RunInternal("PRAGMA ignore_check_constraints = ON");
        try
        {
            // Foreign keys can refer to generated columns. Earlier violations are allowed, because migrations can turn the checks off.
            var children = Tables.Any(t => Has(t, FindGeneratedColumns)) ? Tables.Select(t => new ViolationFinder(connection, t)) : [];
            var orphans = children.Select(finder => (Finder: finder, Before: finder.FindOrphans())).ToList();
            foreach (var table in Tables)
            {
                RecomputeTable(table, protectsValues, report);
            }

            report.Violations.AddRange(orphans.Select(o => o.Finder.DescribeNewOrphans(o.Before)).OfType<string>());

            // This comes after the tables, because these indexes may contain generated columns.
            if (rebuildsFullText)
            {
                report.Warnings.AddRange(_schema.Select(o => FullTextIndex.Find(connection, o)?.Refresh()).OfType<string>());
            }
        }
        finally
        {
            connection.RunInternal("PRAGMA ignore_check_constraints = OFF");
            connection.EnableTriggers(true);
            connection.EnforcesForeignKeys = foreignKeys;
        }

        // No client may have compiled these views and triggers before, so limits are needed.
        connection.Limit.Set(Timeout.InfiniteTimeSpan, stop, new());
        try
        {
            report.Warnings.AddRange(FindBrokenObjects());
            return report;
        }
        finally
        {
            connection.Limit.Disarm();
            connection.Limit.Clear();
        }
    }

    private void RecomputeTable(SchemaObject table, bool protectsValues, RecomputeReport report)
    {
        var finder = new ViolationFinder(connection, table);
        List<string> violations = [];

        // The indexes come first, because an update computes a row's old index entries to find them.
        foreach (var index in connection.ReadTexts(FindIndexes, table.Name))
        {
            if (connection.Attempt(() => Reindex(index)) is { } error)
            {
                violations.Add(finder.DescribeIndexFailure(index, _schema.Find(o => o.Type == "index" && o.Name == index)?.Sql, error));
            }
        }

        report.Violations.AddRange(violations);
        if (violations.Count == 0 && connection.ReadTexts(FindStoredColumns, table.Name) is [_, ..] columns)
        {
            if (protectsValues)
            {
                new StoredValues(connection, table.Name, columns, finder).Protect(Update, report);
            }
            else
            {
                Update();
            }
        }

        report.Violations.AddRange(finder.CheckRows());

        void Update()
        {
            // OR ABORT overrides the table's conflict clauses, which could delete or skip rows.
            var update = $"UPDATE OR ABORT main.{SqlName.Quote(table.Name)} SET {_compiler.AssignAll(table.Name)}";
            var error = connection.Attempt(() =>
            {
                // An update recomputes all generated columns, but only the indexes that depend on an assigned column.
                connection.RunInternal(update);
                Reindex(table.Name);
            });
            if (error is not null)
            {
                report.Violations.Add(finder.DescribeUpdateFailure(update, error));
            }
        }
    }

    /// <summary>The triggers for one event are compiled together, so it is unknown which of them has the error.</summary>
    private IEnumerable<string> FindBrokenObjects() =>
        _compiler
            .FindBroken(_schema, hasTime: _compiler.BeginNext)
            .GroupBy(b => (b.Object.Type, b.Object.Table, b.Reason), b => SqlName.Quote(b.Object.Name))
            .Select(names =>
                $"The {names.Key.Type} {string.Join(" or ", names)} does not compile ({names.Key.Reason}). "
                + "Statements that use it fail until you correct or drop it."
            );

    private void Reindex(string name) => connection.RunInternal($"REINDEX main.{SqlName.Quote(name)}");

    private bool Has(SchemaObject table, string query) => connection.ReadTexts(query, table.Name).Count > 0;
}
