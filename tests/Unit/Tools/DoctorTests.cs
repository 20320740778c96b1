using DistDb.Node.Api.Status;
using DistDb.Tools.Admin;

namespace DistDb.Tests.Unit.Tools;

public sealed class DoctorTests
{
    private static readonly DateTimeOffset _now = new(2026, 5, 1, 12, 0, 0, TimeSpan.Zero);

    private static readonly MachineStatus _good = new()
    {
        Time = _now,
        DiskFreeBytes = 10L << 30,
        LogSyncMs = 5,
        OpenFiles = 200,
        OpenFilesMax = 1024,
        CertificateExpiresAt = _now.AddDays(60),
        BackupIntervalS = 3600,
    };

    [Fact]
    public void Healthy_cluster_has_no_problems() => Problems(_good).Should().BeEmpty();

    [Fact]
    public void Each_problem_is_reported_with_its_node_and_advice()
    {
        ShouldReport(_good with { Time = _now.AddSeconds(-9) }, "clocks", "nodes 1 and 0 differ by 9 s");
        ShouldReport(_good with { DiskFreeBytes = 500 << 20 }, "disk space", "Node 1 has only 500 MiB free");
        ShouldReport(_good with { LogSyncMs = 250 }, "disk speed", "Node 1 needs 250 ms");
        ShouldReport(_good with { OpenFiles = 1000 }, "open files", "Node 1 has 1000 open files of at most 1024");
        ShouldReport(_good with { CertificateExpiresAt = _now.AddDays(2) }, "certificates", "expires at 2026-05-03 12:00:00Z");
        ShouldReport(_good, "backups", "newest backup from 2026-05-01 10:00:00Z", n => n with { NewestBackupAt = _now.AddHours(-2) });
        ShouldReport(_good, "backups", "Node 1 has no backup", n => n with { NewestBackupAt = null });
        ShouldReport(_good, "lag", "Node 1 is 5000 log entries behind", n => n with { AppliedIndex = 5000 });
        ShouldReport(_good, "versions", "1.0 and 2.0", n => n with { Versions = n.Versions with { Distdb = "2.0" } });
    }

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
        NodeStatus[] nodes = [Node(0, _good), change is null ? one : change(one)];
        return ClusterDiagnosis
            .Of(new(0, 0, 0, [.. nodes.Select(n => new ClusterMemberStatus(n.Id, n.Address, n.Role, n.Suffrage, true, 0, n))]))
            .Where(check => !check.Ok);
    }

    private static NodeStatus Node(int id, MachineStatus machine) =>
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
            Machine = machine,
        };
}
