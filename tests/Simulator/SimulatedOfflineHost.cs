using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Offline;
using DistDb.Node.Replication.Writes;
using Microsoft.Extensions.Logging.Abstractions;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Runs the real <see cref="Outbox"/>, <see cref="OfflineWriter"/> and <see cref="OutboxSubmitter"/> in a process of a simulated node,
/// with an operator who retries and discards writes at random.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A crash disposes nothing.")]
internal sealed class SimulatedOfflineHost : IOfflineHost
{
    private readonly SimulatedNode _node;
    private readonly SimulatedProcess _process;
    private readonly SimulatedWorld _world;
    private readonly PendingWrites _pending;
    private readonly Outbox _outbox;
    private readonly OfflineWriter _writer;
    private readonly OutboxSubmitter _submitter;

    // Like a replica that waits for its first snapshot, it does not know the databases at first.
    private bool _hasData;

    public SimulatedOfflineHost(SimulatedNode node, SimulatedProcess process, SimulatedWorld world, PendingWrites pending)
    {
        (_node, _process, _world, _pending) = (node, process, world, pending);
        var election = VirtualTime.DurationOf(world.Parameters.ElectionTimeoutMax);
        var options = new OfflineOptions
        {
            OutboxBytesMax = 30_000,
            ContinuesAfterConflict = WriteChecker.ContinuesAfterConflict(node.Id.Value),
            LeaderlessMax = election * world.Random.NextDouble(),
            DrainWaitMax = election * world.Random.NextDouble(),
            RetryInterval = election / 10,
            BatchWritesMax = world.Random.Next(4, 16),
        };
        _outbox = new(node.OutboxStore, options);
        _writer = new(_outbox, this, options, process.Time);
        _submitter = new(_outbox, this, options, election, process.Time, NullLogger.Instance);
    }

    /// <summary>The number of clients that wait for an answer.</summary>
    public int RequestCount { get; private set; }

    /// <summary>Whether the outbox is empty.</summary>
    public bool IsEmpty => _outbox.Totals.Bytes == 0;

    public bool HasLeader => _node.Core!.Leader is not null;

    public bool IsUpToDate => HasLeader && _hasData;

    /// <summary>Sends a client's write.</summary>
    public void Write(WriteCommand write)
    {
        var timeout = VirtualTime.DurationOf(_world.Random.NextInt64(VirtualClock.Tick, 4 * _world.Parameters.ElectionTimeoutMax));
        _world.Writes.OnSent(write, _node.OutboxStore.Load().Where(earlier => earlier.Database == write.Database));
        RequestCount++;
        _process.When(
            () => _writer.WriteAsync(write, timeout, memory: null),
            result =>
            {
                RequestCount--;
                _world.Writes.OnAnswered(write, result);
            }
        );
    }

    public void Sweep()
    {
        _hasData = _hasData || _world.Random.Next(8) == 0;
        _writer.Sweep();
        _submitter.Sweep();
        foreach (var write in _outbox.List(_ => true).SelectMany(queue => queue.Writes))
        {
            var id = _world.Random.Next(8) == 0 ? null : write.Id;

            // The outbox must refuse what is not safe.
            switch (
                _world.Random.Next(
                    write.Conflict is null ? 200
                    : _world.Network.IsHealthy ? 2
                    : 20
                )
            )
            {
                case 0:
                    _node.OutboxStore.IsDiscarding = true;
                    _ = _outbox.Discard(write.Database, id);
                    _node.OutboxStore.IsDiscarding = false;
                    break;
                case 1:
                    _ = _outbox.Retry(write.Database, id, same => same);
                    break;
            }
        }
    }

    public ulong CreateSeed() => 0;

    public string IdOf(string database) => _hasData ? database : "";

    public Task<WriteResult> WriteAsync(WriteCommand write, TimeSpan timeout, MemoryReservation? memory, CancellationToken abandoned) =>
        _pending.SubmitAsync(write, _process.Time.DeadlineAfter(timeout), abandoned: abandoned);

    public Task<WriteResult> QueueAsync(WriteCommand write, TimeSpan timeout) =>
        _pending.SubmitAsync(write, _process.Time.DeadlineAfter(timeout), isQueued: true);

    public async Task<WriteResult> ExecuteTentativelyAsync(
        WriteCommand write,
        TimeSpan timeout,
        Func<WriteResult.Tentative, WriteResult> keep
    )
    {
        // A copy may take long enough for the leader to return.
        var duration = _world.Random.NextInt64(1, _world.Random.Next(8) == 0 ? _world.Parameters.ElectionTimeoutMax : VirtualClock.Tick);
        await Task.Delay(VirtualTime.DurationOf(duration), _process.Time);
        return !_hasData || _world.Random.Next(10) == 0
            ? new WriteResult.NotDone(new(FailureCode.Constraint, "It failed on the copy."))
            : keep(new(Id: null, default, []));
    }
}
