using System.Security.Cryptography;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Storage;

namespace DistDb.Node.Backups.Recovery;

/// <summary>
/// Recovery after a permanent loss of the majority: makes one stopped node the only voter, and the master, of a new cluster that continues
/// its log. The new cluster has another id, so it rejects the old cluster's other nodes; they can join again as new nodes. Writes that they
/// had acknowledged and that this node did not receive are lost, so only the operator may decide to do this.
/// </summary>
internal static class ClusterRecovery
{
    /// <summary>Reads a stopped node's files. Changes nothing that a start of the node would not change.</summary>
    /// <exception cref="NodeLockedException">The node is running.</exception>
    /// <exception cref="RaftStorageException">There is no log, the log is damaged, or log and databases do not match.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public static RecoverySummary Inspect(NodeFolder folder)
    {
        using var held = NodeLock.Acquire(folder.Path);
        using var log = Open(folder);
        return Summarize(folder, log, out _, out _);
    }

    /// <summary>
    /// Appends entries to the node's log which make it the only member and the master, and assigns the log to a new cluster, all in one
    /// transaction. At its next start, the node elects itself and applies its complete log.
    /// </summary>
    /// <param name="folder">The stopped node's directory.</param>
    /// <param name="address">The node's URL in the new cluster.</param>
    /// <param name="initialMembership">The cluster's initial members; used only if the log contains no membership.</param>
    /// <exception cref="NodeLockedException">The node is running.</exception>
    /// <exception cref="RaftStorageException">As for <see cref="Inspect"/>, or the log cannot be written.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public static RecoverySummary Recover(NodeFolder folder, string address, Membership? initialMembership = null)
    {
        using var held = NodeLock.Acquire(folder.Path);
        using var log = Open(folder);
        var summary = Summarize(folder, log, out var timeMs, out var parent);
        if (summary.MissingDatabases.Count > 0)
        {
            // Otherwise the node, which has no peer to copy from, would not start.
            using var databases = new DatabaseSet(folder.DatabasesPath, new());
            databases.Missing.Expect();
        }

        new FounderMark(folder).Clear();
        new CopyMark(folder).Renew();
        var clusterId = Guid.NewGuid();
        var old = summary.OldMembership ?? initialMembership ?? Membership.Empty;
        var self = new Member(folder.Node, IsVoter: true, log.LogId, address);
        var membership = old.Members.Where(m => m.Id != self.Id).Aggregate(old, (m, other) => m.Without(other.Id)).With(self);

        // The entries get a term as if this node had been its leader. It will be elected in the next term.
        var term = new Term(Math.Max(log.HardState.Term.Value, summary.LastTerm.Value) + 1);
        var index = summary.LastIndex;
        Entry Next(EntryKind kind, byte[] data) => new(index = index.Next, term, kind, data);
        Entry NextOperation(Operation operation) =>
            Next(EntryKind.Command, LogCommandCodec.Encode(BatchOf(operation, folder.Node, timeMs) with { Previous = index.Value }));

        timeMs = Math.Max(timeMs, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        List<Entry> entries = [Next(EntryKind.Configuration, MembershipCodec.Encode(membership))];
        if (parent is not null)
        {
            // Before the new id, so that the new cluster never has the old timeline. Later entries than the applied ones may never have
            // been committed, and the old cluster may have archived others in their place.
            var timeline = parent.BranchAt(clusterId, summary.AppliedIndex.Value, timeMs, sharesLog: true);
            entries.Add(NextOperation(new SetTimelineOperation(timeline, parent.Id)));
        }

        entries.Add(Next(EntryKind.Command, LogCommandCodec.Encode(new BootstrapCommand(clusterId, Sqlite: null))));
        entries.Add(NextOperation(new PromoteOperation(folder.Node.Value)));
        log.AppendAsNewCluster(clusterId, new(term, folder.Node), entries);
        return summary with { NewClusterId = clusterId };
    }

    private static RaftStorage Open(NodeFolder folder)
    {
        if (!File.Exists(folder.RaftLogPath))
        {
            throw new RaftStorageException(
                $"The Raft log {folder.RaftLogPath} does not exist. Nothing was changed; specify the data directory and the id "
                    + "of a node of the cluster."
            );
        }

        return RaftStorage.Open(folder.RaftLogPath, folder.Node, new());
    }

    /// <param name="timeMs">The latest time of all entries.</param>
    /// <param name="timeline">The timeline at the end of the log; null if the cluster has no id yet.</param>
    private static RecoverySummary Summarize(NodeFolder folder, RaftStorage log, out long timeMs, out Timeline? timeline)
    {
        var path = folder.DatabasePath(DatabaseName.Cluster);
        SnapshotInstallation.Recover(folder, log);
        if (!File.Exists(path) && log.BaseIndex > LogIndex.Zero)
        {
            throw new RaftStorageException(
                $"The database {path} is missing and cannot be rebuilt from the Raft log {folder.RaftLogPath}, "
                    + $"which begins after entry {log.BaseIndex}. Nothing was changed; recover from another node, or from "
                    + "a backup."
            );
        }

        if (DatabaseQuarantine.Find(folder) is not null)
        {
            if (log.BaseIndex > LogIndex.Zero)
            {
                throw new RaftStorageException(
                    $"The node in {folder.Path} was replacing its damaged data and had no good copy yet; its log "
                        + $"begins after entry {log.BaseIndex}, so the data cannot be rebuilt. Nothing was changed; "
                        + "recover from another node, or from a backup."
                );
            }

            // The log is complete, so the databases are created again from it.
            DatabaseQuarantine.End(folder);
        }

        using var databases = new DatabaseSet(folder.DatabasesPath, new());
        databases.Missing.NextQuarantine = () =>
            throw new RaftStorageException(
                $"A database in {folder.DatabasesPath} is damaged. Nothing was changed. Start the node once, so that it moves the file "
                    + "aside, or recover from another node."
            );

        // With the whole log, a missing main is created again.
        databases.Open(log.BaseIndex.Value, mayLack: log.BaseIndex > LogIndex.Zero || File.Exists(folder.DatabasePath("main")));
        var last = databases.FindLastIndex();
        if (last > log.LastIndex.Value || databases.OpenedIndex < log.BaseIndex.Value)
        {
            throw new RaftStorageException(
                $"The databases in {folder.DatabasesPath} are at entry {last}, but the Raft log "
                    + $"{folder.RaftLogPath} contains only the entries after {log.BaseIndex} up to {log.LastIndex}: one "
                    + "of them was replaced by another copy. Nothing was changed; recover from another node, or from a "
                    + "backup."
            );
        }

        (timeMs, timeline) = ReadEnd(log, databases);
        return new()
        {
            Node = folder.Node,
            EntryCount = log.LastIndex - log.BaseIndex,
            LastIndex = log.LastIndex,
            LastTerm = log.TermAt(log.LastIndex),
            AppliedIndex = new(last),
            OldMembership = log.ReadConfigurations() is [.., var newest] ? MembershipCodec.Decode(newest.Data.Span) : log.BaseMembership,
            MissingDatabases = [.. databases.Missing.All.Keys.Where(name => name != DatabaseName.HistoryQuery.Value)],
            OldClusterId = log.ClusterId ?? databases.Cluster.Id,
        };
    }

    /// <summary>The latest time and the timeline, including the entries that are not applied yet.</summary>
    private static (long TimeMs, Timeline? Timeline) ReadEnd(RaftStorage log, DatabaseSet databases)
    {
        var (timeMs, stored) = (databases.LastTimeMs, databases.Cluster.Lineage.Committed);
        var applied = LogIndex.Max(log.BaseIndex, new(databases.PositionOf(DatabaseName.Cluster)));
        for (var index = applied.Next; index <= log.LastIndex; index = index.Next)
        {
            if (log.Read(index, index, 0)[0].ReadCommand() is WriteBatch batch)
            {
                (timeMs, stored) = (Math.Max(timeMs, batch.TimeMs), stored.After(batch.Writes[^1].Command.Operation));
            }
        }

        return (timeMs, stored.Timeline ?? ((log.ClusterId ?? databases.Cluster.Id) is { } id ? new(id) : null));
    }

    private static WriteBatch BatchOf(Operation operation, NodeId node, long timeMs) =>
        new(
            timeMs,
            NewNumber(),
            [
                new(
                    new()
                    {
                        Id = new(node.Value, NewNumber(), 1),
                        Database = "main",
                        Statements = [],
                        Operation = operation,
                    },
                    new(0, 0)
                ),
            ]
        )
        {
            Protocol = operation.Protocol,
        };

    private static ulong NewNumber() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8));
}
