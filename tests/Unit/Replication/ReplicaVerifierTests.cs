using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;

namespace DistDb.Tests.Unit.Replication;

/// <summary>Unexpected exceptions during a verification.</summary>
public sealed class ReplicaVerifierTests
{
    [Fact]
    public async Task Unexpected_exceptions_end_only_the_verification()
    {
        var problems = new List<string>();
        using var verifier = new ReplicaVerifier(
            new(0),
            new DatabaseSet("/nowhere", new()),
            () => Membership.OfVoters([new(0), new(1)]),
            _ => throw new NotImplementedException("a defect"),
            (_, _) => { }
        )
        {
            Problem = problem =>
            {
                lock (problems)
                {
                    problems.Add(problem);
                }
            },
        };

        verifier.Begin(new(7), new VerifyOperation(Repairs: true));

        await FluentActions
            .Awaiting(() => verifier.WaitForAsync(new(7), new CancellationTokenSource(TimeSpan.FromSeconds(60)).Token))
            .Should()
            .ThrowAsync<OperationCanceledException>();
        verifier.ReleaseSnapshots();
        verifier.IsBusy.Should().BeFalse();
        problems.Should().Contain(p => p.Contains("at entry 7") && p.Contains(nameof(NotImplementedException)));
    }
}
