using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Requests.Reads;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>Creates a token, uses it, and revokes it, always with the same name. No node may accept it after the revocation.</summary>
internal sealed class TokenWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Abuse = "UPDATE canary SET n = -1000000";

    private int _nameNumber;
    private Caller? _revoked;

    /// <summary>Whether an offline write is one of this workload's, which must all become conflicts.</summary>
    public static bool IsAbuse(OfflineWrite write) => write.Command.Statements is [{ Sql: Abuse }];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [
            RepeatAsync(LiveAsync, 1, stop),
            RepeatAsync(AbuseOfflineAsync, 0.3, stop),
            RepeatAsync(
                () =>
                    _revoked is { } caller ? AbuseAsync(Random.Pick(caller, caller, new(caller.Client, Token: null))) : Task.CompletedTask,
                0.5,
                stop
            ),
        ];

    public override async Task CheckAsync()
    {
        var found = await Cluster.QueryUntilDoneAsync("main", "SELECT 1 FROM canary WHERE n < 0");
        Require(found.Rows.Rows.Count == 0, "A write with a revoked token was executed.");
    }

    /// <summary>After a step with an unknown outcome, the next token has another name, because the step could still affect it.</summary>
    private async Task LiveAsync()
    {
        // The last admin's token cannot be revoked, so one stays.
        var name = $"token{_nameNumber}";
        if (await TryCreateAsync(name, _nameNumber == 0 ? TokenRole.Admin : TokenRole.Write) is not { } caller || _nameNumber == 0)
        {
            _nameNumber += _nameNumber > 0 || Cluster.Running.Any(node => node.Tokens.Current is { All.Count: > 0 }) ? 1 : 0;
            return;
        }

        // The API accepts a token only when its node knows it.
        var process = await Cluster.DrawProcessAsync();
        var token = process.Node!.Tokens.Current?.FindById(caller.TokenId!);
        await (token is null ? Task.CompletedTask : UseAsync(process, caller));
        TransactionOptions options = new() { Client = caller.Client, Token = token };
        if (await (token is not null && process.IsRunning ? OutliveAsync(process, options, FileDamage.Touch, RevokeAsync) : RevokeAsync()))
        {
            Cluster.Count("revocation");
            _revoked = caller;
        }
        else
        {
            _nameNumber++;
        }

        async Task<bool> RevokeAsync()
        {
            var (revoker, result) = await ChangeAsync(new RevokeTokenOperation(name));
            if (result is not WriteResult.Done)
            {
                return false;
            }

            await Task.WhenAll(RequireNoReadAsync(revoker, caller, default), AbuseAsync(caller));
            return true;
        }
    }

    /// <summary>Writes with a token, and tries something that its role or its list of databases forbids.</summary>
    private async Task UseAsync(SimulatedProcess process, Caller caller)
    {
        var forbidden = Random.Pick(RandomCluster.Write("a", FileDamage.Touch), RandomCluster.Write("main", "CREATE TABLE forbidden(a)"));
        var results = await Task.WhenAll(
            Cluster.WriteAsync(process, forbidden with { Caller = caller }, FailureCode.Forbidden, FailureCode.NotMaster),
            Cluster.WriteAsync(process, RandomCluster.Write("main", FileDamage.Touch) with { Caller = caller })
        );
        Require(results[0] is not WriteResult.Done, $"{caller} has executed {forbidden.Statements[0].Sql} in {forbidden.Database}.");
    }

    private async Task<Caller?> TryCreateAsync(string name, TokenRole role)
    {
        var hash = new byte[32];
        Random.NextBytes(hash);
        var (process, result) = await ChangeAsync(
            new CreateTokenOperation(name, role, role == TokenRole.Admin ? [] : ["main"], LifetimeMs: null, hash, MustBeFirst: false)
        );
        return result is WriteResult.Done && process.Node!.Tokens.Current?.All.FirstOrDefault(token => token.Name == name) is { } created
            ? StoredToken.CallerOf("192.0.2.1", created)
            : null;
    }

    private async Task<(SimulatedProcess, WriteResult?)> ChangeAsync(Operation operation)
    {
        var process = await Cluster.DrawProcessAsync();
        var result = await process.RequestAsync(node => node.Tokens.ChangeAsync(operation, Caller.Node, default));

        // The first token is created again and again while the outcome is unknown.
        Cluster.Judge(
            process,
            operation.GetType().Name,
            (result as WriteResult.NotDone)?.Failure,
            _nameNumber == 0 ? [FailureCode.Conflict] : []
        );
        return (process, result);
    }

    private async Task AbuseAsync(Caller caller)
    {
        var read = RequireNoReadAsync(await Cluster.DrawProcessAsync(), caller, Cluster.DrawLinearizable());
        var write = Random.Pick(
            RandomCluster.Write("main", Abuse),
            RandomCluster.Write(new SaveQueryOperation(new("main", "abuse", FileDamage.Look)))
        );
        Require(
            await SendAsync(write with { Caller = caller }, FailureCode.Unauthorized) is not WriteResult.Done,
            $"A write with the revoked {caller} has succeeded."
        );
        await read;
    }

    /// <summary>A node that has missed the revocation keeps the write in its outbox. The cluster must refuse it later.</summary>
    private async Task AbuseOfflineAsync()
    {
        var process = await Cluster.DrawProcessAsync();
        var outbox = process.Node!.Offline.Outbox;
        foreach (var conflict in OfflineWritesOf(outbox, "main").Where(write => IsAbuse(write) && write.Conflict is not null))
        {
            outbox.Discard("main", conflict.Id, withOrphans: true);
        }

        if (_revoked is { } caller && process.Node.Tokens.Current?.FindById(caller.TokenId!) is not null)
        {
            var write = RandomCluster.Write("main", Abuse) with { Caller = caller };
            var result = await Cluster.WriteOfflineAsync(process, write, FailureCode.Unauthorized, FailureCode.Conflict);
            Require(result is not WriteResult.Done, $"An offline write with the revoked {caller} was committed.");
            Cluster.Count($"offline write with a revoked token: {(result is WriteResult.Tentative ? "kept" : "refused")}");
        }
    }

    private async Task RequireNoReadAsync(SimulatedProcess process, Caller caller, ReadConsistency consistency)
    {
        var read = await process.RequestAsync(node =>
            node.Reads.QueryAsync(
                "main",
                RandomCluster.Sql("SELECT 1"),
                consistency,
                new(Cluster.RequestTimeout) { Caller = caller },
                default
            )
        );
        Require(read is not QueryResult.Done, $"A read with {consistency} and the revoked {caller} has succeeded on node {process.Id}.");
    }
}
