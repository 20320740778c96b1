using System.Text.RegularExpressions;
using DistDb.Data.Core;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Finds the parts of an imported file that are valid for SQLite, but will not work on a node. The program that wrote the file may have had
/// other functions and higher limits. Each problem is reported as a few sentences with a remedy.
/// </summary>
/// <param name="connection">A writer of the file, which has the same functions and limits as the writer of a database.</param>
internal sealed partial class UsabilityCheck(Connection connection)
{
    /// <summary>Sums are nested in groups of this size, because an expression may be only 1000 levels deep.</summary>
    private const int TermsOfGroup = 50;

    private static readonly long _resultBytesMax = new DatabaseOptions().ResultBytesMax;

    private readonly List<SchemaObject> _schema = SchemaObject.ReadAll(connection);
    private readonly SchemaCompiler _compiler = new(connection);

    private IEnumerable<SchemaObject> Tables => _schema.Where(o => o is { Type: "table", IsVirtual: false });

    /// <summary>Checks the sizes of the rows, and the columns and triggers. Changes nothing.</summary>
    /// <param name="budget">Ends the check early.</param>
    /// <returns>As violations, the values that a node cannot read at all, so that it could never compare the replicas.</returns>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public RecomputeReport Run(FileBudget budget)
    {
        RecomputeReport report = new();

        // This comes first, so that slow definitions cannot use up the budget before a value is found that must be refused.
        if (new FileInfo(connection.Path).Length > _resultBytesMax)
        {
            budget.TryRun(connection.Limit, () => Tables.ToList().ForEach(table => CheckSizes(table, report)));
        }

        // No client may ever have compiled these definitions, so each one gets the limits of a statement.
        connection.Limit.Set(Timeout.InfiniteTimeSpan, budget.Ended, new());
        try
        {
            report.Warnings.AddRange(Tables.SelectMany(CheckColumns).Concat(CheckTriggers()));
            return report;
        }
        finally
        {
            connection.Limit.Disarm();
            connection.Limit.Clear();
        }
    }

    private void CheckSizes(SchemaObject table, RecomputeReport report)
    {
        // octet_length() does not load the value.
        var sizes = connection
            .ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden <> 2", table.Name)
            .ConvertAll(column => $"ifnull(octet_length({SqlName.Quote(column)}), 0)");
        var rowSize = string.Join(" + ", sizes.Chunk(TermsOfGroup).Select(group => $"({string.Join(" + ", group)})"));
        var (name, valueLimit) = (SqlName.Quote(table.Name), Units.Size(DatabaseOptions.ValueBytesMax));
        if (FindRows($"{rowSize} > {_resultBytesMax}") is not { } large)
        {
            return;
        }

        if (FindRows($"1 IN ({string.Join(", ", sizes.Select(size => $"{size} > {DatabaseOptions.ValueBytesMax}"))})") is { } unreadable)
        {
            report.Violations.Add(
                $"The table {name} has values{unreadable} of more than {valueLimit}, which a node cannot read. "
                    + "Delete them, or split them into several rows."
            );
        }
        else
        {
            report.Warnings.Add(
                $"The table {name} has rows{large} of more than {Units.Size(_resultBytesMax)}. A query cannot return such a row unless you "
                    + $"raise --max-result, and a row of more than {valueLimit} cannot be updated. An SQL dump may fail too. Split them "
                    + "into several rows."
            );
        }

        string? FindRows(string condition) =>
            connection.ReadTexts($"SELECT 1 FROM main.{name} NOT INDEXED WHERE {condition} LIMIT 1") is []
                ? null
                : new ViolationFinder(connection, table).ListRowsWhere(condition);
    }

    private IEnumerable<string> CheckColumns(SchemaObject table)
    {
        using var list = connection.CreateInternal("SELECT name, type, ifnull(dflt_value, '') FROM temp.pragma_table_info(?1)");
        var columns = list.Bind(1, table.Name).ReadAll(row => (row.Text(0), row.Text(1), row.Text(2)));
        foreach (var (name, type, expression) in columns)
        {
            var (column, quoted) = ($"column {SqlName.Quote(name)} of the table {SqlName.Quote(table.Name)}", SqlName.Quote(name));
            if (OtherVectorType().IsMatch(type))
            {
                yield return $"The {column} has the type {type}, but only vectors of 32-bit floats can be searched. Convert them in libSQL "
                    + $"before the import: UPDATE {SqlName.Quote(table.Name)} SET {quoted} = vector32({quoted}) WHERE {quoted} IS NOT NULL";
            }

            // SQLite looks for the functions of a default only when it is used. A single token is a constant, even if it is a name.
            var tokens = new SqlTokens(expression);
            _ = tokens.Take();
            if (!tokens.AtEnd && _compiler.BeginNext() && FindError($"SELECT ({expression}\n)", connection.FindQueryError) is { } error)
            {
                yield return $"The default of the {column} fails ({error}). "
                    + "Set this column in every INSERT, or create the table with another default.";
            }
        }
    }

    /// <summary>Finds triggers that do what writes may not do. <see cref="ComputedContent"/> reports those that do not compile.</summary>
    private IEnumerable<string> CheckTriggers()
    {
        foreach (var triggers in _schema.Where(o => o.Type == "trigger").GroupBy(t => (t.Table, Event: SchemaCompiler.EventOf(t.Sql))))
        {
            // The first compilation also opens virtual tables, whose own statements are not subject to the rules for clients.
            var (table, kind) = triggers.Key;
            if (
                _compiler.BeginNext()
                && _compiler.FindWriteError(table, kind) is null
                && _compiler.BeginNext()
                && FindError(_compiler.WriteOf(table, kind), connection.FindCompileError) is { } error
            )
            {
                yield return $"The trigger {string.Join(" or ", triggers.Select(t => SqlName.Quote(t.Name)))} is not allowed ({error}). "
                    + "Statements that use it fail until you correct or drop it.";
            }
        }
    }

    /// <summary>Tries a statement with the rules for a client's write.</summary>
    private string? FindError(string sql, Func<string, string?> attempt)
    {
        var authorizer = connection.Authorizer;
        authorizer.BeginPrepare(sql, maySetPragma: false);
        authorizer.Bypass = false;
        connection.Limit.Arm();
        try
        {
            return attempt(sql) is { } error && !connection.Limit.IsCancelled ? (authorizer.Refusal ?? error).TrimEnd('.') : null;
        }
        catch (StorageFailedException) when (authorizer.Refusal is { } refusal)
        {
            // Internal statements are never refused otherwise, so the connection mistakes SQLITE_AUTH for a storage failure.
            return refusal.TrimEnd('.');
        }
        finally
        {
            connection.Limit.Disarm();
            authorizer.Bypass = true;
        }
    }

    /// <summary>libSQL's types for vectors of other numbers. Without a length, FLOAT8 and FLOAT64 are ordinary numbers.</summary>
    [GeneratedRegex(@"^(F(64|16|B16|8|1BIT)_BLOB|FLOAT(64|16|B16|8|1BIT)\s*\()", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex OtherVectorType();
}
