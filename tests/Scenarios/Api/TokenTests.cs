using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Transactions;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Scenarios.Api;

/// <summary>Tokens in a cluster: how nodes learn about them, and how they affect transactions.</summary>
public sealed class TokenTests
{
    [Scenario]
    public async Task A_restarted_node_learns_about_tokens_before_accepting_requests()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster.UntilAsync(() => cluster[2].Tokens.Current is { All.Count: 0 }, "node 2 knows that there are no tokens");
        await cluster.CrashAsync(2);
        await MakeFirstAsync(cluster);

        cluster.Network.CutOff(2);
        await cluster.StartAsync(2);
        cluster[2].Tokens.Current.Should().BeNull("there may be some by now");
        cluster[2].Readiness.IsReady.Should().BeFalse();
        cluster.Network.Heal();
        await cluster.UntilAsync(
            () =>
            {
                var tokens = cluster[2].Tokens.Current;
                tokens?.All.Should().ContainSingle("before it knows of it, it knows nothing");
                return tokens is not null;
            },
            "node 2 knows the token"
        );
    }

    [Scenario]
    public async Task The_leader_rejects_forwarded_writes_without_a_required_token()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await MakeFirstAsync(cluster);
        var write = new WriteCommand
        {
            Database = "main",
            Statements = [TestDatabase.Sql("INSERT INTO w(token) VALUES ('x')")],
            Client = "127.0.0.1",
        };
        var refused = await cluster[2].Writes.WriteAsync(write, ScenarioCluster.Options.RequestTimeout, null, CancellationToken.None);
        refused.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Unauthorized);
        (
            await cluster[2]
                .Writes.WriteAsync(
                    write with
                    {
                        Caller = StoredToken.CallerOf("127.0.0.1", cluster[0].Tokens.Current!.All[0]),
                    },
                    ScenarioCluster.Options.RequestTimeout,
                    null,
                    CancellationToken.None
                )
        )
            .Should()
            .BeOfType<WriteResult.Done>();
        (await cluster.TokensAsync(2)).Should().Equal("x");
    }

    [Scenario]
    public async Task The_leader_rejects_every_operation_of_a_revoked_token_whose_name_was_reused()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await MakeFirstAsync(cluster);
        var create = new CreateTokenOperation(
            "old",
            TokenRole.Admin,
            [],
            null,
            Enumerable.Repeat((byte)1, 32).ToArray(),
            MustBeFirst: false
        );
        var caller = StoredToken.CallerOf("127.0.0.1", StoredToken.Of(create, timeMs: 0));
        foreach (
            var step in (Operation[])
                [create, new RevokeTokenOperation("old"), create with { Hash = Enumerable.Repeat((byte)2, 32).ToArray() }]
        )
        {
            (await cluster[0].Tokens.ChangeAsync(step, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();
        }

        // These calls pass no check on their own node, as if it had missed the revocation.
        Failure?[] failures =
        [
            (await cluster[2].Tokens.ChangeAsync(create with { Name = "new" }, caller, default) as WriteResult.NotDone)?.Failure,
            (await cluster[2].Writes.SubmitAsync(new PromoteOperation(2), caller, default) as WriteResult.NotDone)?.Failure,
            (await cluster[2].Verifications.VerifyAsync(repairs: true, caller, default) as VerifyAnswer.NotDone)?.Failure,
            await cluster[2].Members.MoveAsync(new(1), "http://elsewhere", caller, default),
            await cluster[2].Members.RemoveAsync(new(1), caller, default),
        ];

        failures.Select(failure => failure?.Code).Should().AllBeEquivalentTo(FailureCode.Unauthorized);
    }

    [Scenario]
    public async Task A_waiting_write_is_not_executed_in_a_later_database_with_the_same_name()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await DoAsync(new CreateDatabaseOperation("shop", IfNotExists: false));
        var write = new WriteCommand
        {
            Database = "shop",
            Statements = [TestDatabase.Sql("CREATE TABLE t(a)")],
            AsOf = cluster[0].Authority.CreationOf("shop"),
        };
        await DoAsync(new DropDatabaseOperation("shop", IfExists: false));
        await DoAsync(new CreateDatabaseOperation("shop", IfNotExists: false));

        var result = await cluster[1].Writes.QueueAsync(write, ScenarioCluster.Options.RequestTimeout);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoSuchDatabase);

        async Task DoAsync(Operation operation) =>
            (await cluster[0].Writes.SubmitAsync(operation, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();
    }

    [ScenarioTheory]
    [InlineData(TransactionMode.Immediate, "revoked")]
    [InlineData(TransactionMode.ReadOnly, "revoked")]
    [InlineData(TransactionMode.Immediate, "expired")]
    [InlineData(TransactionMode.ReadOnly, "expired")]
    internal async Task Transactions_end_when_their_token_is_revoked_or_expires(TransactionMode mode, string reason)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Transactions = ScenarioCluster.Options.Transactions with
                {
                    Idle = TimeSpan.FromMinutes(10),
                    Timeout = TimeSpan.FromMinutes(10),
                },
            }
        );
        await MakeFirstAsync(cluster);
        await MakeAsync(cluster, "app", 1);
        await cluster.UntilAsync(() => cluster[1].Tokens.Current?.All.Count == 2, "node 1 knows the tokens");
        using var app = await BeginAsync(cluster[1], "app", mode);
        using var other = await BeginAsync(cluster[1], "admin", TransactionMode.ReadOnly);

        // Without the revocation, the query would run until the request's timeout.
        const string Endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
        var query =
            mode == TransactionMode.ReadOnly
                ? app.RunAsync(ScenarioCluster.Sql(Endless), TimeSpan.FromMinutes(10), CancellationToken.None)
                : null;

        if (reason == "expired")
        {
            cluster.ShiftClocks(_lifetime);
        }
        else
        {
            (await cluster[0].Tokens.ChangeAsync(new RevokeTokenOperation("app"), Caller.Node, CancellationToken.None))
                .Should()
                .BeOfType<WriteResult.Done>();
            await MakeAsync(cluster, "app", 3);
        }

        await cluster.UntilAsync(() => app.IsOver, "the transaction is over");
        app.Loss!.Code.Should().Be(FailureCode.Unauthorized);
        app.Loss.Detail.Should().Match($"*\"app\" * {reason}.*");
        if (query is not null)
        {
            (await query).Should().BeEquivalentTo(new { IsOver = true, Failure = app.Loss });
        }

        // The database is no longer locked.
        var write = new WriteCommand { Database = "main", Statements = [TestDatabase.Sql("INSERT INTO w(token) VALUES ('x')")] };
        (await cluster[0].Writes.WriteAsync(write, ScenarioCluster.Options.RequestTimeout, null, CancellationToken.None))
            .Should()
            .BeOfType<WriteResult.Done>();
        other.IsOver.Should().BeFalse();
    }

    [Scenario]
    public async Task Transactions_without_a_token_end_when_tokens_become_required()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = cluster[1].Transactions.Open(new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" }, out _)!;
        (await transaction.BeginAsync(ScenarioCluster.Options.RequestTimeout, CancellationToken.None)).Should().BeNull();
        await MakeFirstAsync(cluster);
        await cluster.UntilAsync(() => transaction.IsOver, "the transaction is over");
        transaction.Loss!.Detail.Should().Contain("requires a token");
    }

    private static readonly TimeSpan _lifetime = TimeSpan.FromHours(1);

    private static async Task<Transaction> BeginAsync(ClusterNode node, string token, TransactionMode mode, string database = "main")
    {
        var transaction = Open(node, token, mode, database);
        (await transaction.BeginAsync(ScenarioCluster.Options.RequestTimeout, CancellationToken.None)).Should().BeNull();
        return transaction;
    }

    private static Transaction Open(ClusterNode node, string token, TransactionMode mode, string database)
    {
        var options = new TransactionOptions
        {
            Mode = mode,
            Database = database,
            Client = "127.0.0.1",
            Token = node.Tokens.Current!.All.Single(t => t.Name == token),
        };
        var transaction = node.Transactions.Open(options, out var failure);
        failure.Should().BeNull();
        return transaction!;
    }

    private static async Task MakeAsync(ScenarioCluster cluster, string name, byte hash) =>
        (
            await cluster[0]
                .Tokens.ChangeAsync(
                    new CreateTokenOperation(
                        name,
                        TokenRole.Write,
                        [],
                        (long)_lifetime.TotalMilliseconds,
                        Enumerable.Repeat(hash, 32).ToArray(),
                        MustBeFirst: false
                    ),
                    Caller.Node,
                    CancellationToken.None
                )
        )
            .Should()
            .BeOfType<WriteResult.Done>();

    private static async Task MakeFirstAsync(ScenarioCluster cluster) =>
        (
            await cluster[0]
                .Tokens.ChangeAsync(
                    new CreateTokenOperation("admin", TokenRole.Admin, [], null, new byte[32], MustBeFirst: true),
                    Caller.Node,
                    CancellationToken.None
                )
        )
            .Should()
            .BeOfType<WriteResult.Done>();
}
