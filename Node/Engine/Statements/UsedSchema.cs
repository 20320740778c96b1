using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// The part of a schema that decides what some statements mean (docs/design/feed-outbox-moves.md). A write that has waited in an outbox
/// must not run if that part has changed, even if it still compiles: after <c>state</c> was renamed, SQLite reads <c>"state" &lt;&gt;
/// 'open'</c> as a comparison of two strings, which is true for all rows.
/// <para>
/// Every word of the statements, and of the views that they name, counts as a possible name. That may include too much, but needs no
/// parser. Indexes, constraints and the triggers of tables are left out: they apply to every write that runs while they exist.
/// </para>
/// </summary>
internal sealed class UsedSchema
{
    private static readonly string[] _rowidNames = ["rowid", "oid", "_rowid_"];
    private static readonly string[] _beforeStar = ["SELECT", "DISTINCT", "ALL", "RETURNING", ",", "."];

    /// <summary>SQLite ignores only the case of ASCII letters, so "état" and "État" are two names.</summary>
    private static readonly EqualityComparer<string> _names = EqualityComparer<string>.Create(
        (one, other) => Fold(one!) == Fold(other!),
        name => name.GetHashCode(StringComparison.OrdinalIgnoreCase)
    );

    private readonly Connection _connection;

    // The definition of each table and view. A view's definition includes its triggers, which determine what a write to it means.
    private readonly Dictionary<string, (bool IsView, string Sql)> _definitions = new(_names);
    private readonly HashSet<string> _named = new(_names);
    private readonly List<string> _texts;

    private UsedSchema(Connection connection, IEnumerable<Statement> statements)
    {
        (_connection, _texts) = (connection, [.. statements.Select(statement => statement.Sql)]);
        using var objects = connection.CreateInternal(
            """
            SELECT o.name, o.type = 'view', o.sql || iif(o.type = 'view', (
                SELECT coalesce(group_concat(';' || t.sql, '' ORDER BY t.name), '') FROM main.sqlite_master AS t
                WHERE t.type = 'trigger' AND t.tbl_name = o.name COLLATE NOCASE), '')
            FROM main.sqlite_master AS o WHERE o.type IN ('table', 'view')
            """
        );
        while (objects.Step())
        {
            _definitions[objects.Text(0)] = (objects.Integer(1) != 0, objects.Text(2));
        }

        for (var i = 0; i < _texts.Count; i++)
        {
            foreach (var name in WordsOf(_texts[i]))
            {
                if (_definitions.TryGetValue(name, out var definition) && _named.Add(name) && definition.IsView)
                {
                    _texts.Add(definition.Sql);
                }
            }
        }
    }

    /// <summary>Describes the tables and views that some statements may use.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static UsedTable[] Of(Connection connection, IEnumerable<Statement> statements) =>
        new UsedSchema(connection, statements).Describe();

    /// <summary>
    /// Returns why an offline write could mean something different from what it meant when its node accepted it, or null. New tables do not
    /// count, because every table that it names had to exist then. Dropped tables do not count either: a write that really uses one fails
    /// with SQLite's error.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static Failure? FindChange(Connection connection, WriteCommand write)
    {
        if (write.Offline is not { Tables: [_, ..] before })
        {
            return null;
        }

        var now = Of(connection, write.Statements).ToDictionary(table => table.Name, _names);
        return before.FirstOrDefault(table => now.TryGetValue(table.Name, out var current) && current.Hash != table.Hash) is { } changed
            ? new(
                FailureCode.SchemaChanged,
                $"The schema of \"{changed.Name}\" has changed since the write was accepted, so its statements may now mean something "
                    + "else. Nothing was changed. Discard the write, or check it and retry it with accept_schema."
            )
            : null;
    }

    private static string Fold(string text) => string.Concat(text.Select(c => char.IsAscii(c) ? char.ToUpperInvariant(c) : c));

    /// <summary>SQLite also accepts a string where it expects a name.</summary>
    private static IEnumerable<string> WordsOf(string sql)
    {
        for (var tokens = new SqlTokens(sql); !tokens.AtEnd; )
        {
            if (tokens.Take() is (SqlTokenKind.Word or SqlTokenKind.Name or SqlTokenKind.Text, var word))
            {
                yield return word;
            }
        }
    }

    /// <summary>Whether a text uses columns without their names, through <c>*</c> or a natural join.</summary>
    private static bool UsesAllColumns(string sql)
    {
        for (var tokens = new SqlTokens(sql); !tokens.AtEnd; )
        {
            if (
                tokens.IsKeyword("NATURAL")
                || (_beforeStar.Contains(tokens.Take().Text, StringComparer.OrdinalIgnoreCase) && tokens.TakeSymbol('*'))
            )
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The tables into which a text inserts without a list of columns.</summary>
    private static IEnumerable<string> FindFilledByPosition(string sql)
    {
        for (var tokens = new SqlTokens(sql); tokens.SkipPast("INTO"); )
        {
            var table = tokens.Take().Text;
            table = tokens.TakeSymbol('.') ? tokens.Take().Text : table;
            if (tokens.TakeKeyword("AS"))
            {
                _ = tokens.Take();
            }

            if (!tokens.TakeSymbol('(') && !tokens.IsKeyword("DEFAULT"))
            {
                yield return table;
            }
        }
    }

    private UsedTable[] Describe()
    {
        var columns = _named.ToDictionary(name => name, ReadColumns);
        var candidates = columns.Values.SelectMany(all => all).Select(column => column.Name).Concat(_rowidNames);
        var words = candidates.Intersect(_texts.SelectMany(WordsOf), _names);
        var (used, usesAll) = (words.ToHashSet(_names), _texts.Exists(UsesAllColumns));
        var filled = _texts.SelectMany(FindFilledByPosition).ToHashSet(_names);
        return [.. _named.Order(StringComparer.Ordinal).Select(name => new UsedTable(name, Hash(DescribeTable(name))))];

        string DescribeTable(string name)
        {
            bool IsUsed(Column column) =>
                usesAll || filled.Contains(name) || used.Contains(column.Name) || (column.IsKey && used.Overlaps(_rowidNames));

            // Only the whole definition shows the expression of a generated column.
            return columns[name].Count == 0 || columns[name].Exists(column => column.IsGenerated && IsUsed(column))
                ? _definitions[name].Sql
                : string.Join('\n', columns[name].Where(IsUsed).Select(column => DescribeColumn(name, column)));
        }

        static ulong Hash(string text) => BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
    }

    /// <summary>Includes the column's position, which reveals if two columns have swapped names.</summary>
    private string DescribeColumn(string table, Column column) =>
        Fold(
            FormattableString.Invariant($"{column.Position} {SqlName.Quote(column.Name)} {column.Type} {column.IsKey} ")
                + ReadCollation(table, column.Name)
        );

    /// <summary>Empty for a view or a virtual table, because listing its columns would open virtual tables on the leader only.</summary>
    private List<Column> ReadColumns(string table)
    {
        if (!_definitions[table].Sql.StartsWith("CREATE TABLE", StringComparison.OrdinalIgnoreCase))
        {
            return [];
        }

        using var rows = _connection.CreateInternal("SELECT cid, name, type, pk, hidden FROM temp.pragma_table_xinfo(?1, 'main')");
        return rows.Bind(1, table)
            .ReadAll(row => new Column(
                row.Integer(0),
                row.Text(1),
                row.Text(2),
                IsKey: row.Integer(3) != 0,
                IsGenerated: row.Integer(4) != 0
            ));
    }

    private unsafe string ReadCollation(string table, string column)
    {
        byte* collation = null;
        fixed (byte* schema = "main\0"u8)
        fixed (byte* tableName = Encoding.UTF8.GetBytes(table + "\0"))
        fixed (byte* columnName = Encoding.UTF8.GetBytes(column + "\0"))
        {
            var (sqlite, handle) = (_connection.Sqlite, _connection.Handle);
            var code = sqlite.sqlite3_table_column_metadata(handle, schema, tableName, columnName, null, &collation, null, null, null);
            return code == Sqlite3.Ok ? Sqlite3.Text(collation) : throw _connection.InternalFailed(code);
        }
    }

    private sealed record Column(long Position, string Name, string Type, bool IsKey, bool IsGenerated);
}
