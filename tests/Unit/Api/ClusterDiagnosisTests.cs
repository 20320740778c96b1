using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Backups;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Repair.Integrity;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Api;

public sealed class ClusterDiagnosisTests
{
    private static readonly DateTimeOffset _now = new(2026, 5, 1, 12, 0, 0, TimeSpan.Zero);

    private static readonly MachineStatus _good = new()
    {
        Time = _now,
        DiskFreeBytes = 10L << 30,
        DiskReserveBytes = 256 << 20,
        LogSyncMs = 5,
        OpenFiles = 200,
        OpenFilesMax = 1024,
        CertificateExpiresAt = _now.AddDays(60),
        DatabaseBytes = 4096,
    };

    public static TheoryData<string> Kinds => [.. Enum.GetNames<ProblemKind>()];

    [Fact]
    public void Healthy_cluster_has_no_problems() => Problems(_good).Should().BeEmpty();

    [Fact]
    public void Each_problem_is_reported_with_its_node_and_advice()
    {
        ShouldReport(_good with { Time = _now.AddSeconds(-9) }, "clocks", "nodes 1 and 0 differ by 9 s");
        ShouldReport(_good with { DiskFreeBytes = 500 << 20 }, "disk space", "Node 1 has only 500 MiB free");
        ShouldReport(_good with { DiskFreeBytes = 200 << 20 }, "disk space", "not enough for writes that add data");
        ShouldReport(_good with { IsDiskStalled = true }, "disk space", "Node 1 is waiting for space");
        ShouldReport(_good with { LargestWalBytes = 370 << 20 }, "write-ahead logs", "Node 1 has a write-ahead log of 370 MiB");
        ShouldReport(_good with { LogSyncMs = 250 }, "disk speed", "Node 1 needs 250 ms");
        ShouldReport(_good with { IsDiskHanging = true }, "disk speed", "Node 1 has a disk that hangs");
        ShouldReport(_good with { OpenFiles = 1000 }, "open files", "Node 1 has 1000 open files of at most 1024");
        ShouldReport(_good with { CertificateExpiresAt = _now.AddDays(2) }, "certificates", "expires at 2026-05-03 12:00:00Z");
        ShouldReport(_good, "backups", "newest backup from 2026-05-01 09:00:00Z", n => n with { NewestBackupAt = _now.AddHours(-3) });
        ShouldReport(_good, "backups", "Node 1 has no backup", n => n with { NewestBackupAt = null });
        ShouldReport(_good, "lag", "Node 1 is 5000 log entries behind", n => n with { ReachedIndex = 5000 });
        ShouldReport(_good, "versions", "1.0 and 2.0", n => n with { Versions = n.Versions with { Distdb = "2.0" } });
        ShouldReport(_good, "versions", "not complete, because x", n => n with { Versions = n.Versions with { UpgradeObstacle = "x" } });
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Every_problem_can_be_provoked_and_is_in_the_runbook(string kind)
    {
        var problem = ProblemDefinition.Of(Enum.Parse<ProblemKind>(kind));
        var runbook = File.ReadAllLines(Repository.PathOf("docs/runbook.md"));

        Provoke(problem.Kind).Checks.Should().ContainSingle(check => check.Code == problem.Code).Which.Advice.Should().NotBeNullOrEmpty();

        runbook.Should().Contain($"| `{problem.Code}` | {problem.SeverityName} | [{problem.Title}](#{problem.Section}) |");
        runbook
            .Where(line => line.StartsWith("##", StringComparison.Ordinal))
            .Select(line => line.TrimStart('#', ' ').Replace(",", "", StringComparison.Ordinal).Replace(' ', '-'))
            .Should()
            .Contain(anchor => anchor.Equals(problem.Section, StringComparison.OrdinalIgnoreCase));
    }

    [Fact]
    public void Database_that_one_node_still_has_is_not_unavailable() =>
        Problems(_good, n => n with { Repair = RepairOf("shop") }).Select(p => p.Code).Should().Equal("node_repairing", "replicas_differ");

    [Fact]
    public void One_fast_clock_does_not_make_the_backups_look_old() =>
        Problems(_good with { Time = _now.AddDays(40) }).Select(p => p.Code).Should().Equal("clocks_differ");

    [Fact]
    public void Risks_are_warnings()
    {
        var onNetwork = _good with { IsOnNetwork = true };
        MachineStatus[] risks =
        [
            onNetwork with
            {
                CertificateExpiresAt = null,
            },
            _good with
            {
                ReadableSecrets = ["/etc/distdb/node.key"],
            },
            _good with
            {
                TokenExpiresAt = _now.AddDays(6),
            },
        ];
        var withoutBackups = Cluster(Node(0, onNetwork) with { Backups = null }).Checks.Where(check => !check.Ok);

        risks
            .SelectMany(machine => Problems(machine))
            .Concat(withoutBackups)
            .Select(check => (check.Name, check.IsWarning, check.Detail))
            .Should()
            .Equal(
                ("encryption", true, "Node 1 is on a network without TLS."),
                ("secrets", true, "Node 1 lets every user of its machine read /etc/distdb/node.key."),
                ("tokens", true, "A token expires at 2026-05-07 12:00:00Z."),
                ("backups", true, "No backups are scheduled.")
            );
        Problems(onNetwork with { TokenExpiresAt = _now.AddDays(8) }).Should().BeEmpty();
        var local = Cluster(Node(0, _good with { CertificateExpiresAt = null }) with { Backups = null }).Checks;
        local.Should().OnlyContain(check => check.Ok);
        local.Should().ContainSingle(check => check.Advice != null).Which.Advice.Should().Contain("--backup-to");
    }

    [Theory]
    [InlineData("differs", "differences between the replicas of \"shop\"")]
    [InlineData("no_majority", "a tie between the replicas of \"shop\"")]
    public void A_database_whose_replicas_differ_is_named(string outcome, string detail) =>
        ShouldReport(_good, "data", detail, n => n with { Verification = new(outcome, 1, _now, 1, 2, false, [], [new("shop", [])]) });

    [Fact]
    public void Settings_are_compared_among_the_nodes_that_have_them()
    {
        string?[] keys = ["key 1", "none", "key 1", null];
        var nodes = keys.Select((key, id) => Node(id, _good with { Settings = SettingsOf(key) }));

        var problem = Cluster([.. nodes]).Checks.Should().ContainSingle(c => !c.Ok).Subject;

        (problem.Name, problem.Detail).Should().Be(("settings", "--backup-key-file is key 1 on nodes 0, 2, and none on node 1."));

        static Dictionary<string, string> SettingsOf(string? key) =>
            key is null ? new() { ["--history"] = "5" } : new() { ["--history"] = "5", ["--backup-key-file"] = key };
    }

    [Fact]
    public void Free_space_must_hold_a_copy_of_the_databases() =>
        ShouldReport(_good with { DatabaseBytes = 20L << 30 }, "disk space", "Node 0 has only 10240 MiB free. The same applies to node 1.");

    [Fact]
    public void Failures_of_backups_and_the_archive_are_reported_at_once_until_they_are_resolved()
    {
        var failure = new FailureStatus(_now, "Access denied", IsResolved: false);
        ShouldReport(_good, "backups", "Node 1 cannot back up to s3://bucket: Access denied.", n => WithBackups(n, failure));
        ShouldReport(_good, "archive", "Node 1 cannot archive to s3://log: Access denied.", n => WithArchive(n, failure));

        var resolved = failure with { IsResolved = true };
        Problems(_good, n => WithArchive(WithBackups(n, resolved), resolved)).Should().BeEmpty();

        static NodeStatus WithBackups(NodeStatus n, FailureStatus f) => n with { Backups = n.Backups! with { LastFailure = f } };
        static NodeStatus WithArchive(NodeStatus n, FailureStatus f) => n with { Archive = n.Archive! with { LastFailure = f } };
    }

    [Fact]
    public void Late_archive_is_reported() =>
        ShouldReport(_good, "archive", "has not archived the last 300 s", n => n with { Archive = n.Archive! with { LagS = 300 } });

    [Fact]
    public void Missing_first_backup_is_not_called_recent() =>
        Cluster(Node(0, _good) with { NewestBackupAt = null, UptimeS = 5 })
            .Checks.Should()
            .Contain(new Diagnosis("backups", true, "The first backup is not complete yet.", null));

    [Theory]
    [InlineData(9980)]
    [InlineData(10_000)] // The follower's own view: the leader's status reaches it as late as the entries.
    public void Follower_that_is_seconds_behind_is_reported_instead_of_its_clock(long index)
    {
        var leader = Node(0, _good) with { Peers = [new(1, "http://n1", "node", "voter", true, 0, 20, null, LagS: 9)] };
        var follower = Node(1, _good with { Time = _now.AddSeconds(-9) }) with
        {
            AppliedIndex = index,
            ReachedIndex = index,
            CommitIndex = index,
        };

        var problem = Cluster(leader, follower).Checks.Should().ContainSingle(c => !c.Ok).Subject;

        problem.Detail.Should().Be("Node 1 is 9 s behind, with 20 log entries to apply.");
    }

    [Fact]
    public void Blocked_writes_name_their_database_and_what_blocks_them()
    {
        var blocked = Node(0, _good) with { BlockedWrites = [new("shop", 0, 0, null), new("main", 3, 8.2, "t7")] };

        var problem = Cluster(blocked).Checks.Should().ContainSingle(c => !c.Ok).Subject;

        problem.Name.Should().Be("writes");
        problem.Detail.Should().StartWith("Writes to \"main\" are blocked by activity t7: 3 waiting, for up to 8 s. ");
        problem.Detail.Should().EndWith("Writes to \"shop\" are blocked, and have timed out.");
    }

    [Theory]
    [InlineData("leaving", "\"shop\" is being moved to http://b, and accepts no writes.", "--cancel")]
    [InlineData("moved", "\"shop\" has been handed over to http://b, which may not serve it yet.", "--take-back")]
    [InlineData("arriving", "\"shop\" is being moved to this cluster, and serves no requests yet.", "run it again")]
    public void Unfinished_move_is_reported_to_those_who_may_use_its_database(string state, string detail, string advice)
    {
        var cluster = Cluster(Node(0, _good) with { Moves = [new("shop", state, "http://b")] });

        var problem = cluster.For(AccessTo("shop")).Checks.Should().ContainSingle(c => !c.Ok).Subject;

        (problem.Name, problem.Detail).Should().Be(("moves", detail));
        problem.Advice.Should().Contain(advice);
        cluster.For(AccessTo("main")).Checks.Should().OnlyContain(c => c.Ok);
    }

    [Theory]
    [InlineData("up up down", null)]
    [InlineData("up down down", "Start the voters that are down.")]
    [InlineData("up down empty", "Start the voters that are down.")]
    [InlineData("up empty empty", "The quorum is permanently lost.")]
    [InlineData("up empty", "Start node 1 once with --rebuild.")]
    public void Lost_majority_is_reported_with_the_way_back(string voters, string? advice)
    {
        var check = ClusterOf(voters).Checks.Single(c => c.Name == "majority");

        check.Ok.Should().Be(advice is null);
        (check.Advice ?? "none").Should().StartWith(advice ?? "none");
    }

    [Fact]
    public void Writes_are_not_reported_as_ok_without_a_majority() =>
        ClusterOf("down down up").Checks.Should().NotContain(c => c.Name == "writes");

    [Fact]
    public void Lost_master_is_reported() =>
        ClusterOf("down up up").Checks.Should().ContainSingle(c => c.Name == "master" && !c.Ok).Which.Advice.Should().Contain("promote");

    [Fact]
    public void Token_for_some_databases_gets_only_their_problems()
    {
        var node = Node(0, _good with { DiskFreeBytes = 1 }) with { BlockedWrites = [new("shop", 1, 2, "t1"), new("other", 1, 2, "t2")] };

        var checks = Cluster(node).For(AccessTo("shop")).Checks;

        checks.Select(c => c.Name).Should().Equal("nodes", "majority", "master", "writes", "moves", "lag", "versions", "data");
        checks.Should().ContainSingle(c => !c.Ok).Which.Detail.Should().Contain("shop").And.NotContain("other").And.NotContain("t2");
        Cluster(node).For(AccessTo("main")).Checks.Should().OnlyContain(c => c.Ok);
        node.For(AccessTo("main")).Should().Match<NodeStatus>(n => n.Backups == null && n.Archive == null && n.BlockedWrites == null);
    }

    private static RepairStatus RepairOf(string database) =>
        new("It is damaged.", _now, "Waiting.", null, [database], 1, CatchingUp: false);

    private static ClusterStatus Provoke(ProblemKind kind)
    {
        var (node, failure) = (Node(1, _good), new FailureStatus(_now, "Access denied", IsResolved: false));
        return kind switch
        {
            ProblemKind.NodeUnavailable => With(node with { Ready = false }),
            ProblemKind.NodeRepairing or ProblemKind.ReplicasDiffer => With(node with { Repair = RepairOf("shop") }),
            ProblemKind.NodesNotJoined => With(node with { AwaitedNodes = [7] }),
            ProblemKind.RestoreUnfinished => With(node with { Ready = false, AwaitsRestore = true }),
            ProblemKind.NoMajority or ProblemKind.MasterDown => ClusterOf("down down up"),
            ProblemKind.WritesBlocked => With(node with { BlockedWrites = [new("shop", 1, 9, null)] }),
            ProblemKind.NodeWaiting => With(node with { Waiting = "Start node 2." }),
            ProblemKind.OtherCluster => With(node with { ForeignNodes = [2] }),
            ProblemKind.MoveUnfinished => Cluster(node with { Moves = [new("shop", "leaving", "http://b")] }),
            ProblemKind.NodeBehind => With(node with { ReachedIndex = 1 }),
            ProblemKind.VersionsDiffer => With(node with { Versions = node.Versions with { Distdb = "2.0" } }),
            ProblemKind.UpgradeIncomplete => With(node with { Versions = node.Versions with { UpgradeObstacle = "x" } }),
            ProblemKind.DatabaseUnavailable => Cluster(
                Node(0, _good) with
                {
                    Repair = RepairOf("a"),
                },
                node with
                {
                    Repair = RepairOf("a"),
                }
            ),
            ProblemKind.Alarm => With(node with { Alarms = [new("shop", 7, "It differs.")] }),
            ProblemKind.ClocksDiffer => On(_good with { Time = _now.AddSeconds(9) }),
            ProblemKind.LogTimeAhead => Cluster(Node(0, _good with { LogAheadS = 61 })),
            ProblemKind.DiskFull => On(_good with { IsDiskStalled = true }),
            ProblemKind.DiskLow => On(_good with { DiskFreeBytes = 500 << 20 }),
            ProblemKind.WalLarge => On(_good with { LargestWalBytes = 1 << 30 }),
            ProblemKind.DiskHanging => On(_good with { IsDiskHanging = true }),
            ProblemKind.DiskSlow => On(_good with { LogSyncMs = 250 }),
            ProblemKind.OpenFiles => On(_good with { OpenFiles = 1000 }),
            ProblemKind.CertificateExpired => On(_good with { CertificateExpiresAt = _now }),
            ProblemKind.CertificateExpiring => On(_good with { CertificateExpiresAt = _now.AddDays(1) }),
            ProblemKind.NoTls => On(_good with { IsOnNetwork = true, CertificateExpiresAt = null }),
            ProblemKind.SecretsReadable => On(_good with { ReadableSecrets = ["node.key"] }),
            ProblemKind.TooManyTokens => On(_good with { ValidTokenCount = TokenTable.CountMax }),
            ProblemKind.TokenExpiring => On(_good with { TokenExpiresAt = _now.AddDays(1) }),
            ProblemKind.SettingsDiffer => Cluster(WithHistory(0), WithHistory(1)),
            ProblemKind.NoBackups => Cluster(Node(0, _good with { IsOnNetwork = true }) with { Backups = null }),
            ProblemKind.BackupFailing => With(node with { Backups = node.Backups! with { LastFailure = failure } }),
            ProblemKind.BackupOverdue => With(node with { NewestBackupAt = null, Backups = node.Backups! with { LastFailure = failure } }),
            ProblemKind.BackupDamaged => With(node with { Backups = node.Backups! with { Damaged = ["shop"] } }),
            ProblemKind.BackupTargetShared => With(node with { Backups = node.Backups! with { OtherWriters = ["bbbbbbbb"] } }),
            ProblemKind.ArchiveFailing => With(node with { Archive = node.Archive! with { LastFailure = failure } }),
            ProblemKind.ArchiveBehind => With(node with { Archive = node.Archive! with { LagS = 300 } }),
            ProblemKind.OutboxWaiting => With(node with { Outbox = new(1, 1, 10, 100) }),
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "Add a status that has this problem."),
        };

        static ClusterStatus With(NodeStatus second) => Cluster(Node(0, _good), second);
        static ClusterStatus On(MachineStatus machine) => With(Node(1, machine));
        static NodeStatus WithHistory(int id) =>
            Node(id, _good with { Settings = new Dictionary<string, string> { ["--history"] = $"{id}" } });
    }

    /// <param name="voters">For each voter <c>up</c>, <c>down</c>, or <c>empty</c> if it runs with a new disk.</param>
    private static ClusterStatus ClusterOf(string voters)
    {
        var states = voters.Split(' ');
        var members = Cluster([.. states.Select((_, id) => Node(id, _good))])
            .Nodes.Select(member =>
                states[member.Id] switch
                {
                    "down" => member with { Reachable = false, Status = null },
                    "empty" => member with { Status = member.Status! with { Suffrage = "none", LastLogIndex = 0, ClusterId = null } },
                    _ => member,
                }
            );
        return new(0, 0, 0, [.. members]);
    }

    private static ClientAccess AccessTo(string database) =>
        new(new StoredToken("tenant", TokenRole.Read, [database], 0, null, new byte[StoredToken.IdBytes]));

    private static void ShouldReport(MachineStatus machine, string check, string detail, Func<NodeStatus, NodeStatus>? change = null)
    {
        var problem = Problems(machine, change).Should().ContainSingle().Subject;
        problem.Name.Should().Be(check);
        problem.Detail.Should().Contain(detail);
        problem.Advice.Should().NotBeNullOrEmpty();
    }

    /// <summary>The problems of a cluster in which node 1 has this state, and node 0 a good one.</summary>
    private static IEnumerable<Diagnosis> Problems(MachineStatus machine, Func<NodeStatus, NodeStatus>? change = null)
    {
        var one = Node(1, machine);
        return Cluster(Node(0, _good), change is null ? one : change(one)).Checks.Where(check => !check.Ok);
    }

    /// <summary>The status of a cluster in which these nodes are reachable.</summary>
    internal static ClusterStatus Cluster(params NodeStatus[] nodes) =>
        new(0, 0, 0, [.. nodes.Select(n => new ClusterMemberStatus(n.Id, n.Address, n.Role, n.Suffrage, true, 0, n))]);

    /// <summary>The status of a healthy node.</summary>
    internal static NodeStatus Node(int id, MachineStatus? machine = null) =>
        new()
        {
            Id = id,
            Role = id == 0 ? "master" : "node",
            Suffrage = "voter",
            RaftRole = id == 0 ? "leader" : "follower",
            Address = $"http://n{id}",
            Master = 0,
            Leader = 0,
            Term = 1,
            CommitIndex = 10_000,
            AppliedIndex = 10_000,
            ReachedIndex = 10_000,
            FirstLogIndex = 1,
            LastLogIndex = 10_000,
            StalenessMs = 0,
            Snapshot = null,
            Ready = true,
            ClusterId = Guid.Empty,
            Peers = [],
            Databases = [new("main", 4096)],
            Versions = new("1.0", "3.53.4", "10.0"),
            Counters = new(0, 0, 0, 0),
            UptimeS = 7200,
            NewestBackupAt = _now.AddMinutes(-50),
            Backups = new("s3://bucket", 3600, 7, _now.AddMinutes(10), null),
            Archive = new("s3://log", 60, 59, null),
            Machine = machine,
        };
}
