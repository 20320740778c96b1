using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator;

/// <summary>The cluster of a seed. Each limit is often tiny, so that the code for large loads runs with a few clients.</summary>
internal sealed record SimulationSettings
{
    /// <summary>Most seeds take a lock away sooner than by default, so that this pause cannot hide other ones.</summary>
    public static TimeSpan ShortLockSilence { get; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The voters that form the cluster.</summary>
    public required int VoterCount { get; init; }

    /// <summary>Whether node 0 founds the cluster alone, and the other voters join it.</summary>
    public required bool BeginsAlone { get; init; }

    /// <summary>The size of each disk; null for one that is never full.</summary>
    public required long? DiskBytes { get; init; }

    /// <summary>Whether the nodes archive their logs.</summary>
    public required bool Archives { get; init; }

    /// <summary>Whether the cluster begins with the previous protocol, and changes it when a fault has restarted node 0.</summary>
    public required bool BeginsPostponed { get; init; }

    /// <summary>Multiplies the pauses of the clients. A quiet cluster has other rare cases than a busy one, and is cheaper.</summary>
    public required int PauseFactor { get; init; }

    /// <summary>Whether clients read with leases. Commits then wait for most followers, which makes other rare cases rarer.</summary>
    public required bool UsesLeases { get; init; }

    /// <summary>Whether the nodes have the <see cref="NodeDependentExtension"/>.</summary>
    public required bool HasExtension { get; init; }

    public required ReplicationOptions Replication { get; init; }

    public required int ReaderCount { get; init; }

    public required int OpenDatabasesMax { get; init; }

    public static SimulationSettings Draw(Random random) =>
        new()
        {
            VoterCount = random.Pick(2, 3, 3, 3, 3, 5, 5),
            BeginsAlone = random.Next(4) == 0,
            DiskBytes = random.Pick<long?>(null, null, 128 << 20),
            Archives = random.Next(4) == 0,
            BeginsPostponed = random.Next(3) == 0,
            PauseFactor = random.Pick(1, 3, 3, 10),
            UsesLeases = random.Next(8) > 0,
            HasExtension = random.Next(2) == 0,
            ReaderCount = random.Pick(1, 4),
            OpenDatabasesMax = random.Pick(2, 1000, 1000),
            Replication = new()
            {
                RequestTimeout = TimeSpan.FromSeconds(random.Pick(2, 2, 10)),
                InboxMessagesMax = random.Pick(16, 65_536, 65_536),
                Raft = new() { AppendBytesMax = random.Pick(200, 256 << 10), InflightMessagesMax = random.Pick(1, 4, 64) },
                Log = new() { TailEntriesMax = random.Pick(5, 5, 20, 100, 10_000), CheckpointEntries = random.Pick(10, 1000) },
                Transactions = new()
                {
                    Idle = TimeSpan.FromSeconds(random.Pick(1, 5)),
                    LockSilence = random.Next(4) == 0 ? new TransactionLimits().LockSilence : ShortLockSilence,
                    CountMax = random.Pick(2, 1000, 1000),
                    Lifetime = TimeSpan.FromSeconds(40),
                },
                Offline = new() { BatchWritesMax = random.Pick(2, 512), ContinuesAfterConflict = random.Next(2) == 0 },
                Writes = new()
                {
                    PendingWritesMax = random.Pick(6, 10_000, 10_000),
                    ForwardedBytesMax = random.Pick(2000, 4 << 20),
                    BatchWritesMax = random.Pick(1, 3, 1024),
                    HistoryRowsMax = random.Pick(0, 20, 100_000),
                    ChangesBytesMax = random.Pick(4096, 16 << 20, 16 << 20) is var feedBytes ? feedBytes : 0,

                    // Only small feeds expire, because the others must deliver every change.
                    ChangesAgeMax = feedBytes == 4096 ? TimeSpan.FromSeconds(2) : TimeSpan.FromDays(30),
                    RecordsReads = random.Next(3) == 0,
                },
                Maintenance = new()
                {
                    VerifyInterval = TimeSpan.FromSeconds(random.Pick(0, 5, 3600, 3600)),
                    AnalyzeInterval = TimeSpan.FromSeconds(random.Pick(5, 3600)),
                    MasterSilenceMax = TimeSpan.FromSeconds(random.Pick(2, 30)),
                },
            },
        };

    /// <summary>Creates the options of a process. They contain its shared limits, so processes must not share them.</summary>
    public DatabaseOptions CreateDatabaseOptions(int node) =>
        new()
        {
            Extensions = HasExtension ? NodeDependentExtension.Create(node) : SqliteExtensions.None,
            ReaderCount = ReaderCount,
            OpenDatabasesMax = OpenDatabasesMax,

            // The default depends on the machine, and other simulations in this process would count too.
            FileHandlesMax = long.MaxValue,
        };
}
