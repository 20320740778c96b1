using System.IO.Hashing;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Changes;

/// <summary>A table's columns and key, as needed for its changes.</summary>
internal sealed class ChangedTable
{
    private const byte FlagHasRowid = 1;
    private const byte FlagReal = 1;
    private const byte FlagRowid = 2;

    private readonly byte[] _form;

    private ChangedTable(string name, bool hasRowid, string rowidName, Column[] columns, int[] key)
    {
        Name = name;
        NameHash = XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(name));
        HasRowid = hasRowid;
        RowidName = rowidName;
        Columns = columns;
        Key = key;
        var form = new WireWriter();
        Write(form);
        _form = form.ToArray();
    }

    public string Name { get; }

    /// <summary>Identifies the table for <see cref="WriteHasher"/>.</summary>
    public ulong NameHash { get; }

    public bool HasRowid { get; }

    /// <summary>The name by which SQL can access the rowid, if the table has one.</summary>
    public string RowidName { get; }

    /// <summary>All stored columns in order, so without virtual generated columns.</summary>
    public IReadOnlyList<Column> Columns { get; }

    /// <summary>The primary key as positions in <see cref="Columns"/>; empty if the rowid is the key.</summary>
    public IReadOnlyList<int> Key { get; }

    /// <summary>Its number within the current entry.</summary>
    public int Id { get; set; } = -1;

    /// <summary>Whether another definition is the same.</summary>
    public bool HasFormOf(ChangedTable other) => _form.AsSpan().SequenceEqual(other._form);

    /// <summary>Returns the same definition for another connection.</summary>
    public ChangedTable Copy() => (ChangedTable)MemberwiseClone();

    /// <summary>Loads user tables. Excludes SQLite's internal tables, those of virtual tables, and the cluster's.</summary>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public static List<ChangedTable> Load(Connection connection, SchemaAddition rows)
    {
        using var list = connection.CreateInternal(
            $"""
            SELECT name, sql FROM main.sqlite_master WHERE rowid > ?1 AND type = 'table' AND rootpage <> 0
                AND (name NOT GLOB '*_vector_chunks*' OR name NOT IN ({StoredTables.UndeclaredShadows}))
            """
        );
        var tables = list.Bind(1, rows.After).ReadAll(row => (Name: row.Text(0), Sql: row.Text(1))).FindAll(t => !IsInternal(t.Name));
        var virtualTables = connection.ReadTexts("SELECT name || '_' FROM main.sqlite_master WHERE rootpage = 0 AND type = 'table'");
        tables.RemoveAll(t =>
            virtualTables.Exists(v => t.Name.StartsWith(v, StringComparison.OrdinalIgnoreCase)) && StoredTables.IsShadow(connection, t.Name)
        );
        using var columns = connection.CreateInternal("SELECT name, type, pk, hidden, dflt_value FROM temp.pragma_table_xinfo(?1)");

        // If the primary key is not the rowid, it has an index. The type is not enough: INTEGER PRIMARY KEY DESC is not the rowid.
        using var keys = connection.CreateInternal(
            """
            SELECT NOT EXISTS (SELECT 1 FROM temp.pragma_index_info(?1)),
                EXISTS (SELECT 1 FROM temp.pragma_index_list(?1) WHERE origin = 'pk')
            """
        );
        return tables.ConvertAll(t => ChangedTableCache.Get(connection.Library, t.Name, t.Sql, () => Load(t.Name, t.Sql, columns, keys)));
    }

    private static ChangedTable Load(string name, string sql, InternalStatement list, InternalStatement keys)
    {
        // 2 is a virtual generated column.
        var all = list.Bind(1, name)
            .ReadAll(row =>
                (
                    Name: row.Text(0),
                    Type: row.Text(1),
                    KeyPosition: (int)row.Integer(2),
                    IsStored: row.Integer(3) != 2,
                    Default: row.Text(4)
                )
            );
        var (hasRowid, hasKeyIndex) = keys.Bind(1, name).ReadAll(row => (row.Integer(0) == 1, row.Integer(1) == 1))[0];
        var keyCount = all.Count(c => c.KeyPosition > 0);
        var rowidColumn = hasRowid && keyCount == 1 && !hasKeyIndex ? all.FindIndex(c => c.KeyPosition > 0) : -1;
        List<Column> columns = [];

        // The positions can have gaps: they are 1 and 3 for PRIMARY KEY (a, a, b).
        SortedList<int, int> key = [];
        for (var i = 0; i < all.Count; i++)
        {
            var (column, type, keyPosition, isStored, expression) = all[i];
            if (!isStored)
            {
                continue;
            }

            if (keyPosition > 0)
            {
                key[keyPosition] = columns.Count;
            }

            var affinity = type == "ANY" && IsStrict(sql) ? Affinity.Blob : Affinities.Of(type);
            columns.Add(
                new(column, affinity == Affinity.Real, IsRowid: i == rowidColumn)
                {
                    Position = i,
                    Default = expression.Length > 0 ? new(affinity, expression) : null,
                }
            );
        }

        var rowidName = SqlName.FindRowid(all.Select(c => c.Name)) ?? "rowid";
        return new(name, hasRowid, rowidName, [.. columns], [.. key.Values]);
    }

    private static bool IsStrict(string sql)
    {
        var tokens = new SqlTokens(sql);
        tokens.TakeList();
        return tokens.SkipPast("STRICT");
    }

    /// <summary>Whether a table belongs to SQLite or to the cluster.</summary>
    public static bool IsInternal(string name) =>
        name.StartsWith("sqlite_", StringComparison.OrdinalIgnoreCase)
        || name.StartsWith(InternalSchema.Prefix, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Writes the table in this format:
    /// <code>
    /// table   name: text, flags: byte (1 has a rowid), rowid name: text, count, count x column, count, count x key column: unsigned
    /// column  name: text, flags: byte (1 real, 2 the rowid)
    /// </code>
    /// </summary>
    public void Write(WireWriter writer)
    {
        writer.WriteText(Name);
        writer.WriteByte(HasRowid ? FlagHasRowid : (byte)0);
        writer.WriteText(RowidName);
        writer.WriteUnsigned((ulong)Columns.Count);
        foreach (var column in Columns)
        {
            writer.WriteText(column.Name);
            writer.WriteByte((byte)((column.IsReal ? FlagReal : 0) | (column.IsRowid ? FlagRowid : 0)));
        }

        writer.WriteList(Key, (w, column) => w.WriteUnsigned((ulong)column));
    }

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static ChangedTable Read(ref WireReader reader)
    {
        var name = reader.ReadText();
        var hasRowid = (reader.ReadByte() & FlagHasRowid) != 0;
        var rowidName = reader.ReadText();
        var columns = reader.ReadList(
            (ref r) =>
            {
                var (column, flags) = (r.ReadText(), r.ReadByte());
                return new Column(column, (flags & FlagReal) != 0, (flags & FlagRowid) != 0);
            }
        );
        var key = reader.ReadList(
            (ref r) =>
                r.ReadUnsigned() is var position && position < (ulong)columns.Length
                    ? (int)position
                    : throw new InvalidDataException($"Key column {position} is out of range; there are {columns.Length} columns.")
        );
        return new(name, hasRowid, rowidName, columns, key);
    }

    /// <param name="IsReal">Whether SQLite stores whole numbers as integers and returns them as reals.</param>
    /// <param name="IsRowid">Whether it is an alias of the rowid, which changes contain separately.</param>
    public sealed record Column(string Name, bool IsReal, bool IsRowid)
    {
        /// <summary>Its number in SQLite's hook, which counts virtual generated columns too.</summary>
        public int Position { get; init; }

        /// <summary>The column's default; null if it has none, or if the table was read from stored changes.</summary>
        public ColumnDefault? Default { get; init; }
    }
}
