using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Stores the results of writes with an idempotency key, so that a client can repeat a write without executing it twice. It is part of the
/// database: a key and its effects are committed together, on every replica. The oldest keys are deleted, depending on their age, number
/// and size. A restore keeps the keys, but deletes their results.
/// </summary>
/// <remarks>
/// All <see cref="NumberedId"/>s of a session share one row, which describes the last write. Its number follows the hash in the column
/// <c>fingerprint</c>, as 8 bytes in little-endian order.
/// </remarks>
internal sealed class IdempotencyStore(
    Connection connection,
    long countMax = DatabaseOptions.RememberedCountMax,
    long bytesMax = DatabaseOptions.RememberedTotalBytesMax
) : IDisposable
{
    /// <summary>
    /// Copies the keys of a database that is being replaced, attached as <c>source</c>, without their results. The new content may or may
    /// not contain the effect of such a write, so a retry must neither report the old success nor be executed.
    /// </summary>
    public const string CopyWithoutResults = $"""
        INSERT INTO main._distdb_requests SELECT key, fingerprint, entry_index, time_ms, x'' FROM source._distdb_requests;
        UPDATE main._distdb_request_totals
        SET (count, bytes) = (SELECT count(*), ifnull(sum({InternalSchema.RequestBytes}), 0) FROM main._distdb_requests)
        """;

    /// <summary>
    /// The number of expired keys to delete per new key: more than one, so that a backlog shrinks, but few enough to be fast.
    /// </summary>
    private const int ForgottenAtOnce = 64;

    private readonly InternalStatement _find = connection.CreateInternal(
        "SELECT fingerprint, entry_index, results FROM _distdb_requests WHERE key = ?1 AND time_ms >= ?2"
    );

    private readonly InternalStatement _store = connection.CreateInternal(
        "INSERT INTO _distdb_requests(key, fingerprint, entry_index, time_ms, results) VALUES (?1, ?2, ?3, ?4, ?5)"
    );

    // This update does not change the totals, so no limit has to be checked.
    private readonly InternalStatement _replaceSameSize = connection.CreateInternal(
        """
        UPDATE _distdb_requests SET fingerprint = ?2, entry_index = ?3, time_ms = ?4, results = ?5
        WHERE key = ?1 AND length(results) = length(?5)
        """
    );

    private readonly InternalStatement _findOldest = connection.CreateInternal(
        "SELECT key, time_ms FROM _distdb_requests ORDER BY time_ms, key LIMIT 1"
    );

    private readonly InternalStatement _measure = connection.CreateInternal(
        $"SELECT {InternalSchema.RequestBytes} FROM _distdb_requests WHERE key = ?1"
    );

    private readonly InternalStatement _forget = connection.CreateInternal("DELETE FROM _distdb_requests WHERE key = ?1");

    private readonly InternalStatement _renumber = connection.CreateInternal(
        "UPDATE _distdb_requests SET entry_index = ?3 WHERE time_ms = ?1 AND entry_index = ?2"
    );

    // The entry that has stored the last key.
    private long _storedIndex;

    // The totals are stored: counting a million rows at each write would be too slow, and totals in memory would miss rollbacks.
    private readonly InternalStatement _readTotals = connection.CreateInternal("SELECT count, bytes FROM _distdb_request_totals");

    private readonly InternalStatement _storeTotals = connection.CreateInternal("UPDATE _distdb_request_totals SET count = ?1, bytes = ?2");

    /// <summary>Looks up a write before it is executed.</summary>
    /// <returns>
    /// The result of its first execution; an error if the key belongs to another write or to replaced content, or its session has a later
    /// write; or null if it is new.
    /// </returns>
    public WriteOutcome? Find(WriteCommand command, EntryContext entry)
    {
        var (key, number) = RowOf(command.IdempotencyKey!);
        _find.Bind(1, key).Bind(2, OldestKept(entry));
        if (!_find.Step())
        {
            return null;
        }

        var stored = _find.Blob(0);
        var last = NumberIn(stored);
        if (number != last)
        {
            _find.Reset();
            return number > last ? null : Superseded(command, last);
        }

        var sameBody = stored.AsSpan().SequenceEqual(Fingerprint(command, number));
        var index = _find.Integer(1);
        var results = _find.Blob(2);
        _find.Reset();

        // This applies even if the key belongs to a different write, because clients take IdReused as proof that a transaction with this
        // key is committed.
        if (results.Length == 0)
        {
            return new WriteOutcome.Failed(
                new(
                    FailureCode.Conflict,
                    $"A write with the id \"{command.IdempotencyKey}\" was executed in entry {index}, but a restore has replaced the "
                        + "database since then. This request changed nothing. Check the data; if the write is missing, use a new id."
                )
            );
        }

        return sameBody
            ? new WriteOutcome.Duplicate(ResultCodec.Decode(results), index)
            : new WriteOutcome.Failed(
                new(
                    FailureCode.IdReused,
                    $"The id \"{command.IdempotencyKey}\" was used for another write, in entry {index}; use a new id for each write."
                )
            );
    }

    /// <summary>Stores a write's result. Deletes the oldest keys beyond the limits, and some expired ones.</summary>
    /// <param name="command">A write that succeeded.</param>
    /// <param name="results">The result of <see cref="ResultCodec.Encode"/>.</param>
    public void Store(WriteCommand command, EntryContext entry, ReadOnlySpan<byte> results)
    {
        var (key, number) = RowOf(command.IdempotencyKey!);
        var fingerprint = Fingerprint(command, number);
        _storedIndex = entry.Index;
        if (number > 0)
        {
            _replaceSameSize.Bind(1, key).Bind(2, fingerprint).Bind(3, entry.Index).Bind(4, entry.TimeMs).Bind(5, results).Run();
            if (connection.Changes > 0)
            {
                return;
            }
        }

        var bytesAdded = Encoding.UTF8.GetByteCount(key) + results.Length;
        _ = _readTotals.Step();
        var (count, bytes) = (_readTotals.Integer(0), _readTotals.Integer(1));
        _readTotals.Reset();

        // The row exists if the key has expired, or if the last result of its session has another size.
        Forget(key, ref count, ref bytes);
        for (var forgotten = 0; _findOldest.Step(); forgotten++)
        {
            var (oldest, timeMs) = (_findOldest.Text(0), _findOldest.Integer(1));
            _findOldest.Reset();
            var isPastItsTime = timeMs < OldestKept(entry) && forgotten < ForgottenAtOnce;
            if (!isPastItsTime && count < countMax && bytes + bytesAdded <= (entry.RememberedBytesMax ?? bytesMax))
            {
                break;
            }

            Forget(oldest, ref count, ref bytes);
        }

        _storeTotals.Bind(1, count + 1).Bind(2, bytes + bytesAdded).Run();
        _store.Bind(1, key).Bind(2, fingerprint).Bind(3, entry.Index).Bind(4, entry.TimeMs).Bind(5, results).Run();
    }

    /// <summary>Deletes all expired keys. Their results can contain values that the user has deleted since.</summary>
    public void ForgetExpired(EntryContext entry)
    {
        using var subtract = connection.CreateInternal(
            $"""
            UPDATE _distdb_request_totals SET (count, bytes) = (
                SELECT count - count(*), bytes - ifnull(sum({InternalSchema.RequestBytes}), 0) FROM _distdb_requests WHERE time_ms < ?1)
            """
        );
        using var delete = connection.CreateInternal("DELETE FROM _distdb_requests WHERE time_ms < ?1");
        subtract.Bind(1, OldestKept(entry)).Run();
        delete.Bind(1, OldestKept(entry)).Run();
    }

    /// <summary>Changes the index with which the open entry has stored its keys.</summary>
    public void Renumber(EntryContext entry, long index)
    {
        if (_storedIndex == entry.Index)
        {
            _renumber.Bind(1, entry.TimeMs).Bind(2, entry.Index).Bind(3, index).Run();
        }
    }

    public void Dispose()
    {
        _find.Dispose();
        _renumber.Dispose();
        _store.Dispose();
        _replaceSameSize.Dispose();
        _findOldest.Dispose();
        _measure.Dispose();
        _forget.Dispose();
        _readTotals.Dispose();
        _storeTotals.Dispose();
    }

    /// <summary>Deletes a key if it exists.</summary>
    private void Forget(string key, ref long count, ref long bytes)
    {
        if (_measure.Bind(1, key).Step())
        {
            bytes -= _measure.Integer(0);
            count--;
            _measure.Reset();
            _forget.Bind(1, key).Run();
        }
    }

    private static long OldestKept(EntryContext entry) => entry.TimeMs - (long)DatabaseOptions.RequestRetention.TotalMilliseconds;

    /// <summary>
    /// The key of a write's row, and the write's number, which is 0 unless it has a <see cref="NumberedId"/>. A session's row uses the
    /// session's first id as its key, which no other kind of id can equal.
    /// </summary>
    private static (string Key, long Number) RowOf(string key) =>
        NumberedId.TryParse(key, out var id) ? ((id with { Number = 1 }).ToString(), id.Number) : (key, 0);

    /// <summary>The number of a session's last write; 0 for a key that has none.</summary>
    private static long NumberIn(byte[] fingerprint) =>
        fingerprint.Length > SHA256.HashSizeInBytes ? BinaryPrimitives.ReadInt64LittleEndian(fingerprint.AsSpan(^sizeof(long)..)) : 0;

    /// <summary>
    /// The error for an outdated number. <see cref="FailureCode.IdReused"/> would prove a commit, but this write may never have run.
    /// </summary>
    private static WriteOutcome.Failed Superseded(WriteCommand command, long last) =>
        new(
            new(
                FailureCode.Conflict,
                $"The id \"{command.IdempotencyKey}\" is outdated, because its session has already executed write number {last}. This "
                    + "request changed nothing, but an earlier one with this id may have been executed. Send one write of "
                    + "a session at a time."
            )
        );

    /// <summary>The value of the column <c>fingerprint</c>.</summary>
    private static byte[] Fingerprint(WriteCommand command, long number)
    {
        var fingerprint = Fingerprint(command);
        if (number > 0)
        {
            Array.Resize(ref fingerprint, fingerprint.Length + sizeof(long));
            BinaryPrimitives.WriteInt64LittleEndian(fingerprint.AsSpan(^sizeof(long)..), number);
        }

        return fingerprint;
    }

    /// <summary>Hash of the client's request, without the ids, counters and keys that can differ when a client repeats it.</summary>
    internal static byte[] Fingerprint(WriteCommand command)
    {
        var writer = new WireWriter();
        writer.WriteText(command.Database);
        writer.WriteBool(command.IsTransaction);
        if (command.Operation is { } operation)
        {
            // Each attempt to copy a template has its own file.
            LogCommandCodec.WriteOperation(
                writer,
                operation is LoadDatabaseOperation { Template: not null } copy
                    ? copy with
                    {
                        Staging = "",
                        ByteCount = 0,
                        ForeignKeys = true,
                    }
                    : operation
            );
        }

        writer.WriteUnsigned((ulong)command.Statements.Count);
        foreach (var statement in command.Statements)
        {
            LogCommandCodec.WriteStatement(writer, statement.WithoutTentativeResult() with { Counters = null });
        }

        return SHA256.HashData(writer.Written.Span);
    }
}
