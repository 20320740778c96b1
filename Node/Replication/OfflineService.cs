using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Replication.Offline;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication;

/// <summary>Connects the parts for offline writes with each other and with the replica (ADR 39). Thread safe.</summary>
internal sealed class OfflineService : IOfflineHost, IDisposable
{
    private readonly Replica _replica;
    private readonly WriteService _writes;
    private readonly TokenDirectory _tokens;
    private readonly TimeProvider _time;
    private readonly OutboxSubmitter _submitter;
    private readonly EntrySeeds _seeds = new();
    private volatile bool _isUpToDate;

    /// <param name="copyFolder">The folder for tentative copies.</param>
    public OfflineService(
        Replica replica,
        WriteService writes,
        TokenDirectory tokens,
        string copyFolder,
        ReplicationOptions options,
        ILogger logger
    )
    {
        (_replica, _writes, _tokens, _time, Options) = (replica, writes, tokens, options.TimeProvider, options.Offline);
        Copies = new(copyFolder, Outbox, replica.Databases, replica.Pinner, replica.Position, _time, logger, replica.State.Stopping);
        Outbox.Rearranged += Copies.Invalidate;
        Writer = new(Outbox, this, Options, _time);
        _submitter = new(Outbox, this, Options, options.RequestTimeout, _time, logger);
    }

    public OfflineOptions Options { get; }

    /// <inheritdoc cref="Offline.Outbox"/>
    public Outbox Outbox => _replica.Outbox;

    /// <inheritdoc cref="OfflineWriter"/>
    public OfflineWriter Writer { get; }

    /// <inheritdoc cref="TentativeCopies"/>
    public TentativeCopies Copies { get; }

    bool IOfflineHost.HasLeader => _replica.Raft.Leadership.Leader is not null;

    bool IOfflineHost.IsUpToDate => _isUpToDate;

    /// <summary>Why this node serves no clients, or null.</summary>
    public Failure? Refusal => _replica.Availability.Refusal();

    public string IdOf(string database) => $"{_replica.Writes.Applied.ClusterId:N}/{_replica.Databases.CreationOf(database)}";

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isUpToDate">Whether this node knows a leader, and has nearly caught up.</param>
    /// <exception cref="StorageFailedException">The outbox cannot be written: the node must stop.</exception>
    public void Sweep(bool isUpToDate)
    {
        _isUpToDate = isUpToDate;
        Writer.Sweep();
        _submitter.Sweep();
        Copies.Sweep(Writer.IsCutOff, _replica.Health.Current.CanServe);
    }

    public void Dispose() => Copies.Dispose();

    ulong IOfflineHost.CreateSeed() => _seeds.Next();

    Task<WriteResult> IOfflineHost.WriteAsync(
        WriteCommand write,
        TimeSpan timeout,
        MemoryReservation? memory,
        CancellationToken abandoned
    ) => _writes.WriteUntilAsync(write, timeout, memory, abandoned);

    Task<WriteResult> IOfflineHost.QueueAsync(WriteCommand write, TimeSpan timeout) => _writes.QueueAsync(write, timeout);

    async Task<WriteResult> IOfflineHost.ExecuteTentativelyAsync(
        WriteCommand write,
        TimeSpan timeout,
        Func<WriteResult.Tentative, WriteResult> keep
    )
    {
        var deadline = _time.DeadlineAfter(timeout);
        return
            await _replica.Barrier.WaitAsync(write.Database, default, deadline, CancellationToken.None).ConfigureAwait(false) is { } refusal
            ? new WriteResult.NotDone(refusal)
            : await Copies.ExecuteAsync(write, deadline, keep).ConfigureAwait(false);
    }

    /// <summary>The leader knows only the token's name, which a new token may have now. It checks writes without a token.</summary>
    Failure? IOfflineHost.Authorize(OfflineWrite write) =>
        write.TokenHash.IsEmpty ? null
        : _tokens.Current is not { } tokens ? new(FailureCode.NotReady, "This node does not know the cluster's tokens yet.")
        : tokens.Find(write.TokenHash.Span) is var token && token?.HasExpired(_tokens.Now) == false ? null
        : new(
            FailureCode.Unauthorized,
            $"The token \"{write.Command.Token}\" {(token is null ? "was revoked" : "has expired")}. Nothing was done."
        );
}
