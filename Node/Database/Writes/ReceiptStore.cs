using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The receipts of a database's offline writes (<see cref="OfflineContext"/>). They are committed together with their writes, on every
/// replica. Unlike idempotency keys, they never expire: only their outbox deletes them.
/// </summary>
internal sealed class ReceiptStore(Connection connection) : IDisposable
{
    private readonly InternalStatement _readOutbox = connection.CreateInternal("SELECT fence, settled FROM _distdb_outboxes WHERE id = ?1");

    private readonly InternalStatement _storeOutbox = connection.CreateInternal(
        "INSERT INTO _distdb_outboxes VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET fence = max(fence, ?2), settled = max(settled, ?3)"
    );

    private readonly InternalStatement _list = connection.CreateInternal(
        "SELECT number FROM _distdb_receipts WHERE outbox = ?1 AND number BETWEEN ?2 AND ?3"
    );

    private readonly InternalStatement _add = connection.CreateInternal("INSERT OR IGNORE INTO _distdb_receipts VALUES (?1, ?2)");
    private readonly InternalStatement _trim = connection.CreateInternal("DELETE FROM _distdb_receipts WHERE outbox = ?1 AND number < ?2");

    /// <summary>Whether a write may be executed. Only the leader asks, because a replay from a backup has no receipts.</summary>
    public bool Accepts(OfflineContext write)
    {
        var outbox = write.Outbox.ToByteArray();
        var (fence, settled) = ReadOutbox(outbox);
        return write.IsAccepted(fence, settled, number => List(outbox, number, number).Count > 0);
    }

    /// <summary>Records a fence, or a write that has succeeded.</summary>
    public void Store(OfflineContext write)
    {
        var outbox = write.Outbox.ToByteArray();
        _storeOutbox.Bind(1, outbox).Bind(2, write.IsFence ? write.Epoch : 0).Bind(3, write.Settled).Run();
        _trim.Bind(1, outbox).Bind(2, write.Settled).Run();
        if (!write.IsFence)
        {
            _add.Bind(1, outbox).Bind(2, write.Number).Run();
        }
    }

    /// <summary>Reads everything about an outbox.</summary>
    public OutboxReceipts Read(Guid id)
    {
        var outbox = id.ToByteArray();
        var (fence, settled) = ReadOutbox(outbox);
        return new(fence, settled, List(outbox, 0, long.MaxValue));
    }

    public void Dispose()
    {
        foreach (var statement in (ReadOnlySpan<InternalStatement>)[_readOutbox, _storeOutbox, _list, _add, _trim])
        {
            statement.Dispose();
        }
    }

    private (long Fence, long Settled) ReadOutbox(byte[] outbox)
    {
        var state = _readOutbox.Bind(1, outbox).Step() ? (_readOutbox.Integer(0), _readOutbox.Integer(1)) : default;
        _readOutbox.Reset();
        return state;
    }

    private HashSet<long> List(byte[] outbox, long first, long last)
    {
        HashSet<long> numbers = [];
        _list.Bind(1, outbox).Bind(2, first).Bind(3, last);
        while (_list.Step())
        {
            numbers.Add(_list.Integer(0));
        }

        return numbers;
    }
}
