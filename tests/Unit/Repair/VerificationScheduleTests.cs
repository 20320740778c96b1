using DistDb.Node.Cluster;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Repair;

/// <summary>When verifications run, and what they cover.</summary>
public sealed class VerificationScheduleTests
{
    private const long HourMs = 3_600_000;

    private static readonly NodeId _self = new(1);
    private static readonly DateTimeOffset _start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly VerificationSchedule _schedule = new(_self, new(), startMs: 0, _start);

    [Fact]
    public void A_started_node_asks_until_it_is_confirmed()
    {
        _schedule.TakeRequest(0, new(5)).Should().Be(new VerificationRequest(new(5)));
        _schedule.TakeRequest(100, new(6)).Should().BeNull();
        _schedule.TakeRequest(1000, new(7)).Should().Be(new VerificationRequest(new(5)));

        _schedule.OnVerified(Result(first: 4, ComparisonVerdict.Healthy), isOfContent: false, _ => true, 1100);
        _schedule.IsConfirmed("main").Should().BeFalse("that verification began before the start");

        _schedule.OnVerified(Result(first: 8, ComparisonVerdict.Healthy), isOfContent: true, _ => true, 1200);
        _schedule.IsConfirmed("main").Should().BeTrue();
        _schedule.TakeRequest(HourMs, new(9)).Should().BeNull();
    }

    [Fact]
    public void A_node_that_cannot_check_asks_less_and_less_often()
    {
        List<long> askedAt = [];
        for (long nowMs = 0; nowMs < 60_000; nowMs += 1000)
        {
            if (_schedule.TakeRequest(nowMs, new(nowMs)) is not null)
            {
                askedAt.Add(nowMs);
                _schedule.OnVerified(Result(first: nowMs + 1, ComparisonVerdict.Silent), isOfContent: true, _ => true, nowMs);
            }
        }

        askedAt.Should().Equal(0, 5000, 15_000, 35_000);
    }

    [Fact]
    public void Without_a_majority_it_does_not_ask_again()
    {
        _schedule.TakeRequest(0, new(5));
        _schedule.OnVerified(Result(first: 6, ComparisonVerdict.Undecided), isOfContent: true, _ => true, 0);
        _schedule.TakeRequest(60_000, new(6)).Should().BeNull();
    }

    [Fact]
    public void Regular_verifications_begin_where_the_last_one_ended()
    {
        _schedule.TakeRegular(HourMs - 1).Should().BeFalse();
        _schedule.TakeRegular(HourMs).Should().BeTrue();
        _schedule.TakeRegular(HourMs + 1).Should().BeFalse();

        var result = Result(first: 20, ComparisonVerdict.Healthy) with { Scope = VerificationScope.Changed };
        _schedule.OnVerified(result, isOfContent: true, _ => true, HourMs);
        (_schedule.ComparedUpTo, _schedule.IsConfirmed("main")).Should().Be((19L, false));
    }

    [Fact]
    public void Only_the_databases_that_differed_are_compared_again_until_all_are_equal()
    {
        var undecided = Result(first: 20, ComparisonVerdict.Undecided) with { Outcome = VerificationOutcome.NoMajority };
        undecided = undecided with { Nodes = [.. undecided.Nodes, new(new(2), ComparisonVerdict.Undecided, null, null)] };

        _schedule.OnCompared("a", undecided, isOfContent: true);
        _schedule.OnVerified(undecided, isOfContent: true, _ => true, 0);
        _schedule.ComparedUpTo.Should().Be(19);
        _schedule.Differing.Should().Equal("a");

        _schedule.OnVerified(Result(first: 30, ComparisonVerdict.Healthy) with { ChecksIndexes = false }, isOfContent: true, _ => true, 0);
        _schedule.Differing.Should().Equal(["a"], "a quick check does not see every difference");

        _schedule.OnVerified(Result(first: 40, ComparisonVerdict.Healthy) with { ChecksIndexes = true }, isOfContent: true, _ => true, 0);
        _schedule.Differing.Should().BeEmpty();
    }

    [Fact]
    public void A_repaired_database_is_examined_before_anything_confirms_it()
    {
        _schedule.OnCompared("a", Result(first: 5, ComparisonVerdict.Damaged), isOfContent: true);
        _schedule.Demand(0);
        _schedule.OnCompared("a", Result(first: 6, ComparisonVerdict.Healthy), isOfContent: true);
        _schedule.OnVerified(Result(first: 6, ComparisonVerdict.Healthy), isOfContent: true, _ => true, 0).Should().BeFalse();
        (_schedule.IsConfirmed("a"), _schedule.TakeRequest(30_000, new(7))).Should().Be((false, null));

        _schedule.TakeSuspect(0).Should().Be("a");
        _schedule.OnCompared("a", Result(first: 8, ComparisonVerdict.Healthy) with { ChecksIndexes = true }, isOfContent: true);
        _schedule.Examined("a", 0);

        (_schedule.IsConfirmed("a"), _schedule.IsConfirmed("main")).Should().Be((true, false));
        _schedule.TakeRequest(HourMs, new(9)).Should().NotBeNull();
    }

    /// <summary>A tenant could otherwise spoil the files of two nodes in turn, and each would order the other's copy at once.</summary>
    [Fact]
    public void The_pause_between_copies_ends_only_if_no_node_differs()
    {
        var healthy = Result(first: 8, ComparisonVerdict.Healthy) with { ChecksIndexes = true };
        _schedule.Replaced("a", 0);
        _schedule.OnCompared("a", healthy with { Outcome = VerificationOutcome.Differs }, isOfContent: true);

        _schedule.Replaced("a", 100);
        _schedule.TakeSuspect(1099).Should().BeNull();

        _schedule.OnCompared("a", healthy, isOfContent: true);
        _schedule.Replaced("a", 3100);
        _schedule.TakeSuspect(3100).Should().Be("a");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Replicas_that_are_equal_between_two_writes_do_not_end_the_pause_between_copies(bool isComparedAlone)
    {
        var healthy = Result(first: 8, ComparisonVerdict.Healthy) with { ChecksIndexes = true };
        _schedule.Replaced("a", 0);
        if (isComparedAlone)
        {
            _schedule.OnCompared("a", healthy, isOfContent: true);
        }
        else
        {
            _schedule.OnVerified(healthy, isOfContent: true, exists: _ => true, nowMs: 100);
        }

        _schedule.Replaced("a", 300);

        _schedule.TakeSuspect(1299).Should().BeNull();
        _schedule.TakeSuspect(1300).Should().Be("a");
    }

    [Fact]
    public void Copies_that_are_never_confirmed_delay_a_verification_only_for_a_minute()
    {
        _schedule.Replaced("a", 0);

        _schedule.TakeRequest(59_000, new(7)).Should().BeNull();
        _schedule.TakeRequest(60_000, new(7)).Should().NotBeNull();
    }

    [Fact]
    public void A_known_difference_is_examined_at_once_and_then_less_and_less_often()
    {
        _schedule.TakeUndecided(["a"], 0).Should().Be("a");
        _schedule.TakeUndecided(["a"], 50).Should().BeNull("only one examination runs at a time");
        _schedule.Examined("a", 100);
        _schedule.TakeUndecided(["a"], 1199).Should().BeNull();
        _schedule.TakeUndecided(["a"], 1200).Should().Be("a");
        _schedule.Examined("a", 1200);

        _schedule.TakeUndecided(["a", "b"], 3199).Should().Be("b");
    }

    [Theory]
    [InlineData(false, 600_000)]
    [InlineData(true, 3000)]
    public void A_second_repair_postpones_the_verification_of_all_unless_one_shows_its_findings(bool hasFindings, long dueMs)
    {
        var equal = Result(first: 20, ComparisonVerdict.Healthy) with { ChecksIndexes = true };
        _schedule.Replaced("a", 0);
        _schedule.OnVerified(equal, isOfContent: true, _ => true, 1000);
        _schedule.Replaced("a", 2000);
        _schedule.OnCompared("a", equal, isOfContent: true);
        _schedule.TakeRequest(2500, new(30)).Should().BeNull();
        if (hasFindings)
        {
            _schedule.OnVerified(equal with { Outcome = VerificationOutcome.Differs }, isOfContent: false, _ => true, 3000);
        }

        _schedule.TakeRequest(dueMs - 1, new(30)).Should().BeNull();
        _schedule.TakeRequest(dueMs, new(30)).Should().NotBeNull();
    }

    [Fact]
    public void The_pauses_keep_growing_across_repairs_until_one_passes_without_a_difference()
    {
        _schedule.TakeUndecided(["a"], 0).Should().Be("a");
        _schedule.Examined("a", 0);
        _schedule.TakeUndecided([], 10).Should().BeNull();
        _schedule.TakeUndecided(["a"], 999).Should().BeNull();
        _schedule.TakeUndecided(["a"], 1000).Should().Be("a");
        _schedule.Examined("a", 1000);
        _schedule.TakeUndecided(["a"], 2999).Should().BeNull();

        _schedule.TakeUndecided([], 7000).Should().BeNull();

        _schedule.TakeUndecided(["a"], 7000).Should().Be("a");
        _schedule.Examined("a", 7000);
        _schedule.TakeUndecided(["a"], 8000).Should().Be("a");
    }

    [Fact]
    public void Suspects_are_examined_one_at_a_time_and_with_pauses()
    {
        _schedule.Suspect("a");
        _schedule.Suspect("b");
        var first = _schedule.TakeSuspect(0);
        _schedule.TakeSuspect(50).Should().BeNull();

        _schedule.Examined(first!, 100);

        _schedule.TakeSuspect(2099).Should().BeNull();
        _schedule.TakeSuspect(2100).Should().NotBeNull().And.NotBe(first);
    }

    [Fact]
    public void Each_database_is_scrubbed_once_in_a_period_and_the_work_is_spread_out()
    {
        string[] names = [.. Enumerable.Range(0, 2000).Select(i => $"tenant{i}")];
        List<string> scrubbed = [];
        for (var hour = 1; hour <= 7 * 24; hour++)
        {
            var now = _start.AddHours(hour);
            string[] due = [.. names.Where(_schedule.FindScrubbed(now))];
            due.Length.Should().BeLessThan(40);
            scrubbed.AddRange(due);
            var result = Result(hour, ComparisonVerdict.Healthy) with { Scope = VerificationScope.Changed, At = now };
            _schedule.OnVerified(result, isOfContent: true, _ => true, hour * HourMs);
        }

        scrubbed.Order().Should().Equal(names.Order());
    }

    [Fact]
    public void Without_verifications_nothing_is_due()
    {
        var schedule = new VerificationSchedule(_self, new MaintenanceOptions { VerifyInterval = TimeSpan.Zero }, 0, _start);
        (schedule.WasIntact("main"), schedule.TakeRegular(1000 * HourMs), schedule.TakeRequest(0, new(1))).Should().Be((true, false, null));
    }

    [Fact]
    public void Comparisons_are_limited_in_databases_and_bytes_and_have_one_kind_of_check()
    {
        string[] names = ["a", "big", "c", "indexed", .. Enumerable.Range(0, 40).Select(i => $"t{i}")];
        var plan = new VerificationPlan(VerificationScope.All, 0, names, name => name == "indexed", Repairs: true);

        var comparisons = plan.Split(name => name == "big" ? VerificationPlan.BytesMax : 4096).ToList();

        comparisons
            .Select(c => (c.Databases[0], c.Databases.Count, c.ChecksIndexes))
            .Should()
            .Equal(("a", 1, false), ("big", 1, false), ("c", 32, false), ("t31", 9, false), ("indexed", 1, true));
        (plan with { Databases = [] }).Split(_ => 0).Should().ContainSingle().Which.Databases.Should().BeEmpty();
    }

    private static VerificationResult Result(long first, ComparisonVerdict health) =>
        new(new(first), _start, TimeSpan.Zero, Repairs: true, VerificationOutcome.Equal, [new(_self, health, null, null)], [])
        {
            Scope = VerificationScope.All,
            FirstIndex = new(first),
            ListedAt = first - 1,
        };
}
