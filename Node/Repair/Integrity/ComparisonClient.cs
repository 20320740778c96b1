using System.Collections.Concurrent;
using System.Threading.Channels;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>Asks nodes for their part of a comparison (<see cref="LocalComparisons"/>), and waits for their replies. Thread safe.</summary>
/// <param name="isConnected">Whether messages can be sent to a node.</param>
/// <param name="send">Sends a message to a node, which may be this one.</param>
internal sealed class ComparisonClient(Func<NodeId, bool> isConnected, Action<NodeId, PeerMessage> send, NodeRuntime runtime)
{
    private const int AskAgainMs = 500;

    /// <summary>How long to wait for a node that is not connected, because it may be reconnecting.</summary>
    private const int UnreachableMaxMs = 1000;

    /// <summary>How long to wait for a node that is silent or behind. There is no limit while a node is reading its databases.</summary>
    private const int StalledMaxMs = 15_000;

    private readonly ConcurrentDictionary<LogIndex, Channel<(NodeId From, ComparisonReply Reply)>> _replies = [];

    public void Receive(NodeId from, ComparisonReply reply) => _replies.GetValueOrDefault(reply.Index)?.Writer.TryWrite((from, reply));

    /// <summary>Waits until each node has sent its reports, or is no longer expected to send them.</summary>
    /// <param name="isEnough">Gets the replies so far, and returns whether the other nodes are no longer needed.</param>
    /// <returns>A reply for each node, in the stage <see cref="ComparisonStage.Done"/> or <see cref="ComparisonStage.Unable"/>.</returns>
    public async Task<Dictionary<NodeId, ComparisonReply>> GatherAsync(
        LogIndex index,
        CompareOperation operation,
        IReadOnlyList<NodeId> nodes,
        Func<Dictionary<NodeId, ComparisonReply>, bool> isEnough,
        CancellationToken cancellationToken
    )
    {
        var request = new ComparisonRequest(index, operation.Databases is [var only] ? only : null);
        var replies = _replies[index] = Channel.CreateUnbounded<(NodeId From, ComparisonReply Reply)>();
        Dictionary<NodeId, ComparisonReply> last = [];

        // Stalls are counted in rounds instead of elapsed time, so that a pause of this process does not count against the other nodes.
        var stalledMs = nodes.ToDictionary(node => node, _ => 0);
        try
        {
            for (; nodes.Any(IsAwaited); GiveUpStalled())
            {
                foreach (var node in nodes.Where(IsAwaited))
                {
                    send(node, request);
                }

                using var round = runtime.Time.DeadlineAfter(TimeSpan.FromMilliseconds(AskAgainMs)).CancelAfter(cancellationToken);
                await ReceiveAsync(round.Token).SuppressThrowing();
                cancellationToken.ThrowIfCancellationRequested();
            }

            return last;
        }
        finally
        {
            _replies.TryRemove(index, out _);
        }

        bool IsAwaited(NodeId node) => last.GetValueOrDefault(node)?.Stage is not (ComparisonStage.Done or ComparisonStage.Unable);

        async Task ReceiveAsync(CancellationToken roundToken)
        {
            while (nodes.Any(IsAwaited))
            {
                var (from, reply) = await replies.Reader.ReadAsync(roundToken);
                if (stalledMs.TryGetValue(from, out var waitedMs) && IsAwaited(from))
                {
                    last[from] = reply;
                    stalledMs[from] = reply.Stage == ComparisonStage.Reading ? 0 : waitedMs;
                }

                foreach (var node in isEnough(last) ? nodes.Where(IsAwaited) : [])
                {
                    last[node] = new(index, ComparisonStage.Unable) { Problem = "a majority had already answered" };
                }
            }
        }

        void GiveUpStalled()
        {
            foreach (var node in nodes.Where(IsAwaited))
            {
                var waitedMs = stalledMs[node] += AskAgainMs;
                var reason =
                    waitedMs >= UnreachableMaxMs && !isConnected(node) ? "it cannot be reached"
                    : waitedMs < StalledMaxMs ? null
                    : last.GetValueOrDefault(node)?.Stage == ComparisonStage.Behind ? "it is too far behind"
                    : "it did not reply";
                if (reason is not null)
                {
                    last[node] = new(index, ComparisonStage.Unable) { Problem = reason };
                }
            }
        }
    }

    /// <summary>Lets nodes release the state that they kept for a comparison.</summary>
    public void End(LogIndex index, IEnumerable<NodeId> nodes)
    {
        foreach (var node in nodes)
        {
            send(node, new ComparisonEnd(index));
        }
    }
}
