using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Stores the results of writes with an idempotency key, so that a client can repeat a write without executing it twice. It is part of the
/// database: a key and its effects are committed together, on every replica. A key is deleted only when it has expired
/// (docs/design/log.md). At the size limit, the oldest results are forgotten, and the leader refuses keys for which there is no room.
/// </summary>
/// <remarks>
/// All <see cref="NumberedId"/>s of a session share one row, which describes the last write. Its number follows the hash in the column
/// <c>fingerprint</c>, as 8 bytes in little-endian order.
/// <para>The row with the empty key, which no client can use, contains the <see cref="KeyClock"/>. A table of its own would change the
/// schema of every file, on which the previous release depends.</para>
/// </remarks>
internal sealed class IdempotencyStore(
    Connection connection,
    long countMax = DatabaseOptions.RememberedCountMax,
    long bytesMax = DatabaseOptions.RememberedTotalBytesMax
)
{
    /// <summary>The value of <see cref="KeyClock.LagMs"/>, which converts the time of a key to the log's time.</summary>
    public const string Lag = "ifnull((SELECT fingerprint FROM _distdb_requests WHERE key = ''), 0)";

    /// <summary>
    /// Prepares the keys for a backup. Their results are forgotten, because they can contain values that the user has deleted since. Their
    /// times become those of the log, so that they can be merged with the keys of another file.
    /// </summary>
    public const string KeepForBackup = $"""
        DROP INDEX IF EXISTS _distdb_requests_by_time;
        UPDATE _distdb_requests SET time_ms = time_ms + {Lag}, entry_index = 0, results = iif(length(results) > 0, {NoResults}, x'')
        WHERE key <> '';
        DELETE FROM _distdb_requests WHERE key = ''
        """;

    /// <summary>
    /// Copies the keys of a database that is being replaced, attached as <c>source</c>, without their results. The new content may or may
    /// not contain the effect of such a write, so a retry must neither report the old success nor be executed. A later write of the same
    /// session in the new content takes precedence.
    /// </summary>
    public const string CopyWithoutResults = $"""
        INSERT INTO main._distdb_requests
        SELECT key, fingerprint, entry_index, time_ms + ifnull((SELECT fingerprint FROM source._distdb_requests WHERE key = ''), 0), x''
        FROM source._distdb_requests WHERE key <> ''
        ON CONFLICT DO UPDATE SET (fingerprint, entry_index, time_ms, results) = (excluded.fingerprint, excluded.entry_index,
            excluded.time_ms, x'') WHERE excluded.time_ms >= time_ms;
        {Recount}
        """;

    /// <summary>The results of a committed write that were forgotten: an empty list in the format of <see cref="ResultCodec"/>.</summary>
    public const string NoResults = "x'0100'";

    private const string Recount = $"""
        UPDATE main._distdb_request_totals
        SET (count, bytes) = (SELECT count(*), ifnull(sum({InternalSchema.RequestBytes}), 0) FROM main._distdb_requests WHERE key <> '')
        """;

    /// <summary>
    /// The bytes of each key and its result that do not count towards the size limit: enough for a UUID and a row count. Otherwise many
    /// keys would leave no room for the newest results. A result of this size is never forgotten, because that would gain little.
    /// </summary>
    private const int SmallBytes = 64;

    /// <summary>The bytes that the fingerprint and the index entry of a key need on disk.</summary>
    private const int OverheadBytes = 128;

    /// <summary>
    /// The number of expired keys to delete per new key: more than one, so that a backlog shrinks, but few enough to be fast.
    /// </summary>
    private const int ForgottenAtOnce = 64;

    private readonly InternalStatement _find = connection.KeepInternal(
        "SELECT fingerprint, entry_index, results, time_ms FROM _distdb_requests WHERE key = ?1"
    );

    private readonly InternalStatement _store = connection.KeepInternal(
        "REPLACE INTO _distdb_requests(key, fingerprint, entry_index, time_ms, results) VALUES (?1, ?2, ?3, ?4, ?5)"
    );

    // This update does not change the totals, so no limit has to be checked.
    private readonly InternalStatement _replaceSameSize = connection.KeepInternal(
        """
        UPDATE _distdb_requests SET fingerprint = ?2, entry_index = ?3, time_ms = ?4, results = ?5
        WHERE key = ?1 AND length(results) = length(?5)
        """
    );

    private readonly InternalStatement _findOldest = connection.KeepInternal(
        "SELECT key, time_ms FROM _distdb_requests WHERE key <> '' ORDER BY time_ms, key LIMIT 1"
    );

    private readonly InternalStatement _forgetResult = connection.KeepInternal(
        $"UPDATE _distdb_requests SET results = {NoResults} WHERE key = ?1"
    );

    private readonly InternalStatement _findOldestResult = connection.KeepInternal(
        $"""
        SELECT key, time_ms, length(results) - length({NoResults}) FROM _distdb_requests
        WHERE time_ms >= ?1 AND length(results) > {SmallBytes} ORDER BY time_ms, key LIMIT 1
        """
    );

    private readonly InternalStatement _readClock = connection.KeepInternal(
        """
        SELECT (SELECT max(time_ms) FROM _distdb_requests), fingerprint, entry_index
        FROM (SELECT 1) LEFT JOIN _distdb_requests ON key = ''
        """
    );

    private readonly InternalStatement _measure = connection.KeepInternal(
        $"SELECT {InternalSchema.RequestBytes} FROM _distdb_requests WHERE key = ?1"
    );

    private readonly InternalStatement _forget = connection.KeepInternal("DELETE FROM _distdb_requests WHERE key = ?1");

    private readonly InternalStatement _renumber = connection.KeepInternal(
        "UPDATE _distdb_requests SET entry_index = ?3 WHERE time_ms = ?1 AND entry_index = ?2 AND key <> ''"
    );

    // The entry that has stored the last key, and the time of that key.
    private long _storedIndex;
    private long _storedMs;

    // The totals are stored: counting a million rows at each write would be too slow, and totals in memory would miss rollbacks.
    private readonly InternalStatement _readTotals = connection.KeepInternal("SELECT count, bytes FROM _distdb_request_totals");

    private readonly InternalStatement _storeTotals = connection.KeepInternal("UPDATE _distdb_request_totals SET count = ?1, bytes = ?2");

    /// <summary>Looks up a write before it is executed.</summary>
    /// <returns>
    /// The result of its first execution, which is empty if it was forgotten; an error if the key belongs to another write or to
    /// replaced content, or its session has a later write; or null if it is new.
    /// </returns>
    public WriteOutcome? Find(WriteCommand command, EntryContext entry)
    {
        var (key, number) = RowOf(command.IdempotencyKey!);
        if (!_find.Bind(1, key).Step())
        {
            return null;
        }

        var stored = _find.Blob(0);
        var last = NumberIn(stored);
        var (index, results, timeMs) = (_find.Integer(1), number == last ? _find.Blob(2) : [], _find.Integer(3));
        _find.Reset();
        if (number > last || timeMs < ReadClock(entry).OldestKeptMs)
        {
            return null;
        }

        if (number < last)
        {
            return Superseded(command, last);
        }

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

        return stored.AsSpan().SequenceEqual(Fingerprint(command, number))
            ? new WriteOutcome.Duplicate(ResultCodec.Decode(results), index)
            : new WriteOutcome.Failed(
                new(
                    FailureCode.IdReused,
                    $"The id \"{command.IdempotencyKey}\" was used for another write, in entry {index}; use a new id for each write."
                )
            );
    }

    /// <summary>On the leader, the error for a write whose new key cannot be kept until it expires; otherwise null.</summary>
    public Failure? FindRefusal(WriteCommand command, EntryContext entry)
    {
        if (command.IdempotencyKey is null || entry is not { Rules.HasLastingKeys: true, KeyBytesMax: { } keyBytesMax })
        {
            return null;
        }

        var (key, number) = RowOf(command.IdempotencyKey);
        var (count, bytes) = ReadTotals();
        var keyBytes = (count * OverheadBytes) + Math.Max(count * SmallBytes, bytes - (entry.RememberedBytesMax ?? bytesMax));

        // Sessions have some room of their own, so that a client with many keys does not lock out the .NET provider.
        if (keyBytes < keyBytesMax + (number > 0 ? keyBytesMax / 4 : 0))
        {
            return null;
        }

        var hasRow = _find.Bind(1, key).Step();
        _find.Reset();
        return hasRow || FindOldest()?.TimeMs < ReadClock(entry).OldestKeptMs
            ? null
            : new(
                FailureCode.DiskFull,
                $"The database \"{command.Database}\" has no room for another \"id\": the {count} ids of the last 24 hours have reached "
                    + $"their limit of {keyBytesMax} bytes. Nothing was changed. Try again when older ids have expired, or use numbered "
                    + "ids, which need no room for each write (docs/http-api.md#retries). A larger disk raises the limit."
            );
    }

    /// <summary>Stores a write's result. Deletes some expired keys, and forgets the oldest results beyond the size limit.</summary>
    /// <param name="command">A write that succeeded.</param>
    /// <param name="results">The result of <see cref="ResultCodec.Encode"/>.</param>
    public void Store(WriteCommand command, EntryContext entry, ReadOnlySpan<byte> results)
    {
        var (key, number) = RowOf(command.IdempotencyKey!);
        var fingerprint = Fingerprint(command, number);
        var clock = ReadClock(entry);
        (_storedIndex, _storedMs) = (entry.Index, clock.NowMs);
        if (clock.HasNewLag)
        {
            StoreClock(clock);
        }

        if (number > 0)
        {
            _replaceSameSize.Bind(1, key).Bind(2, fingerprint).Bind(3, entry.Index).Bind(4, clock.NowMs).Bind(5, results).Run();
            if (connection.Changes > 0)
            {
                return;
            }
        }

        var bytesAdded = Encoding.UTF8.GetByteCount(key) + results.Length;
        var (count, bytes) = ReadTotals();
        var (roomBytes, keepsKeys) = ((entry.RememberedBytesMax ?? bytesMax) - bytesAdded, entry.Rules.HasLastingKeys);

        // The row exists if the key has expired, or if the last result of its session has another size.
        Forget(key, ref count, ref bytes);
        for (var forgotten = 0; FindOldest() is var (oldest, timeMs); forgotten++)
        {
            var isPastItsTime = timeMs < clock.OldestKeptMs && forgotten < ForgottenAtOnce;
            if (!isPastItsTime && (keepsKeys || (count < countMax && bytes <= roomBytes)))
            {
                break;
            }

            Forget(oldest, ref count, ref bytes);
        }

        if (keepsKeys && bytes - (count * SmallBytes) - roomBytes is > 0 and var excessBytes)
        {
            bytes -= ForgetResults(excessBytes, clock);
        }

        _storeTotals.Bind(1, count + 1).Bind(2, bytes + bytesAdded).Run();
        _store.Bind(1, key).Bind(2, fingerprint).Bind(3, entry.Index).Bind(4, clock.NowMs).Bind(5, results).Run();
    }

    /// <summary>Deletes all expired keys. Their results can contain values that the user has deleted since.</summary>
    public void ForgetExpired(EntryContext entry)
    {
        const string Expired = "FROM _distdb_requests WHERE time_ms < ?1";
        using var subtract = connection.CreateInternal(
            $"""
            UPDATE _distdb_request_totals SET (count, bytes) = (
                SELECT count - count(*), bytes - ifnull(sum({InternalSchema.RequestBytes}), 0) {Expired} AND key <> '')
            """
        );
        using var delete = connection.CreateInternal($"DELETE {Expired}");
        var clock = ReadClock(entry);
        subtract.Bind(1, clock.OldestKeptMs).Run();
        delete.Bind(1, clock.OldestKeptMs).Run();

        // Record the time that has passed, or frequent restarts would keep the keys of an idle database forever.
        if (entry.Rules.HasLastingKeys && FindOldest() is not null)
        {
            StoreClock(clock);
        }
        else
        {
            _forget.Bind(1, "").Run();
        }
    }

    /// <summary>Forgets all results, which can contain a value that an operator is erasing. The keys stay.</summary>
    public void ForgetAllResults()
    {
        connection.RunInternal($"UPDATE _distdb_requests SET results = {NoResults} WHERE length(results) > 0");
        connection.RunInternal(Recount);
    }

    /// <summary>Changes the index with which the open entry has stored its keys.</summary>
    public void Renumber(EntryContext entry, long index)
    {
        if (_storedIndex == entry.Index)
        {
            _renumber.Bind(1, _storedMs).Bind(2, entry.Index).Bind(3, index).Run();
        }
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

    /// <summary>Forgets the oldest results until a number of bytes is free, or none is left. Returns the freed bytes.</summary>
    private long ForgetResults(long bytesMin, KeyClock clock)
    {
        var (freedBytes, fromMs) = (0L, clock.ResultsFromMs);
        while (freedBytes < bytesMin && _findOldestResult.Bind(1, fromMs).Step())
        {
            var key = _findOldestResult.Text(0);
            (fromMs, freedBytes) = (_findOldestResult.Integer(1), freedBytes + _findOldestResult.Integer(2));
            _findOldestResult.Reset();
            _forgetResult.Bind(1, key).Run();
        }

        StoreClock(clock with { ResultsFromMs = freedBytes < bytesMin ? clock.NowMs : fromMs });
        return freedBytes;
    }

    private (string Key, long TimeMs)? FindOldest()
    {
        (string, long)? oldest = _findOldest.Step() ? (_findOldest.Text(0), _findOldest.Integer(1)) : null;
        _findOldest.Reset();
        return oldest;
    }

    private (long Count, long Bytes) ReadTotals()
    {
        _ = _readTotals.Step();
        var totals = (_readTotals.Integer(0), _readTotals.Integer(1));
        _readTotals.Reset();
        return totals;
    }

    private KeyClock ReadClock(EntryContext entry)
    {
        var clock = new KeyClock(entry.TimeMs, LagMs: 0, ResultsFromMs: 0, HasNewLag: false);
        if (entry.Rules.HasLastingKeys && _readClock.Step() && !_readClock.IsNull(0))
        {
            // The time between the newest row and the start of the steady period may be a jump, so at most a minute of it counts. If the
            // log's time was reset, the lag shrinks, so that the time of the keys does not go backwards.
            var (newestMs, storedLagMs) = (_readClock.Integer(0), _readClock.Integer(1));
            var lagMs = Math.Min(Math.Max(storedLagMs, entry.SteadySinceMs - newestMs - LogTime.LeadMaxMs), entry.TimeMs - newestMs);
            clock = new(entry.TimeMs - lagMs, lagMs, Math.Min(_readClock.Integer(2), newestMs), lagMs != storedLagMs);
        }

        _readClock.Reset();
        return clock;
    }

    private void StoreClock(KeyClock clock) =>
        _store
            .Bind(1, "")
            .Bind(2, clock.LagMs)
            .Bind(3, clock.ResultsFromMs)
            .Bind(4, clock.NowMs)
            .Bind(5, ResultCodec.Encode([]).Span)
            .Run();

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
        if (ImportPart.Of(command) is { } import)
        {
            // The statements of a retry differ if the first attempt has created the table.
            return SHA256.HashData(import.Request.ToByteArray());
        }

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

    /// <summary>The time by which a database's keys expire: the log's time without its jumps.</summary>
    /// <param name="NowMs">That time in the open entry; stored as <c>time_ms</c>.</param>
    /// <param name="LagMs">How far it is behind the log's time; stored as <c>fingerprint</c>.</param>
    /// <param name="ResultsFromMs">No earlier key has a result that could be forgotten; stored as <c>entry_index</c>.</param>
    /// <param name="HasNewLag">Whether the lag differs from the stored one.</param>
    private readonly record struct KeyClock(long NowMs, long LagMs, long ResultsFromMs, bool HasNewLag)
    {
        public long OldestKeptMs => NowMs - (long)DatabaseOptions.RequestRetention.TotalMilliseconds;
    }
}
