using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Replication;

/// <summary>The permissions for a file in each state and after each event.</summary>
public sealed class FileHealthTests
{
    private static readonly Dictionary<string, Func<FileHealth, FileHealth>> _events = new()
    {
        ["found equal"] = h => h.FoundEqual(new(9)),
        ["found different"] = h => h.FoundDifferent(),
        ["disputed"] = h => h.Disputed(true),
        ["diverged"] = h => h.Diverged(new(new(7), 1, "", DateTimeOffset.UnixEpoch, IsOfCommit: false, "main")),
        ["vote won"] = h => h.Reinstated().Disputed(false).DivergenceEnded(),
        ["vote lost"] = h => h.Superseded(new(7), "The disk is bad.", DateTimeOffset.UnixEpoch),
        ["contradicted"] = h => h.Contradicted(new(8), DateTimeOffset.UnixEpoch),
        ["condemned"] = h => h.Condemned("The disk is bad.", DateTimeOffset.UnixEpoch),
        ["set aside"] = h => h.SetAside("quarantine"),
        ["found outdated"] = h => h.FoundOutdated("The disk is bad.", DateTimeOffset.UnixEpoch),
        ["installed"] = h => h.Installed(),
    };

    /// <summary>The events that lead to each state.</summary>
    private static readonly Dictionary<string, string> _ways = new()
    {
        ["Good"] = "found equal",
        ["Disputed"] = "disputed",
        ["Outvoted"] = "found different",
        ["Divergent"] = "diverged",
        ["Contradicted"] = "contradicted",
        ["Superseded"] = "vote lost",
        ["Condemned"] = "condemned",
        ["Missing"] = "condemned, set aside",
        ["Outdated"] = "found outdated",
    };

    /// <summary>The table in docs/architecture.md: state, event, next state.</summary>
    public static TheoryData<string, string, string> Transitions
    {
        get
        {
            var table = File.ReadLines(Repository.PathOf("docs/architecture.md"))
                .SkipWhile(line => !line.StartsWith("| file |", StringComparison.Ordinal))
                .TakeWhile(line => line.StartsWith('|'))
                .Select(line => line.Split('|')[1..^1].Select(cell => cell.Trim().Trim('`')).ToArray())
                .ToList();
            var data = new TheoryData<string, string, string>();
            foreach (var row in table.Skip(2))
            {
                for (var column = 1; column <= _events.Count; column++)
                {
                    data.Add(row[0], table[0][column], row[column]);
                }
            }

            return data;
        }
    }

    [Theory]
    [MemberData(nameof(Transitions))]
    public void Each_event_leads_to_the_documented_state(string state, string happened, string expected)
    {
        var apply = () => _events[happened](After(_ways[state]));
        if (expected == "-")
        {
            apply.Should().Throw<InvariantViolationException>();
            return;
        }

        var next = apply();
        var name = next switch
        {
            { IsBeingReplaced: false, IsSuperseded: false, Divergence: not null } => "Divergent",
            { State: ContentState.Good, IsDisputed: true } => "Disputed",
            { State: ContentState.Good, DifferenceAt: not null } => "Contradicted",
            _ => next.State.ToString(),
        };
        name.Should().Be(expected);
        next.Reason.Should().Be(next.IsBeingReplaced || next.IsSuperseded ? "The disk is bad." : null);
    }

    [Fact]
    public void A_file_is_beyond_repair_after_three_bad_copies_in_a_row()
    {
        const string Repair = "condemned, set aside, installed";
        After($"{Repair}, {Repair}, condemned").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, {Repair}").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, {Repair}, condemned").IsBeyondRepair.Should().BeTrue();
        After($"{Repair}, {Repair}, found equal, {Repair}, condemned").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, condemned, set aside").Installed(isOfConfirmed: false).RepairCount.Should().Be(2);
        const string CatchUp = "found outdated, installed";
        After($"{CatchUp}, {CatchUp}, {CatchUp}, condemned").IsBeyondRepair.Should().BeFalse();
        const string LostVote = "diverged, vote lost, installed";
        After($"{LostVote}, {LostVote}, {LostVote}, condemned").IsBeyondRepair.Should().BeFalse();
    }

    [Fact]
    public void The_documented_state_table_is_complete()
    {
        _ways.Keys.Should().Contain(Enum.GetNames<ContentState>());
        Transitions.Should().HaveCount(_ways.Count * _events.Count);
    }

    [Theory]
    [InlineData(nameof(ContentState.Good), true, true, true)]
    [InlineData(nameof(ContentState.Outvoted), true, false, false)]
    [InlineData("Contradicted", true, false, true)]
    [InlineData(nameof(ContentState.Superseded), false, false, false)]
    [InlineData(nameof(ContentState.Condemned), false, false, false)]
    [InlineData(nameof(ContentState.Missing), false, false, false)]
    [InlineData(nameof(ContentState.Outdated), false, false, false)]
    public void The_state_determines_the_permissions(string state, bool canServe, bool isTrusted, bool isSound)
    {
        var health = After(_ways[state]);
        (health.CanServe, health.IsTrusted, health.IsSound).Should().Be((canServe, isTrusted, isSound));
        (health.Disputed(true).CanServe, health.Disputed(true).IsTrusted).Should().Be((canServe, false));

        var diverged = health.Diverged(new(new(7), 1, "", DateTimeOffset.UnixEpoch, IsOfCommit: false, "main"));
        (diverged.CanServe, diverged.IsTrusted, diverged.IsSound).Should().Be((false, false, false));
        diverged.DivergenceEnded().Should().Be(health);
    }

    [Fact]
    public void The_first_reason_for_a_replacement_is_kept()
    {
        var health = After("condemned").Condemned("Another.", DateTimeOffset.UtcNow);
        (health.Reason, health.Since).Should().Be(("The disk is bad.", DateTimeOffset.UnixEpoch));
    }

    private static FileHealth After(string events) =>
        events.Split(", ").Aggregate(new FileHealth(), (health, name) => _events[name](health));
}
