using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Tools.Shell;

/// <summary>
/// Writes a database as an SQL script for this shell and sqlite3. The schema, the settings and all rows come from a single SELECT, so that
/// they belong to one commit, and are streamed. Objects follow the ones they depend on; indexes and triggers come last, so that inserts do
/// not fire triggers.
/// <para>
/// A full-text index without its own text cannot be built again: the application may have left rows out, or indexed other text. Its shadow
/// tables are dumped instead, as sqlite3 does. Clients may not write to those, so the shell cannot load such a dump.
/// </para>
/// </summary>
/// <param name="patterns">LIKE patterns for the names of the objects to dump; none for the whole database.</param>
internal sealed class SqlDump(ShellSession session, string[] patterns)
{
    /// <summary>SQLite allows at most this many terms in a compound SELECT, so the tables are divided among subqueries.</summary>
    private const int TermsOfSelect = 500;

    // What stands instead of a table's position in the rows that describe the database.
    private const int SchemaRow = -1;
    private const int PragmaRow = -2;
    private const int FullTextSettingRow = -3;

    /// <summary>
    /// Columns of a table that are selected individually. A SELECT may have 2000 columns, as many as a table, and the dump adds the table's
    /// position and the rowid. All further columns are combined into one column, as SQL.
    /// </summary>
    private const int ColumnsOfSelect = 1998;

    /// <summary>Statements of this length load fast and are far below all limits.</summary>
    private const int StatementChars = 65_536;

    private const int SchemaTries = 5;

    private readonly StringBuilder _insert = new();
    private DumpSchema _schema = null!;
    private List<DumpTable> _tables = [];
    private List<string> _shadows = [];
    private List<DumpObject> _seen = [];
    private List<string> _settings = [];
    private int _insertTable;
    private bool _hasBegun;

    /// <exception cref="ShellException">The dump failed; its output then lacks the COMMIT.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        var databases = await session.ReadAsync(
            node => session.Cluster.Client.GetDatabasesAsync(node, session.Database, hasDetails: true, session.Consistency, cancellation),
            cancellation
        );
        if (databases is [{ ForeignKeys: false }])
        {
            session.Warn(
                "The database ignores foreign keys, but a dump cannot contain that setting. To keep it, create the target before you "
                    + "import the dump: CREATE DATABASE name WITH foreign_keys = off"
            );
        }

        for (var attempt = 1; ; attempt++)
        {
            _schema = await DumpSchema.ReadAsync(session, patterns, cancellation);
            try
            {
                await DumpAsync(cancellation);
                return;
            }
            catch (SchemaChangedException) when (attempt < SchemaTries)
            {
                // Nothing has been written yet, so try again.
            }
            catch (SchemaChangedException)
            {
                throw new ShellException("The schema changed repeatedly during the dump; try again later.");
            }
        }
    }

    private void Add(SqlValue[] row)
    {
        var table = (int)row[0].Integer;
        switch (table)
        {
            case SchemaRow:
                _seen.Add(DumpSchema.Read(row[1..]));
                break;
            case PragmaRow:
                _settings.Add($"PRAGMA {row[1].Text}={row[2].Integer};");
                break;
            case FullTextSettingRow:
                var name = SqlName.Quote(row[1].Text);
                _settings.Add($"INSERT INTO {name} ({name}, rank) VALUES ({SqlLiteral.Of(row[2])}, {SqlLiteral.Of(row[3])});");
                break;
            default:
                Begin();
                AddRow(table, row);
                break;
        }
    }

    private async Task DumpAsync(CancellationToken cancellation)
    {
        List<DumpTable> tables = [.. _schema.StoredTables.Select(table => _schema.ColumnsOf(table.Name, withRowId: true))];
        _shadows = [];
        List<string> configured = [];
        foreach (var table in _schema.VirtualTables)
        {
            var definition = VirtualTableDefinition.Parse(table.Sql);
            switch (definition)
            {
                case { IsFullText: true, Content: not null }:
                    _shadows.AddRange(_schema.ShadowsOf(table));
                    break;
                case { IsFullText: true } or { Module: "geopoly" }:
                    tables.Add(_schema.ColumnsOf(table.Name, withRowId: true, definition.Options("languageid").LastOrDefault()));
                    break;
                case { Module: "rtree" or "rtree_i32" }:
                    tables.Add(_schema.ColumnsOf(table.Name, withRowId: false));
                    break;
                case { Module: "vec0" }:
                    tables.Add(_schema.ColumnsOfVectors(table.Name, definition));
                    break;
                case { Module: "fts3tokenize" or "fts4aux" or "fts5vocab" }:
                    // They store nothing.
                    break;
                default:
                    throw new ShellException(
                        $"The table {table.Name} uses the module {definition.Module}, whose rows cannot be written as SQL. "
                            + "Nothing was dumped; use .backup instead."
                    );
            }

            if (definition is { Module: "fts5", Content: null })
            {
                configured.Add(table.Name);
            }
        }

        tables.AddRange(_shadows.Select(table => _schema.ColumnsOf(table, withRowId: true)));
        if (_schema.HasSequences)
        {
            tables.Add(new("sqlite_sequence", ["name", "seq"]));
        }

        (_tables, _seen, _settings, _hasBegun) = (tables, [], [], false);
        await session.StreamAsync(Select(configured), Add, cancellation);
        Begin();
        EndInsert();
        foreach (var type in new[] { "index", "trigger" })
        {
            foreach (var one in _schema.Chosen.Where(one => one.Type == type))
            {
                WriteLine($"{StatementSplitter.CloseComment(one.Sql)};");
            }
        }

        _settings.ForEach(WriteLine);
        if (_schema.HasStatistics && patterns is [])
        {
            WriteLine("ANALYZE;");
        }

        WriteLine("COMMIT;");
        WriteLine("PRAGMA foreign_keys=ON;");
    }

    /// <summary>Builds one SELECT for the schema, the settings and all rows. Each row starts with its table's position.</summary>
    /// <param name="configured">The FTS5 tables whose settings, such as the ranking function, are stored separately from the rows.</param>
    private string Select(List<string> configured)
    {
        var width = _tables.Select(table => Math.Min(table.Columns.Count, ColumnsOfSelect + 1)).Append(DumpSchema.ObjectColumnCount).Max();
        var stored = _schema.StoredTables.Select(table => table.Name).ToHashSet();
        List<string> terms =
        [
            .. configured.Select(table =>
                $"SELECT {FullTextSettingRow}, {SqlLiteral.Of(SqlValue.From(table))}, k, v {Nulls(3)} "
                + $"FROM {SqlName.Quote(table + "_config")} WHERE k <> 'version'"
            ),
            .. (patterns is [] ? (string[])["user_version", "application_id"] : []).Select(pragma =>
                $"SELECT {PragmaRow}, '{pragma}', {pragma} {Nulls(2)} FROM pragma_{pragma}() WHERE {pragma} <> 0"
            ),
        ];
        foreach (var (position, table) in _tables.Index())
        {
            List<string> columns = [.. table.Columns.Take(ColumnsOfSelect).Select(Exactly)];
            if (table.Columns.Count > ColumnsOfSelect)
            {
                columns.Add(string.Join(" || ', ' || ", table.Columns.Skip(ColumnsOfSelect).Select(AsSql)));
            }

            // NOT INDEXED returns the rows in key order.
            terms.Add(
                $"SELECT {position}, {string.Join(", ", columns)} {Nulls(columns.Count)} FROM {SqlName.Quote(table.Name)}"
                    + (stored.Contains(table.Name) ? " NOT INDEXED" : "")
            );
        }

        // The schema stays out of the subqueries, which could give the types of its columns to other rows.
        var schema = $"SELECT {SchemaRow}, * {Nulls(DumpSchema.ObjectColumnCount)} FROM ({DumpSchema.ObjectsSql} ORDER BY m.rowid)";
        return Union([schema, .. terms.Chunk(TermsOfSelect).Select(part => $"SELECT * FROM ({Union(part)})")]);

        static string Union(IEnumerable<string> selects) => string.Join(" UNION ALL ", selects);

        string Nulls(int columns) => string.Concat(Enumerable.Repeat(", NULL", width - columns));
    }

    /// <summary>
    /// Selects a column in the form that <see cref="LiteralOf"/> expects: text as its bytes, because invalid UTF-8 would be replaced in the
    /// response, and blobs as hexadecimal text. Blobs sort after texts, and those after numbers; comparing is faster than <c>typeof</c>.
    /// </summary>
    private static string Exactly(string column) =>
        $"CASE WHEN +{column} < '' COLLATE BINARY THEN {column} WHEN +{column} >= x'' COLLATE BINARY THEN hex({column}) "
        + $"ELSE CAST({column} AS BLOB) END";

    /// <summary>Selects a column as an SQL literal, formatted by SQLite.</summary>
    private static string AsSql(string column) =>
        $"CASE typeof({column}) WHEN 'text' THEN 'CAST(' || quote(CAST({column} AS BLOB)) || ' AS TEXT)' ELSE quote({column}) END";

    private static string LiteralOf(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Blob => SqlLiteral.OfText(value.Blob),
            SqlValueKind.Text => $"x'{value.Text}'",
            _ => SqlLiteral.Of(value),
        };

    /// <summary>Writes the schema, after checking that it matches the rows.</summary>
    private void Begin()
    {
        if (_hasBegun)
        {
            return;
        }

        if (!_seen.SequenceEqual(_schema.Objects))
        {
            throw new SchemaChangedException();
        }

        _hasBegun = true;
        WriteLine($"-- Database {session.Database}, dumped by distdb shell.");

        // The transaction keeps a dump that was cut short from loading. Recent versions of sqlite3 allow writes to shadow tables only after
        // exactly these two statements.
        WriteLine("PRAGMA foreign_keys=OFF;");
        WriteLine("BEGIN TRANSACTION;");

        // An FTS4 table can take its columns from a view.
        foreach (var one in _schema.StoredTables.Concat(_schema.Chosen.Where(one => one.Type == "view")).Concat(_schema.VirtualTables))
        {
            WriteLine($"{StatementSplitter.CloseComment(one.Sql)};");
        }

        // A new index already has some rows.
        _shadows.ForEach(table => WriteLine($"DELETE FROM {SqlName.Quote(table)};"));
    }

    private void AddRow(int position, SqlValue[] row)
    {
        var table = _tables[position];
        if (table.Name == "sqlite_sequence")
        {
            EndInsert();
            if (patterns is [] || _tables.Exists(one => SqlLiteral.Of(SqlValue.From(one.Name)) == LiteralOf(row[1])))
            {
                WriteLine($"DELETE FROM sqlite_sequence WHERE name = {LiteralOf(row[1])};");
                WriteLine($"INSERT INTO sqlite_sequence (name, seq) VALUES ({LiteralOf(row[1])}, {LiteralOf(row[2])});");
            }

            return;
        }

        // SQLite treats an INSERT of several rows as a SELECT, which may not have that many columns.
        var isWide = table.Columns.Count > ColumnsOfSelect;

        // A SELECT may also lose the subtype that a converter gives its result.
        if (_insert.Length > StatementChars || isWide || table.Converters.Count > 0 || _insertTable != position)
        {
            EndInsert();
        }

        _insertTable = position;
        _insert.Append(
            _insert.Length > 0 ? ",\n(" : $"INSERT INTO {SqlName.Quote(table.Name)} ({string.Join(", ", table.Columns)}) VALUES\n("
        );
        for (var i = 0; i < Math.Min(table.Columns.Count, ColumnsOfSelect); i++)
        {
            var literal = LiteralOf(row[i + 1]);
            _insert.Append(i > 0 ? ", " : "");
            _insert.Append(table.Converters.TryGetValue(table.Columns[i], out var function) ? $"{function}({literal})" : literal);
        }

        if (isWide)
        {
            _insert.Append(", ").Append(row[ColumnsOfSelect + 1].Text);
        }

        _insert.Append(')');
    }

    private void EndInsert()
    {
        if (_insert.Length > 0)
        {
            session.Output.Take(_insert.Append(";\n"));
        }
    }

    private void WriteLine(string line) => session.Output.WriteLine(line);

    private sealed class SchemaChangedException : Exception;
}
