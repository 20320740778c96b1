using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>The commit of an interactive transaction, which may be sent together with others (docs/adr/0061).</summary>
/// <param name="Limit">The commit's time limit, which begins when the commit is sent.</param>
internal sealed record GroupedCommit(WriteCommand Command, TimeSpan Limit)
{
    /// <summary>The trace of its client's request; default if there is none.</summary>
    public ActivityContext Trace { get; } = NodeTracing.Current;

    /// <summary>The same commit with <see cref="CommitRequest.KeepsLock"/>.</summary>
    public GroupedCommit KeepingLock() => this with { Command = Command with { Commit = Command.Commit! with { KeepsLock = true } } };
}
