using DistDb.Node.Backups.Recovery;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Backups;

/// <summary>Creating a new cluster from a stopped node's log.</summary>
public sealed class ClusterRecoveryTests : IDisposable
{
    private const string Address = "http://127.0.0.1:8081";

    private static readonly Guid _oldCluster = Guid.NewGuid();
    private static readonly Membership _old = new(
        [
            new(new(0), true, 10, "http://a"),
            new(new(1), true, 11, "http://b"),
            new(new(2), true, 12, "http://c"),
            new(new(4), false, 14, "http://e"),
        ],
        [new(new(3), 13)]
    );

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("distdb-recovery-");
    private readonly NodeFolder _folder;

    public ClusterRecoveryTests()
    {
        SqliteLibrary.Initialize();
        _folder = new(_data.FullName, new(1));
    }

    public void Dispose() => _data.Delete(recursive: true);

    [Fact]
    public void Inspection_summarizes_the_log_without_changes()
    {
        WriteNode(knowsMembers: true, appliedIndex: 2);
        var summary = ClusterRecovery.Inspect(_folder);
        summary
            .Should()
            .Be(
                new RecoverySummary
                {
                    Node = new(1),
                    EntryCount = 5,
                    LastIndex = new(5),
                    LastTerm = new(3),
                    AppliedIndex = new(2),
                    OldMembership = _old,
                    OldClusterId = _oldCluster,
                    MissingDatabases = summary.MissingDatabases,
                }
            );
        summary.MissingDatabases.Should().BeEmpty();
        (ClusterRecovery.Inspect(_folder) with { MissingDatabases = summary.MissingDatabases }).Should().Be(summary);
    }

    [Fact]
    public void Recovery_creates_a_new_cluster_with_this_node_as_voter_and_master()
    {
        WriteNode(knowsMembers: true, appliedIndex: 2);
        var logId = LogId();

        var summary = ClusterRecovery.Recover(_folder, Address);

        summary.NewClusterId.Should().NotBeNull().And.NotBe(_oldCluster);
        summary.LastIndex.Should().Be(new LogIndex(5), "it tells what was there before");
        using var log = OpenLog();
        (log.ClusterId, log.LogId, log.IsVotingSuspended).Should().Be((summary.NewClusterId, logId, false));
        log.HardState.Should().Be(new HardState(new(9), new NodeId(1)));
        log.LastIndex.Should().Be(new LogIndex(9));
        log.TermAt(new(5)).Should().Be(new Term(3), "what was there stays");
        var added = log.Read(new(6), new(9), int.MaxValue);
        added.Select(e => e.Term.Value).Should().AllBeEquivalentTo(9L);
        var membership = MembershipCodec.Decode(added[0].Data.Span);
        added[0].Kind.Should().Be(EntryKind.Configuration);
        membership.Members.Should().Equal(new Member(new(1), true, logId, Address));
        membership
            .Removed.Should()
            .Equal(
                new Dictionary<NodeId, ulong>
                {
                    [new(0)] = 10,
                    [new(2)] = 12,
                    [new(3)] = 13,
                    [new(4)] = 14,
                }
            );
        var branch = LogCommandCodec.Decode(added[1].Data.Span).Should().BeOfType<WriteBatch>().Subject.Writes.Single().Command.Operation;
        branch.Should().BeOfType<SetTimelineOperation>().Which.Replaces.Should().Be(_oldCluster);
        LogCommandCodec.Decode(added[2].Data.Span).Should().Be(new BootstrapCommand(summary.NewClusterId!.Value, Sqlite: null));
        var batch = LogCommandCodec.Decode(added[3].Data.Span).Should().BeOfType<WriteBatch>().Subject;
        batch.TimeMs.Should().BeGreaterThanOrEqualTo(FarFutureMs, "time never goes back");
        (batch.Scope, batch.Previous).Should().Be((EntryScope.Cluster, 8));
        batch.Writes.Should().ContainSingle().Which.Command.Operation.Should().Be(new PromoteOperation(1));
    }

    [Fact]
    public void Recovery_can_be_repeated()
    {
        WriteNode(knowsMembers: true, appliedIndex: 2);
        var first = ClusterRecovery.Recover(_folder, Address);
        var second = ClusterRecovery.Recover(_folder, Address);
        second.OldClusterId.Should().Be(first.NewClusterId);
        second.OldMembership!.Voters.Should().Equal(new NodeId(1));
        using var log = OpenLog();
        log.LastIndex.Should().Be(new LogIndex(13));
        log.HardState.Term.Should().Be(new Term(10));
    }

    [Fact]
    public void Recovery_uses_the_configured_members_if_the_log_contains_none()
    {
        WriteNode(knowsMembers: false, appliedIndex: 5);
        ClusterRecovery.Inspect(_folder).OldMembership.Should().BeNull();
        ClusterRecovery.Recover(_folder, Address, Membership.OfVoters([new(0), new(1), new(2)]));
        using var log = OpenLog();
        var membership = MembershipCodec.Decode(log.ReadConfigurations().Single().Data.Span);
        membership.Voters.Should().Equal(new NodeId(1));
        membership.Removed.Keys.Should().Equal(new NodeId(0), new NodeId(2));
    }

    [Fact]
    public void Recovery_finds_members_whose_configuration_entry_was_compacted()
    {
        WriteNode(knowsMembers: true, appliedIndex: 5);
        using (var log = OpenLog())
        {
            log.Trim(new(5), 0, 0);
        }

        var summary = ClusterRecovery.Recover(_folder, Address);
        (summary.EntryCount, summary.LastTerm).Should().Be((0, new Term(3)));
        summary.OldMembership.Should().Be(_old);
    }

    [Fact]
    public void Files_of_a_running_node_are_not_changed()
    {
        WriteNode(knowsMembers: true, appliedIndex: 2);
        using (NodeLock.Acquire(_folder.Path))
        {
            this.Invoking(_ => ClusterRecovery.Inspect(_folder)).Should().Throw<NodeLockedException>();
            this.Invoking(_ => ClusterRecovery.Recover(_folder, Address)).Should().Throw<NodeLockedException>();
        }
    }

    [Fact]
    public void Inspecting_a_folder_without_a_log_fails()
    {
        this.Invoking(_ => ClusterRecovery.Inspect(_folder))
            .Should()
            .Throw<RaftStorageException>()
            .WithMessage("*The Raft log * does not exist*");
        File.Exists(_folder.RaftLogPath).Should().BeFalse();
    }

    [Fact]
    public void Recovery_fails_if_the_log_does_not_match_the_database()
    {
        WriteNode(knowsMembers: true, appliedIndex: 7);
        this.Invoking(_ => ClusterRecovery.Recover(_folder, Address))
            .Should()
            .Throw<RaftStorageException>()
            .WithMessage("*at entry 7*Nothing was changed*");
        using (var log = OpenLog())
        {
            log.LastIndex.Should().Be(new LogIndex(5));
            log.InstallBase(new(9), new(3), _old);
        }

        this.Invoking(_ => ClusterRecovery.Recover(_folder, Address)).Should().Throw<RaftStorageException>().WithMessage("*at entry 7*");
        File.Delete(_folder.DatabasePath(DatabaseName.Cluster));
        this.Invoking(_ => ClusterRecovery.Recover(_folder, Address))
            .Should()
            .Throw<RaftStorageException>()
            .WithMessage("*The database * is missing*");
    }

    [Fact]
    public void The_cluster_id_of_a_database_can_be_changed()
    {
        WriteNode(knowsMembers: true, appliedIndex: 1);
        var next = Guid.NewGuid();
        using var database = DatabaseWriter.Open(_folder.DatabasePath(DatabaseName.Cluster), new());
        database.Cluster!.Id.Should().Be(_oldCluster);
        database.Begin(new(2, 0, 0));
        database.Cluster!.SetId(next);
        database.Commit();
        database.Cluster!.Id.Should().Be(next);
    }

    private static long FarFutureMs => new DateTimeOffset(2090, 1, 1, 0, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds();

    private RaftStorage OpenLog() => RaftStorage.Open(_folder.RaftLogPath, _folder.Node, new());

    private ulong LogId()
    {
        using var log = OpenLog();
        return log.LogId;
    }

    /// <summary>Writes a log with five entries, and a database that has applied some of them.</summary>
    private void WriteNode(bool knowsMembers, long appliedIndex)
    {
        using (var log = OpenLog())
        {
            var write = new LoggedWrite(
                new()
                {
                    Id = new(0, 1, 1),
                    Database = "main",
                    Statements = [new("SELECT 1", StatementParameters.None)],
                },
                new(0, 0)
            );
            log.Append(
                new(new(8), new NodeId(0)),
                [
                    new(new(1), new(1), EntryKind.NoOp, default),
                    new(new(2), new(1), EntryKind.Command, LogCommandCodec.Encode(new BootstrapCommand(_oldCluster, Sqlite: null))),
                    knowsMembers
                        ? new(new(3), new(1), EntryKind.Configuration, MembershipCodec.Encode(_old))
                        : new(new(3), new(1), EntryKind.NoOp, default),
                    new(new(4), new(3), EntryKind.Command, LogCommandCodec.Encode(new WriteBatch(FarFutureMs, 1, [write]))),
                    new(new(5), new(3), EntryKind.NoOp, default),
                ]
            );
        }

        using var databases = new DatabaseSet(_folder.DatabasesPath, new());
        databases.Open(0);
        databases.Bootstrap(appliedIndex, new(_oldCluster, Sqlite: null));
        databases.Checkpoint();
    }
}
