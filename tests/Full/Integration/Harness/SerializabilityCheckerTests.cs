using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Checkers.Serializability;

namespace DistDb.Tests.Integration.Harness;

/// <summary>Histories with known anomalies. All transactions overlap in time, unless a test says otherwise.</summary>
[Trait("Suite", "large")]
public sealed class SerializabilityCheckerTests
{
    private const long X = 100;
    private const long Y = 200;

    [Fact]
    public void Serial_history_has_no_anomalies() =>
        Check(
                At(1, Done(Read(X), Append(X, 1), Read(X, 1), Append(X, 2))),
                At(2, Done(Read(X, 1, 2), Append(Y, 3), Append(X, 4), Read(X, 1, 2, 4))),
                At(3, Done(Read(X, 1, 2, 4), Read(Y, 3))),
                At(4, Done(Append(Y, 5)))
            )
            .Should()
            .BeEmpty();

    [Fact]
    public void Appends_in_opposite_orders_are_G0() =>
        Check(Done(Append(X, 1), Append(Y, 1)), Done(Append(X, 2), Append(Y, 2)), Done(Read(X, 1, 2), Read(Y, 2, 1)))
            .Should()
            .Equal(AnomalyKind.G0);

    [Fact]
    public void Transactions_that_see_each_other_are_G1c() =>
        Check(Done(Append(X, 1), Read(Y, 2)), Done(Append(Y, 2), Read(X, 1))).Should().Equal(AnomalyKind.G1c);

    [Fact]
    public void Lost_update_is_G_single() =>
        Check(Done(Read(X), Append(X, 1)), Done(Read(X), Append(X, 2)), Done(Read(X, 1, 2))).Should().Equal(AnomalyKind.GSingle);

    [Fact]
    public void Read_skew_is_G_single_even_in_a_snapshot() =>
        Check(Done(Append(X, 1), Append(Y, 2)), Snapshot(Read(X), Read(Y, 2))).Should().Equal(AnomalyKind.GSingle);

    [Fact]
    public void Write_skew_is_G2() => Check(Done(Read(X), Append(Y, 1)), Done(Read(Y), Append(X, 2))).Should().Equal(AnomalyKind.G2);

    [Fact]
    public void Snapshots_that_disagree_on_the_order_are_G2() =>
        Check(Done(Append(X, 1)), Done(Append(Y, 2)), Snapshot(Read(X, 1), Read(Y)), Snapshot(Read(X), Read(Y, 2)))
            .Should()
            .Equal(AnomalyKind.G2);

    [Fact]
    public void Element_of_a_failed_transaction_is_an_aborted_read() =>
        Check(Failed(Append(X, 1)), Done(Append(X, 2)), Done(Read(X, 1, 2))).Should().Equal(AnomalyKind.AbortedRead);

    [Fact]
    public void Half_of_a_transaction_is_an_intermediate_read() =>
        Check(Done(Append(X, 1), Append(X, 2)), Done(Append(X, 3), Read(X, 1, 3))).Should().Equal(AnomalyKind.IntermediateRead);

    [Fact]
    public void Reads_that_are_not_prefixes_are_incompatible() =>
        Check(Done(Append(X, 1)), Done(Append(X, 2)), Done(Read(X, 1, 2)), Done(Read(X, 2))).Should().Equal(AnomalyKind.IncompatibleOrder);

    [Fact]
    public void List_that_skips_an_append_of_a_transaction_is_incompatible() =>
        Check(Done(Append(X, 1), Append(X, 2)), Done(Read(X, 2))).Should().Equal(AnomalyKind.IncompatibleOrder);

    [Fact]
    public void Transaction_must_see_exactly_its_earlier_appends()
    {
        Check(Done(Append(X, 1), Read(X))).Should().Equal(AnomalyKind.Internal);
        Check(Done(Read(X, 1), Append(X, 1))).Should().Equal(AnomalyKind.Internal);
    }

    [Fact]
    public void Each_element_must_have_been_appended_once()
    {
        Check(Done(Append(Y, 1)), Done(Read(X, 1))).Should().Equal(AnomalyKind.GarbageRead);
        Check(Done(Append(X, 1)), Done(Read(X, 1, 1))).Should().Equal(AnomalyKind.Duplicate);
    }

    [Fact]
    public void Stale_read_violates_real_time_unless_it_overlaps_or_is_a_snapshot()
    {
        var append = At(1, Done(Append(X, 1)));
        Check(append, At(2, Done(Append(Y, 2))), At(3, Done(Read(X)))).Should().Equal(AnomalyKind.RealTime);
        Check(append, At(2, Snapshot(Read(Y))), At(3, Done(Read(X)))).Should().Equal(AnomalyKind.RealTime);
        Check(append, At(1, Done(Read(X)))).Should().BeEmpty();
        Check(append, At(2, Snapshot(Read(X)))).Should().BeEmpty();
    }

    [Fact]
    public void Appends_must_follow_real_time() =>
        Check(At(1, Done(Append(X, 1))), At(2, Done(Append(X, 2))), Done(Read(X, 2, 1))).Should().Equal(AnomalyKind.RealTime);

    [Fact]
    public void Unknown_transaction_may_commit_late_or_never()
    {
        var unknown = At(1, Unknown(Append(X, 1)));
        Check(unknown, At(2, Done(Read(X)))).Should().BeEmpty();
        Check(unknown, At(2, Done(Read(X))), At(3, Done(Read(X, 1)))).Should().BeEmpty();
    }

    [Fact]
    public void Unknown_transaction_cannot_commit_in_part_or_before_it_began()
    {
        Check(Unknown(Append(X, 1), Append(Y, 2)), Done(Read(X, 1), Read(Y))).Should().Equal(AnomalyKind.GSingle);
        Check(At(1, Done(Read(X, 1))), At(2, Unknown(Append(X, 1)))).Should().Equal(AnomalyKind.RealTime);
    }

    [Fact]
    public void Reads_of_an_unknown_transaction_count_only_if_it_was_seen()
    {
        Operation<ListTransaction>[] skew = [Done(Read(X), Append(Y, 1)), Unknown(Read(Y), Append(X, 2))];
        Check(skew).Should().BeEmpty();
        Check([.. skew, Done(Read(X, 2))]).Should().Equal(AnomalyKind.G2);
    }

    [Fact]
    public void Reads_of_a_failed_transaction_do_not_count() => Check(Failed(Append(X, 1)), Failed(Read(X, 1))).Should().BeEmpty();

    [Fact]
    public void Report_shows_the_transactions_of_a_cycle() =>
        SerializabilityChecker
            .Check([Done(Read(X), Append(Y, 1)), Done(Read(Y), Append(X, 2))])
            .Single()
            .Text.Should()
            .ContainAll("{read 100: [], append 1 to 200} by client (ReadWrite)", "{read 200: [], append 2 to 100} by client (ReadWrite)");

    private static IEnumerable<AnomalyKind> Check(params Operation<ListTransaction>[] history) =>
        SerializabilityChecker.Check(history).Select(anomaly => anomaly.Kind);

    private static ListStep.Append Append(long key, long element) => new(key, element);

    private static ListStep.Read Read(long key, params long[] elements) => new(key, elements);

    private static Operation<ListTransaction> Done(params ListStep[] steps) => new("client", new(steps), Outcome.Done, 0, long.MaxValue);

    private static Operation<ListTransaction> Failed(params ListStep[] steps) => Done(steps) with { Outcome = Outcome.NotDone };

    private static Operation<ListTransaction> Unknown(params ListStep[] steps) => Done(steps) with { Outcome = Outcome.Unknown };

    private static Operation<ListTransaction> Snapshot(params ListStep[] steps) => Done() with { Call = new(steps) { IsStrict = false } };

    /// <summary>Moves a transaction to a period that overlaps with no other period.</summary>
    private static Operation<ListTransaction> At(int period, Operation<ListTransaction> transaction) =>
        transaction with
        {
            Invoked = 2 * period,
            Returned = (2 * period) + 1,
        };
}
