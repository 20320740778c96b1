using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>Runs the verifications that this node coordinates, and publishes their results to all members. Thread safe.</summary>
/// <param name="submit">Appends a comparison or a verdict to the log.</param>
/// <param name="send">Sends a message to a node, which may be this one.</param>
/// <param name="local">This node's part of the comparisons.</param>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and a run may begin after the stop.")]
internal sealed class VerificationRunner(
    MemberDirectory directory,
    DatabaseSet databases,
    AppliedState applied,
    Func<Operation, Caller, Task<WriteResult>> submit,
    Action<NodeId, PeerMessage> send,
    Func<NodeId, bool> isConnected,
    LocalComparisons local,
    NodeRuntime runtime
)
{
    private readonly CancellationTokenSource _stop = new();

    /// <summary>Asks the nodes for their reports, and receives the replies.</summary>
    public ComparisonClient Client { get; } = new(node => node == directory.Self || isConnected(node), send, runtime);

    /// <summary>Sends a message to a node, which may be this one.</summary>
    public void Send(NodeId to, PeerMessage message) => send(to, message);

    /// <summary>Cancels all current and future verifications that this node coordinates.</summary>
    public void Stop() => _stop.Cancel();

    /// <summary>Creates a run, which has not begun.</summary>
    public VerificationRun Create(VerificationPlan plan, Caller caller = default) =>
        new(
            plan,
            () => directory.Membership,
            operation => submit(operation, caller),
            name => applied.Rules.Alarms.GetValueOrDefault(name),
            Client,
            local,
            runtime.Time,
            Publish
        );

    /// <summary>Begins a run on another thread.</summary>
    public Task<VerifyAnswer> Start(VerificationRun run) => runtime.Run(() => run.RunAsync(databases.ByteCount, _stop.Token));

    private void Publish(VerificationResult result)
    {
        var notice = new VerificationNotice(VerificationCodec.Encode(result));
        foreach (var node in directory.Membership.Members.Select(m => m.Id).Union([directory.Self]).OrderBy(node => node == directory.Self))
        {
            send(node, notice);
        }
    }
}
