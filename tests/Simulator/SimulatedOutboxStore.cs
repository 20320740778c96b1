using DistDb.Node.Replication.Offline;

namespace DistDb.Tests.Simulator;

/// <summary>The outbox on a node's disk, which survives crashes. Reports each change to the checker.</summary>
internal sealed class SimulatedOutboxStore(Guid id, WriteChecker checker) : IOutboxStore
{
    private readonly SortedDictionary<long, OfflineWrite> _writes = [];
    private long _firstNumber;

    /// <summary>Whether the next deletion is an operator's. Otherwise, the write must have been committed.</summary>
    public bool IsDiscarding { get; set; }

    public IReadOnlyList<OfflineWrite> Load() => [.. _writes.Values];

    public (Guid Id, long First) Reserve(long above) => (id, _firstNumber = Math.Max(_firstNumber, above) + 1_000_000);

    public void Save(IReadOnlyList<OfflineWrite> saved, IReadOnlyList<OfflineWrite> deleted)
    {
        foreach (var write in saved)
        {
            _writes[write.Position] = write;
            checker.OnKept(write, _writes.Values.Where(other => other.Database == write.Database && other.Position < write.Position));
        }

        foreach (var write in deleted)
        {
            _writes.Remove(write.Position);
            checker.OnRemoved(write, IsDiscarding);
        }
    }

    public void Dispose() { }
}
