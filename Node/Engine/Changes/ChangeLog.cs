using DistDb.Data.Core;

namespace DistDb.Node.Engine.Changes;

/// <summary>
/// The changes of a database's latest entries. They are stored in a table of the same database, so that they are committed, rolled back,
/// copied and lost together with its content (docs/design/feed-outbox-moves.md). Like the content, they are the same on all replicas.
/// <code>
/// _distdb_changes        id: the entry's index, shifted left by 20 bits, plus the number of the piece
///                        is_last: whether it is the entry's last piece
///                        sum: running total of the pieces' sizes in bytes, including deleted pieces
/// _distdb_changes_state  floor: all changes after this entry are available; NULL if none were ever kept, -1 if none are kept
/// </code>
/// </summary>
internal sealed class ChangeLog(Connection connection, ChangeCapture capture)
{
    /// <summary>
    /// An entry with more bytes or changes than this is stored in pieces, so that a client does not have to hold all of it in memory.
    /// </summary>
    public const int PieceBytes = 256 << 10;

    /// <inheritdoc cref="PieceBytes"/>
    public const int PieceChanges = 1000;

    /// <summary>Bytes that each piece counts in addition to its content.</summary>
    public const int PieceOverhead = 32;

    /// <summary>
    /// If the limit is exceeded, this fraction of it is freed in addition, so that not every entry has to delete old changes.
    /// </summary>
    private const int DroppedFraction = 64;

    private const long Off = -1;

    private readonly InternalStatement _insert = connection.KeepInternal("INSERT INTO _distdb_changes VALUES (?1, ?2, ?3, ?4, ?5)");
    private readonly InternalStatement _readState = connection.KeepInternal(
        $"""
        SELECT floor,
            coalesce((SELECT sum FROM _distdb_changes ORDER BY id DESC LIMIT 1), 0),
            coalesce((SELECT sum - length(changes) - {PieceOverhead} FROM _distdb_changes ORDER BY id LIMIT 1), 0)
        FROM _distdb_changes_state
        """
    );
    private readonly InternalStatement _setFloor = connection.KeepInternal("UPDATE _distdb_changes_state SET floor = ?1");
    private readonly InternalStatement _findKept = connection.KeepInternal(
        "SELECT id, sum FROM _distdb_changes WHERE is_last = 1 AND sum >= ?1 ORDER BY id LIMIT 1"
    );
    private readonly InternalStatement _findExpired = connection.KeepInternal(
        "SELECT id, sum FROM _distdb_changes WHERE id < ?1 AND is_last = 1 AND time_ms <= ?2 ORDER BY id DESC LIMIT 1"
    );
    private readonly InternalStatement _drop = connection.KeepInternal("DELETE FROM _distdb_changes WHERE id <= ?1");
    private readonly InternalStatement _renumber = connection.KeepInternal("UPDATE _distdb_changes SET id = id - ?1 + ?2 WHERE id >= ?1");
    private WireWriter _piece = new();

    private bool _isKnown;
    private long? _floor;
    private long _sum;
    private long _dropped;
    private long _floorIfNew;
    private int _pieceCount;
    private byte[] _carriedHeader = [];

    /// <summary>Set by entries with changes for subscribers. The owner resets it for each commit.</summary>
    public bool HasChanges { get; set; }

    /// <summary>Begins an entry.</summary>
    /// <param name="appliedIndex">The last entry that changed the file, or 0.</param>
    /// <param name="hasContent">Whether the database has user tables.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Begin(EntryContext entry, long appliedIndex, Func<bool> hasContent)
    {
        _pieceCount = 0;
        _carriedHeader = [];
        capture.Begin(entry.ChangesBytesMax ?? 0);
        if (!_isKnown)
        {
            _ = _readState.Step();
            _floor = _readState.IsNull(0) ? null : _readState.Integer(0);
            _sum = _readState.Integer(1);
            _dropped = _readState.Integer(2);
            _readState.Reset();
            _isKnown = true;
        }

        if (entry.ChangesBytesMax > 0 && _floor is null or Off)
        {
            // If the database was always empty, its changes are complete from the beginning.
            _floorIfNew = _floor is null && appliedIndex > 0 && !hasContent() ? 0 : appliedIndex;
        }
    }

    /// <summary>Stores complete pieces in the open entry. Called between two writes.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void StoreCompletePieces(EntryContext entry)
    {
        // After an overflow, End deletes all pieces.
        if (!capture.HasOverflowed && (capture.ChangeCount > PieceChanges || capture.Changes.Length > PieceBytes))
        {
            StorePieces(entry, isEnd: false);
        }
    }

    /// <summary>Changes the index with which the open entry has stored its first pieces.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Renumber(long from, long to)
    {
        if (_pieceCount > 0)
        {
            _renumber.Bind(1, new ChangePosition(from, 0).Key).Bind(2, new ChangePosition(to, 0).Key).Run();
        }
    }

    /// <summary>Stores the remaining changes of the open entry before its commit, and deletes old ones beyond the limit.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void End(EntryContext entry, bool isNew)
    {
        if (entry.ChangesBytesMax is not { } bytesMax)
        {
            return;
        }

        if (bytesMax == 0)
        {
            if (_floor is not null and not Off)
            {
                Restart(Off);
            }

            return;
        }

        var hasChanges = capture.ChangeCount > 0 || _pieceCount > 0;
        if (_floor is null or Off)
        {
            // A database created by this entry may have the name of an earlier one.
            Restart(isNew && !hasChanges ? entry.Index : _floorIfNew);
        }

        if (capture.HasOverflowed)
        {
            Restart(entry.Index);
            return;
        }

        if (!hasChanges)
        {
            return;
        }

        StorePieces(entry, isEnd: true);
        HasChanges = true;
        if (_sum - _dropped > bytesMax)
        {
            DropThrough(_findKept.Bind(1, _sum - (bytesMax - (bytesMax / DroppedFraction))));
        }
    }

    /// <summary>
    /// Deletes the changes up to a time. Those of the open entry stay, because no client can have received them yet. The caller must not
    /// roll this back without the whole entry.
    /// </summary>
    /// <param name="upToMs">The time, inclusive, in milliseconds since 1970 UTC.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Purge(EntryContext entry, long upToMs) =>
        DropThrough(_findExpired.Bind(1, new ChangePosition(entry.Index, 0).Key).Bind(2, upToMs));

    /// <summary>Discards all changes up to an entry that replaced the content.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Replaced(long index)
    {
        // If this entry turns the feed on, it must not begin before the new content.
        _floorIfNew = index;
        if (_floor is not null and not Off)
        {
            Restart(index);
        }
    }

    /// <summary>Ends the entry. If it was not committed, the cached totals are invalid.</summary>
    public void Ended(bool isCommitted)
    {
        capture.End();
        _pieceCount = 0;
        _isKnown &= isCommitted;
    }

    private void Restart(long floor)
    {
        _drop.Bind(1, long.MaxValue).Run();
        _setFloor.Bind(1, floor).Run();
        _floor = floor;
        _sum = _dropped = 0;
        _pieceCount = 0;
        HasChanges = true;
    }

    /// <summary>Deletes the oldest changes.</summary>
    /// <param name="findLast">Returns the id and the sum of the last piece to delete, or no row.</param>
    private void DropThrough(InternalStatement findLast)
    {
        var (id, sum) = findLast.Step() ? (findLast.Integer(0), findLast.Integer(1)) : default;
        findLast.Reset();
        if (id == 0)
        {
            return;
        }

        _drop.Bind(1, id).Run();
        if (sum == _sum)
        {
            // No piece is left, so a restarted node could not recover the sum. Reset it, because it must be equal on all replicas.
            (_sum, sum) = (0, 0);
        }

        _dropped = sum;
        _floor = id >> ChangePosition.PieceBits;
        _setFloor.Bind(1, _floor.Value).Run();
    }

    private void StorePieces(EntryContext entry, bool isEnd)
    {
        var changes = capture.Changes;
        if (isEnd && changes.Length <= PieceBytes && capture.ChangeCount <= PieceChanges && _pieceCount == 0)
        {
            Store(entry, isLast: true, Enumerable.Range(0, capture.Tables.Count), [], changes);
            return;
        }

        // Each piece must identify the write of its first change.
        var reader = new WireReader(changes);
        SortedSet<int> tables = [];
        ReadOnlySpan<byte> header = _carriedHeader;
        var write = header;
        int start = 0,
            count = 0,
            storedCount = 0;
        while (!reader.AtEnd)
        {
            var from = changes.Length - reader.BytesLeft;
            var (kind, table) = ChangeBatch.Skip(ref reader, capture.Tables);
            var to = changes.Length - reader.BytesLeft;
            if (kind == ChangeKind.Write)
            {
                write = changes[from..to];
                continue;
            }

            if (count == PieceChanges || (count > 0 && to - start > PieceBytes))
            {
                Store(entry, isLast: false, tables, header, changes[start..from]);
                header = write;
                storedCount += count;
                (start, count) = (from, 0);
                tables.Clear();
            }

            count++;
            if (table >= 0)
            {
                tables.Add(table);
            }
        }

        if (isEnd)
        {
            Store(entry, isLast: true, tables, header, changes[start..]);
            return;
        }

        _carriedHeader = header.ToArray();
        capture.DropFirst(start, storedCount);
    }

    private void Store(EntryContext entry, bool isLast, IEnumerable<int> tables, ReadOnlySpan<byte> header, ReadOnlySpan<byte> changes)
    {
        _piece.Clear();
        _piece.WriteByte(ChangeBatch.Layout);
        _piece.WriteUnsigned((ulong)tables.Count());
        foreach (var table in tables)
        {
            _piece.WriteUnsigned((ulong)table);
            capture.Tables[table].Write(_piece);
        }

        _piece.WriteRaw(header);
        _piece.WriteRaw(changes);
        _sum += _piece.BytesWritten + PieceOverhead;
        _insert
            .Bind(1, new ChangePosition(entry.Index, _pieceCount++).Key)
            .Bind(2, isLast ? 1 : 0)
            .Bind(3, entry.TimeMs)
            .Bind(4, _sum)
            .Bind(5, _piece.Written.Span)
            .Run();
        if (_piece.BytesWritten > 4 * PieceBytes)
        {
            // A single row can be a hundred times larger. Do not keep that memory.
            _piece = new();
        }
    }
}
