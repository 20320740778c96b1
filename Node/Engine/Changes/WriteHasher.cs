using System.IO.Hashing;
using System.Numerics;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Changes;

/// <summary>
/// Computes the hash of what one write changes (docs/design/determinism.md), from the rows that <see cref="ChangeCapture"/> passes on. Logs
/// and archives store the result, so any change of the formula needs a new <see cref="Commands.ProtocolVersion"/>.
/// <para>
/// Rows of users' tables are hashed in the order of their changes. For inner rows and the schema, the hashes of new rows are added and
/// those of old rows subtracted. As a result, it does not matter when a virtual table writes its cached data, or whether it writes the same
/// row twice.
/// </para>
/// </summary>
/// <param name="isUserTable">Whether a table is neither internal nor a shadow table.</param>
internal sealed unsafe class WriteHasher(Connection connection, Func<string, bool> isUserTable)
{
    /// <summary>Odd, so that the multiplication loses no bits.</summary>
    private const ulong Multiplier = 0x9e3779b97f4a7c15;

    /// <summary>SQLITE_RANGE, which the hook returns for a column that is not stored.</summary>
    private const int NotStored = 25;

    private ulong _sequence;
    private ulong _sum;

    // The rows of the schema that Finish must add: the new ones, or all after the old ones were subtracted.
    private SchemaAddition? _changedSchema;

    /// <summary>Adds a change of a user's table. SQLite reports an extension's change in place as a deletion.</summary>
    /// <param name="row">Its key and new values, in the format of <see cref="ChangeBatch"/>.</param>
    public void AddRow(ChangedTable table, ChangeKind kind, ReadOnlySpan<byte> row) =>
        _sequence = Combine(
            _sequence,
            XxHash3.HashToUInt64(row) ^ (table.NameHash + (ulong)kind) ^ (kind == ChangeKind.Delete ? ExtensionLoader.BlobWriteHash : 0)
        );

    /// <summary>Within SQLite's hook, adds a change of a shadow table or of <c>sqlite_sequence</c>.</summary>
    /// <returns>SQLite's result code.</returns>
    public int AddInnerRow(ReadOnlySpan<byte> table, ChangeKind kind, long oldRowid, long newRowid)
    {
        if (connection.Sqlite.sqlite3_preupdate_blobwrite(connection.Handle) >= 0)
        {
            _sum += Combine(Combine(XxHash3.HashToUInt64(table), (ulong)oldRowid), ExtensionLoader.BlobWriteHash);
            return Sqlite3.Ok;
        }

        var code = kind == ChangeKind.Insert ? Sqlite3.Ok : AddInnerValues(table, oldRowid, isOld: true);
        return code != Sqlite3.Ok || kind == ChangeKind.Delete ? code : AddInnerValues(table, newRowid, isOld: false);
    }

    /// <summary>Must be called before each schema statement.</summary>
    /// <param name="addition">Null if the statement may change existing definitions.</param>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public void OnSchemaChanging(SchemaAddition? addition)
    {
        if (addition is null && _changedSchema != SchemaAddition.Everything)
        {
            _sum += (_changedSchema is { } added ? SumSchema(added) : 0) - SumSchema(SchemaAddition.Everything);
            _changedSchema = SchemaAddition.Everything;
        }

        _changedSchema ??= addition;
    }

    /// <summary>Returns the hash; 0 if nothing was changed. The virtual tables must have written their cached data.</summary>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public ulong Finish() => Combine(_sequence, _sum + (_changedSchema is { } rows ? SumSchema(rows) : 0));

    private static ulong Combine(ulong hash, ulong next) => (BitOperations.RotateLeft(hash, 29) ^ next) * Multiplier;

    private int AddInnerValues(ReadOnlySpan<byte> table, long rowid, bool isOld)
    {
        var (sqlite, hash) = (connection.Sqlite, Combine(XxHash3.HashToUInt64(table), (ulong)rowid));
        for (int i = 0, count = sqlite.sqlite3_preupdate_count(connection.Handle); i < count; i++)
        {
            var code = isOld
                ? sqlite.PreupdateOld(connection.Handle, i, out var value)
                : sqlite.PreupdateNew(connection.Handle, i, out value);
            if (code is not (Sqlite3.Ok or NotStored))
            {
                return code;
            }

            hash = code == Sqlite3.Ok ? NativeValue.Hash(sqlite, value, hash) : hash;
        }

        _sum = isOld ? _sum - hash : _sum + hash;
        return Sqlite3.Ok;
    }

    /// <summary>
    /// A restore must get the same sum from a backup. A backup has different root pages and rowids, and SQLite has executed its definitions
    /// again, which can remove a trailing semicolon from a comment.
    /// </summary>
    private ulong SumSchema(SchemaAddition rows) =>
        SumRows(
            "SELECT name, type = 'table' AND rootpage <> 0, rtrim(sql, ';') FROM main.sqlite_master "
                + FormattableString.Invariant($"WHERE rowid > {rows.After} AND sql IS NOT NULL"),
            row => row.Integer(1) == 1 ? isUserTable(row.Text(0)) : !ChangedTable.IsInternal(row.Text(0))
        ) + (rows == SchemaAddition.Everything ? SumSettings() : 0);

    private ulong SumSettings() =>
        (
            StoredTables.HasStatistics(connection)
                ? SumRows($"SELECT tbl, idx, stat FROM main.sqlite_stat1 WHERE {SchemaListing.IsOfUser("tbl")}")
                : 0
        ) + Combine(SumRows("PRAGMA main.user_version"), SumRows("PRAGMA main.application_id"));

    private ulong SumRows(string sql, Func<InternalStatement, bool>? isIncluded = null)
    {
        using var rows = connection.CreateInternal(sql);
        ulong sum = 0;
        while (rows.Step())
        {
            if (isIncluded?.Invoke(rows) != false)
            {
                sum += Enumerable
                    .Range(0, rows.ColumnCount)
                    .Aggregate(0UL, (hash, i) => NativeValue.Hash(rows.Sqlite, rows.RawValue(i), hash));
            }
        }

        return sum;
    }
}
