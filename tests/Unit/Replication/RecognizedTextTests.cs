using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Replication.Integrity;

namespace DistDb.Tests.Unit.Replication;

/// <summary>Nodes recognize two messages of their peers by the text. Rewording one would break a cluster during an upgrade.</summary>
public sealed class RecognizedTextTests
{
    [Fact]
    public void A_difference_is_recognized_as_version_0_5_reports_it()
    {
        const string Text =
            "A statement of the transaction had another result on the leader than on the client's node, so one of their files may be "
            + "damaged. The transaction was rolled back; run it again from the beginning.";

        TransactionJournal.IsDifference(new(FailureCode.TransactionLost, Text)).Should().BeTrue();
    }

    [Fact]
    public void A_missing_file_is_reported_as_in_version_0_5() =>
        LocalComparisons.WaitsForCopyOf("shop").Should().Be("it waits for a copy of \"shop\"");
}
