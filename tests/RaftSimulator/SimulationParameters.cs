using DistDb.Node.Cluster.Members;
using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>The parameters of a simulation, derived from the seed. All times are in units of <see cref="VirtualClock"/>.</summary>
internal sealed record SimulationParameters
{
    /// <summary>Initial number of voters.</summary>
    public required int NodeCount { get; init; }

    /// <summary>Number of additional nodes that can join.</summary>
    public required int SpareCount { get; init; }

    /// <summary>Whether the membership changes and logs are lost.</summary>
    public required bool ChangesMembers { get; init; }

    /// <summary>Whether learners are rarely promoted while there are faults.</summary>
    public bool KeepsLearners { get; private init; }

    /// <summary>
    /// Whether the product's <see cref="MembershipPolicy"/> decides all changes of the membership. Otherwise
    /// leaders also demote voters and delay promotions at will, which tests the Raft core harder.
    /// </summary>
    public bool RunsMembershipPolicy { get; private init; }

    /// <summary>Whether followers sometimes have no room for entries.</summary>
    public bool FillsLogs { get; init; }

    /// <summary>Whether followers notice that their leader is down or cut off.</summary>
    public bool NoticesDisconnects { get; init; }

    /// <summary>Whether nodes start with a new log that must not vote yet.</summary>
    public required bool BeginsHeldBack { get; init; }

    /// <summary>Mean time between membership changes by the operator.</summary>
    public required long RequestInterval { get; init; }

    public required RaftOptions Options { get; init; }

    /// <summary>Whether a node proposes entries without waiting for the previous ones, unlike the real server.</summary>
    public required bool IsPipelined { get; init; }

    /// <summary>Whether the network reorders messages.</summary>
    public required bool Reorders { get; init; }

    /// <summary>Lost messages, per thousand.</summary>
    public required int LossPermille { get; init; }

    /// <summary>Duplicated messages, per thousand.</summary>
    public required int DuplicationPermille { get; init; }

    /// <summary>Messages with a delay of up to <see cref="LongDelayMax"/>, per thousand.</summary>
    public required int LongDelayPermille { get; init; }

    public required long DelayMax { get; init; }

    public required long LongDelayMax { get; init; }

    public required long DiskDelayMax { get; init; }

    /// <summary>Mean time between client requests.</summary>
    public required long ClientInterval { get; init; }

    /// <summary>Mean time between faults.</summary>
    public required long FaultInterval { get; init; }

    /// <summary>
    /// Percentage of new leaders that fail within <see cref="LeaderLifeMax"/>. The start of a term is the most critical time.
    /// </summary>
    public required int LeaderStruckPercent { get; init; }

    public required long LeaderLifeMax { get; init; }

    /// <summary>Percentage of term or vote writes and snapshot installations during or shortly after which the node crashes.</summary>
    public required int VoteStruckPercent { get; init; }

    /// <summary>How many opportunities to compact the log are used, per thousand.</summary>
    public required int CutPermille { get; init; }

    /// <summary>Maximum time to fetch a snapshot.</summary>
    public required long SnapshotDelayMax { get; init; }

    /// <summary>The most frequent fault in this simulation.</summary>
    public required int FavouriteFault { get; init; }

    /// <summary>Length of the faulty phase.</summary>
    public required long FaultyTime { get; init; }

    public int TotalCount => NodeCount + SpareCount;

    /// <summary>The longest election timeout, measured with the slowest clock.</summary>
    public long ElectionTimeoutMax => Options.ElectionTimeoutTicksMax * TickLengthMax;

    /// <summary>Clocks are up to 25 % too fast or too slow.</summary>
    public static long TickLengthMin => VirtualClock.Tick * 4 / 5;

    /// <inheritdoc cref="TickLengthMin"/>
    public static long TickLengthMax => VirtualClock.Tick * 5 / 4;

    public static SimulationParameters Draw(Random random)
    {
        var heartbeat = random.Next(1, 5);
        var electionMin = heartbeat * random.Next(5, 9);
        var options = new RaftOptions
        {
            HeartbeatTicks = heartbeat,
            ElectionTimeoutTicksMin = electionMin,
            ElectionTimeoutTicksMax = electionMin * 2,
            AppendBytesMax = Pick(random, 1, 64, 400, 1 << 20),
            InflightMessagesMax = Pick(random, 1, 2, 8, 64),
            TermGapMax = 0,
        };
        var electionTime = options.ElectionTimeoutTicksMax * VirtualClock.Tick;
        var changes = random.Next(4) > 0;
        return new()
        {
            NodeCount = Pick(random, 1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 5, 5, 5, 6, 7),
            SpareCount = changes ? random.Next(3) : 0,
            ChangesMembers = changes,
            BeginsHeldBack = changes && random.Next(2) == 0,
            RequestInterval = electionTime * Pick(random, 1, 2, 8) / 2,
            Options = options,
            IsPipelined = random.Next(2) == 0,
            Reorders = random.Next(3) > 0,
            LossPermille = Pick(random, 0, 0, 10, 50, 200),
            DuplicationPermille = Pick(random, 0, 0, 20, 200),
            LongDelayPermille = Pick(random, 0, 10, 50),
            DelayMax = Pick(random, 300, 1000, 2000),
            LongDelayMax = Pick(random, 1, 2, 4) * electionTime,
            DiskDelayMax = Pick(random, 50, 500, 3000),
            ClientInterval = Pick(random, 300, 1000, 4000),
            FaultInterval = electionTime * Pick(random, 1, 3, 6) / 2,
            LeaderStruckPercent = Pick(random, 0, 0, 50, 90),
            LeaderLifeMax = Pick(random, 1, 3, 10) * VirtualClock.Tick,
            VoteStruckPercent = Pick(random, 0, 0, 10, 40),
            CutPermille = Pick(random, 0, 5, 50, 500),
            SnapshotDelayMax = Pick(random, 1000, electionTime, 4 * electionTime),
            FavouriteFault = random.Next(Simulation.FaultKinds),
            FaultyTime = electionTime * random.Next(10, 30),
        };
    }

    /// <summary>
    /// The same parameters with a fixed membership, and with term gaps so large that no term is reused after a vote is lost.
    /// </summary>
    public SimulationParameters ForRevertingDisks() => WithFixedMembers() with { Options = Options with { TermGapMax = int.MaxValue } };

    /// <summary>The same parameters with more learners, which are promoted late.</summary>
    public SimulationParameters ForLearners() => this with { KeepsLearners = true, ChangesMembers = true, SpareCount = 2 };

    /// <summary>The same parameters with nodes that join and leave by the product's rules.</summary>
    public SimulationParameters ForMembershipPolicy() => this with { RunsMembershipPolicy = true, ChangesMembers = true, SpareCount = 2 };

    private SimulationParameters WithFixedMembers() => this with { SpareCount = 0, ChangesMembers = false, BeginsHeldBack = false };

    private static T Pick<T>(Random random, params ReadOnlySpan<T> choices) => choices[random.Next(choices.Length)];
}
