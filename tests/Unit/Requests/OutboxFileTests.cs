using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Requests.Offline;

namespace DistDb.Tests.Unit.Requests;

/// <summary>An outbox in its file, without a cluster.</summary>
public sealed class OutboxFileTests : IDisposable
{
    private static readonly Failure _violation = new(
        FailureCode.Constraint,
        "UNIQUE constraint failed",
        SqliteCode: 2067,
        StatementIndex: 1
    );

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-outbox-");

    private string FilePath => Path.Combine(_folder.FullName, "outbox.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void What_was_seen_of_a_database_ends_with_it()
    {
        using var outbox = Open();
        outbox.End("a", outbox.Begin("a").Context, isApplied: true);
        outbox.End("b", outbox.Begin("b").Context, isApplied: true);

        outbox.ForgetDropped(new HashSet<string> { "b" });

        outbox.Begin("a").Context.Seen.Should().Be(0);
        outbox.Begin("b").Context.Seen.Should().BePositive();
    }

    [Fact]
    public void A_blocked_write_that_may_be_executed_can_be_discarded_only_after_a_new_epoch()
    {
        using var outbox = Open();
        var late = Begin(outbox, "late");
        Reject(outbox, Begin(outbox, "conflict"));
        outbox.TryAdd(late, isOutcomeUnknown: true).Should().BeTrue();

        outbox.Discard("main", "late")!.Code.Should().Be(FailureCode.Conflict);
        var epochStart = outbox.BeginRound("main")!;
        outbox.Discard("main", "late")!.Code.Should().Be(FailureCode.Conflict);
        outbox.Reconcile(epochStart, ReceiptsOf(epochStart), DateTimeOffset.UnixEpoch).Should().BeEmpty("it is blocked");
        outbox.EndRound("main", [], rejected: null, obstacle: null);

        outbox.FindDue().Should().BeEmpty();
        outbox.Discard("main", "late").Should().BeNull();
    }

    [Fact]
    public void Conflicts_and_the_id_survive_a_restart_and_numbers_are_not_reused()
    {
        OfflineWrite first;
        using (var before = Open())
        {
            Reject(before, first = Begin(before, "conflict"));
        }

        using var outbox = Open();

        outbox.Find("main", "conflict")!.Conflict.Should().Be(new OfflineConflict(_violation, DateTimeOffset.UnixEpoch));
        outbox.Totals.Should().Be(new OutboxTotals(WaitingCount: 0, ConflictCount: 1, first.Bytes));
        var (next, isFirst) = outbox.Begin("main");
        (next.Outbox, next.Number > first.Number, isFirst).Should().Be((first.Command.Offline!.Outbox, true, false));
        outbox.Begin("other").IsFirst.Should().BeTrue();
    }

    [Fact]
    public void A_file_that_is_deleted_again_while_it_is_restored_keeps_its_writes()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows cannot delete an open file.");
        var failureCount = 0;
        void CreateFolder() => (failureCount-- > 0 ? (Action)(() => _folder.Delete(recursive: true)) : _folder.Create)();
        using (var before = new Outbox(new OutboxFile(FilePath, CreateFolder), new()))
        {
            before.TryAdd(Begin(before, "kept"), isOutcomeUnknown: false).Should().BeTrue();
            File.Delete(FilePath);
            failureCount = 1;

            before.RestoreFile();
        }

        using var outbox = Open();
        outbox.Find("main", "kept").Should().NotBeNull();
    }

    [Fact]
    public void A_symbolic_link_is_not_taken_for_a_deleted_file()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Symbolic links need a privilege on Windows.");
        File.CreateSymbolicLink(FilePath, Path.Combine(_folder.CreateSubdirectory("elsewhere").FullName, "target.db"));
        using var outbox = Open();

        outbox.TryAdd(Begin(outbox, "kept"), isOutcomeUnknown: false).Should().BeTrue();

        outbox.IsFileDeleted.Should().BeFalse();
    }

    [Fact]
    public void A_damaged_file_is_reported_and_kept()
    {
        File.WriteAllText(FilePath, new string('x', 8192));

        FluentActions.Invoking(Open).Should().Throw<StorageFailedException>().WithMessage("*move it aside*");
        new FileInfo(FilePath).Length.Should().Be(8192);
    }

    private static OfflineWrite Begin(Outbox outbox, string id) =>
        new(id, new() { Offline = outbox.Begin("main").Context with { TimeMs = 1 } }, []);

    private static void Reject(Outbox outbox, OfflineWrite write)
    {
        outbox.TryAdd(write, isOutcomeUnknown: false).Should().BeTrue();
        var epochStart = outbox.BeginRound("main")!;
        var sent = outbox.Reconcile(epochStart, ReceiptsOf(epochStart), DateTimeOffset.UnixEpoch).Single();
        outbox.EndRound("main", [], sent with { Conflict = new(_violation, DateTimeOffset.UnixEpoch) }, obstacle: null);
    }

    private static OutboxReceipts ReceiptsOf(WriteCommand epochStart) => new(epochStart.Offline!.Epoch, epochStart.Offline.Settled, []);

    private Outbox Open() => new(new OutboxFile(FilePath, _folder.Create), new());
}
