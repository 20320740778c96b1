using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The receipts of a database's offline writes (<see cref="OfflineContext"/>). They are committed together with their writes, on every
/// replica. Unlike idempotency keys, they never expire: only their outbox deletes them.
/// </summary>
internal sealed class ReceiptStore(Connection connection)
{
    private readonly InternalStatement _readOutbox = connection.KeepInternal("SELECT fence, settled FROM _distdb_outboxes WHERE id = ?1");

    private readonly InternalStatement _storeOutbox = connection.KeepInternal(
        "INSERT INTO _distdb_outboxes VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET fence = max(fence, ?2), settled = max(settled, ?3)"
    );

    private readonly InternalStatement _list = connection.KeepInternal(
        "SELECT number, request, time_ms FROM _distdb_receipts WHERE outbox = ?1 AND number BETWEEN ?2 AND ?3"
    );

    private readonly InternalStatement _add = connection.KeepInternal("INSERT OR IGNORE INTO _distdb_receipts VALUES (?1, ?2, ?3, ?4)");
    private readonly InternalStatement _trim = connection.KeepInternal(
        "DELETE FROM _distdb_receipts WHERE outbox = ?1 AND number < ?2 AND (request = 0 OR number < ?3)"
    );

    /// <summary>The <see cref="Receipt.Request"/> of a write; 0 if it has no idempotency key.</summary>
    public static long RequestOf(WriteCommand write) =>
        write.IdempotencyKey is { } key
            ? BinaryPrimitives.ReadInt64LittleEndian(
                SHA256.HashData([.. IdempotencyStore.Fingerprint(write), .. Encoding.UTF8.GetBytes(key)])
            )
            : 0;

    /// <summary>Whether a write was executed, or has left its outbox for another reason.</summary>
    public bool IsDecided(OfflineContext write)
    {
        var outbox = write.Outbox.ToByteArray();
        return write.Number < ReadOutbox(outbox).Settled || List(outbox, write.Number, write.Number).Count > 0;
    }

    /// <summary>Whether a write may be executed. Only the leader checks this, because a replay from a backup has no receipts.</summary>
    public bool Accepts(OfflineContext write)
    {
        var outbox = write.Outbox.ToByteArray();
        var (epoch, settled) = ReadOutbox(outbox);
        return write.IsAccepted(epoch, settled, number => List(outbox, number, number).Count > 0);
    }

    /// <summary>Records an epoch start, or a write that has succeeded.</summary>
    public void Store(WriteCommand command, EntryContext entry)
    {
        var write = command.Offline!;
        var outbox = write.Outbox.ToByteArray();
        _storeOutbox.Bind(1, outbox).Bind(2, write.IsEpochStart ? write.Epoch : 0).Bind(3, write.Settled).Run();
        _trim.Bind(1, outbox).Bind(2, write.Settled).Bind(3, write.Seen).Run();
        if (!write.IsEpochStart)
        {
            _add.Bind(1, outbox).Bind(2, write.Number).Bind(3, write.TimeMs is null ? RequestOf(command) : 0).Bind(4, entry.TimeMs).Run();
        }
    }

    /// <summary>Reads an outbox's epoch, its settled number and all its receipts.</summary>
    public OutboxReceipts Read(Guid id)
    {
        var outbox = id.ToByteArray();
        var (epoch, settled) = ReadOutbox(outbox);
        return new(epoch, settled, List(outbox, 0, long.MaxValue));
    }

    private (long Epoch, long Settled) ReadOutbox(byte[] outbox)
    {
        var state = _readOutbox.Bind(1, outbox).Step() ? (_readOutbox.Integer(0), _readOutbox.Integer(1)) : default;
        _readOutbox.Reset();
        return state;
    }

    private List<Receipt> List(byte[] outbox, long first, long last) =>
        _list.Bind(1, outbox).Bind(2, first).Bind(3, last).ReadAll(row => new Receipt(row.Integer(0), row.Integer(1), row.Integer(2)));
}
