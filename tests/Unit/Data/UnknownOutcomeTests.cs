using DistDb.Data;
using ProviderCluster = DistDb.Data.Cluster;

namespace DistDb.Tests.Unit.Data;

/// <summary>The provider's error for a write of which one attempt got no result, and another was refused.</summary>
public sealed class UnknownOutcomeTests
{
    private static readonly ServerRequest _write = new(TimeSpan.FromSeconds(1)) { MayWrite = true };

    [Theory]
    [InlineData("timeout", 504)]
    [InlineData("no_quorum", 503)]
    public void The_refusal_of_one_attempt_does_not_speak_for_all(string code, int status)
    {
        var refusal = new NodeFailure(new("http://localhost:8080"), code, "The write was not executed.") { Status = status };

        var (unknown, notDone) = (
            ProviderCluster.Explain(_write, refusal, mayBeDone: true),
            ProviderCluster.Explain(_write, refusal, mayBeDone: false)
        );

        (unknown.Outcome, unknown.Code).Should().Be((DistDbOutcome.Unknown, code));
        unknown.Message.Should().Contain("outcome of the write is unknown").And.Contain(code).And.NotContain("not executed");
        (notDone.Outcome, notDone.Message).Should().Be((DistDbOutcome.NotDone, refusal.Message));
    }
}
