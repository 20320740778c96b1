using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Applies the <see cref="Authorizer"/>'s rules for reading to the tables that a statement really opens, because SQLite's authorizer is not
/// told of all of them.
/// <para>The output of <c>EXPLAIN</c> lists these tables, also for views and triggers, but it costs more than compiling the statement. A
/// statement can open a table only if its text or the schema contains the table's name, so nearly all statements need only a search for
/// the reserved names.</para>
/// </summary>
internal sealed unsafe partial class OpenedTables(Connection connection)
{
    /// <summary>The root page of a schema table.</summary>
    private const int SchemaPage = 1;

    /// <summary>The position of <c>rootpage</c> in a schema table.</summary>
    private const int RootPageColumn = 3;

    private const string TemporaryPagesRefusal =
        "A write cannot use the column rootpage of the temporary schema: it may differ between replicas. Nothing was changed.";

    private readonly HashSet<string> _namesInSchema = [];
    private SchemaAddition? _unread = SchemaAddition.Everything;

    /// <summary>Whether a view, a trigger or a virtual table may lead to a table that the current statement must not read.</summary>
    public bool MayReachForbiddenTable() =>
        ReadSchema() != Sqlite3.Ok || (_namesInSchema.Count > 0 && _namesInSchema.Any(name => FindRefusal(name) is not null));

    /// <summary>Must be called after rows of the schema have changed.</summary>
    public void Forget(SchemaAddition rows)
    {
        if (rows == SchemaAddition.Everything)
        {
            _namesInSchema.Clear();
        }

        _unread = rows.And(_unread);
    }

    /// <summary>Checks a statement that SQLite can compile, without executing it. Another statement may be running.</summary>
    /// <returns>Why the statement is refused, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public Failure? Check(string sql)
    {
        var (refusal, code) = ((string?)null, ReadSchema());
        if (code == Sqlite3.Ok && (_namesInSchema.Count > 0 || ReservedName().IsMatch(sql)) && PartToCheck(sql) is { } part)
        {
            code = FindForbidden(_namesInSchema.Union(NamesIn(sql)), out var forbidden);
            code = code == Sqlite3.Ok && forbidden.Count > 0 ? FindOpened(sql, part, forbidden, out refusal) : code;
        }

        if (refusal is not null)
        {
            // Recording the refusal also replaces any later error of a running statement, which could quote what that statement has read.
            _ = connection.Authorizer.Refuse(refusal);
            return new(FailureCode.Forbidden, refusal);
        }

        return code == Sqlite3.Ok ? null : SqliteErrors.ToFailure(connection, code);
    }

    /// <summary>Null if the statement runs none of a client's queries. SQLite may then read reserved tables itself.</summary>
    private static Part? PartToCheck(string sql)
    {
        var tokens = new SqlTokens(sql).SkipSemicolons();
        var verb = tokens.Take().Text.ToUpperInvariant();
        _ = tokens.TakeKeyword("TEMP") || tokens.TakeKeyword("TEMPORARY");
        return verb switch
        {
            "CREATE" => tokens.IsKeyword("TABLE") ? Part.All : null,

            // Foreign keys may delete the rows of other tables, which have triggers.
            "DROP" => tokens.IsKeyword("TABLE") ? Part.Triggers : null,
            "ALTER" or "ANALYZE" or "REINDEX" or "VACUUM" or "PRAGMA" or "EXPLAIN" => null,
            _ => Part.All,
        };
    }

    private static IEnumerable<string> NamesIn(string sql) => ReservedName().Matches(sql).Select(name => name.Value.ToLowerInvariant());

    private static string PageOf(long database, long page) => string.Create(CultureInfo.InvariantCulture, $"{database}:{page}");

    /// <summary>The names of all tables that the authorizer may refuse. Quoting cannot hide them, because they contain no quotes.</summary>
    [GeneratedRegex(
        $"({InternalSchema.Prefix}|pragma_)[a-z0-9_]+|sqlite_(temp_)?(master|schema)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex ReservedName();

    /// <summary>The temporary schema counts as the stored one here, so that writes which mention it are inspected.</summary>
    private string? FindRefusal(string name) =>
        connection.Authorizer.FindReadRefusal(name.Replace("sqlite_temp_", "sqlite_", StringComparison.Ordinal));

    private int ReadSchema()
    {
        if (_unread is not { After: var after })
        {
            return Sqlite3.Ok;
        }

        var temporary = connection.HasUsedTemporaryTables ? " UNION ALL SELECT sql FROM sqlite_temp_master" : "";
        var code = Query(
            FormattableString.Invariant(
                $"SELECT sql FROM main.sqlite_master WHERE rowid > {after} AND {SchemaListing.IsOfUser("tbl_name")}{temporary}"
            ),
            row => _namesInSchema.UnionWith(NamesIn(row.Text(0)))
        );
        _unread = code == Sqlite3.Ok ? null : _unread;
        return code;
    }

    /// <summary>Finds out how <c>EXPLAIN</c> refers to the refused tables: by root pages, or by the address of a virtual table.</summary>
    /// <param name="forbidden">The refusal for each such reference.</param>
    private int FindForbidden(IEnumerable<string> names, out Dictionary<string, string> forbidden)
    {
        var found = forbidden = [];
        foreach (var name in names)
        {
            if (FindRefusal(name) is not { } refusal)
            {
                continue;
            }

            int code;
            if (name.StartsWith(InternalSchema.Prefix, StringComparison.Ordinal))
            {
                var findPages = $"SELECT rootpage FROM main.sqlite_master WHERE tbl_name = '{name}'";
                code = Query(findPages, row => found[PageOf(0, row.Integer(0))] = refusal);
            }
            else if (name.StartsWith("pragma_", StringComparison.Ordinal))
            {
                // No temporary table can have this name. The error means that there is no such function either.
                code = Query($"EXPLAIN SELECT 1 FROM temp.{name}", row => _ = row.Opcode == "VOpen" && found.TryAdd(row.P4, refusal));
                code = code == SqliteErrors.Error ? Sqlite3.Ok : code;
            }
            else
            {
                found[PageOf(0, SchemaPage)] = refusal;
                continue;
            }

            // The client controls the number of these queries, and each is too short for SQLite to check the time limit.
            if (code != Sqlite3.Ok || connection.Limit.IsReached)
            {
                return code == Sqlite3.Ok ? SqliteErrors.Interrupt : code;
            }
        }

        return Sqlite3.Ok;
    }

    private int FindOpened(string sql, Part part, Dictionary<string, string> forbidden, out string? refusal)
    {
        var (found, programCount) = ((string?)null, 0);
        HashSet<long> temporarySchemaCursors = [];

        // Run this with the authorizer, which replaces the temporary rootpage with NULL wherever it is asked about that column.
        var code = Query($"EXPLAIN {sql}", Inspect, isAuthorized: true);
        refusal = found;
        return code;

        void Inspect(Row row)
        {
            if (row.Address == 0)
            {
                // The programs of triggers follow the statement's program, and number their cursors from 0 again.
                programCount++;
                temporarySchemaCursors.Clear();
            }

            switch (part == Part.Triggers && programCount == 1 ? null : row.Opcode)
            {
                case "OpenRead" when row is { P2: SchemaPage, P3: not 0 } && connection.Authorizer.IsInWrite:
                    temporarySchemaCursors.Add(row.P1);
                    break;
                case "OpenRead" or "ReopenIdx":
                    found ??= forbidden.GetValueOrDefault(PageOf(row.P3, row.P2));
                    break;
                case "VOpen":
                    found ??= forbidden.GetValueOrDefault(row.P4);
                    break;
                case "Column" when row.P2 == RootPageColumn && temporarySchemaCursors.Contains(row.P1):
                case "RowData" when temporarySchemaCursors.Contains(row.P1):
                    found ??= TemporaryPagesRefusal;
                    break;
            }
        }
    }

    /// <summary>
    /// Runs a query, and returns its result code. An internal statement would mistake a client's limit for a storage error.
    /// </summary>
    private int Query(string sql, Action<Row> onRow, bool isAuthorized = false)
    {
        var (sqlite, authorizer, bytes) = (connection.Sqlite, connection.Authorizer, Encoding.UTF8.GetBytes(sql + "\0"));
        var bypass = authorizer.Bypass;
        nint handle = 0;
        try
        {
            authorizer.Bypass = !isAuthorized;
            fixed (byte* text = bytes)
            {
                if (sqlite.Prepare(connection.Handle, text, bytes.Length, 0, out handle, out _) is var error and not Sqlite3.Ok)
                {
                    return error;
                }
            }

            int code;
            while ((code = sqlite.Step(handle)) == Sqlite3.Row)
            {
                onRow(new(sqlite, handle));
            }

            return code == Sqlite3.Done ? Sqlite3.Ok : code;
        }
        finally
        {
            _ = sqlite.sqlite3_finalize(handle);
            authorizer.Bypass = bypass;
        }
    }

    private enum Part
    {
        All,
        Triggers,
    }

    /// <summary>The current row of a query. The properties are the columns of <c>EXPLAIN</c> (https://sqlite.org/opcode.html).</summary>
    private readonly struct Row(Sqlite3 sqlite, nint statement)
    {
        public long Address => Integer(0);
        public string Opcode => Text(1);
        public long P1 => Integer(2);
        public long P2 => Integer(3);
        public long P3 => Integer(4);
        public string P4 => Text(5);

        public long Integer(int column) => sqlite.sqlite3_column_int64(statement, column);

        public string Text(int column) => Sqlite3.Text(sqlite.sqlite3_column_text(statement, column));
    }
}
