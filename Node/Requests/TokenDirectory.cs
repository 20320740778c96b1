using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests;

/// <summary>Provides the access tokens of clients, including the initial token from the node's settings. Thread safe.</summary>
internal sealed partial class TokenDirectory(
    TimeProvider time,
    ClusterSettings cluster,
    AppliedState applied,
    StartupCatchUp catchUp,
    WriteService writer,
    RaftLoop raft,
    HealthMonitor health,
    NodeAvailability availability,
    ILogger logger
)
{
    private const string InitialTokenName = "initial";

    private Task? _initialToken;

    /// <summary>
    /// All tokens as of the last committed entry; while the data is being replaced, the previous tokens. Null if unknown: the node has no
    /// usable data, or found no tokens and must first catch up with the other nodes, which may have some.
    /// </summary>
    public TokenSet? Current =>
        applied.Rules.Tokens is { } tokens && (tokens.All.Count > 0 || (availability.IsMember && catchUp.HasTokens)) ? tokens : null;

    /// <summary>The entry up to which this node enforces all changes of the tokens.</summary>
    public long Index => applied.Rules.Index;

    /// <summary>Whether the data that this node started with has no tokens.</summary>
    public bool FoundNone => applied.Rules.Tokens is { All.Count: 0 };

    /// <inheritdoc cref="NodeAvailability.WaitRefusal"/>
    public Failure? WaitRefusal => availability.WaitRefusal;

    /// <summary>The time that decides whether a token has expired.</summary>
    public DateTimeOffset Now => time.GetUtcNow();

    /// <summary>Whether this node has an initial token to create, because the cluster has no tokens yet.</summary>
    public bool AwaitsFirst => cluster.InitialTokenHash is not null && Current is not { All.Count: > 0 };

    /// <summary>
    /// Creates or revokes a token. When this completes, the change is effective on this node; on others, as soon as they learn that it
    /// is committed.
    /// </summary>
    /// <param name="operation">A <see cref="CreateTokenOperation"/> or a <see cref="RevokeTokenOperation"/>.</param>
    /// <param name="cancellationToken">Cancels the wait, not the operation.</param>
    public async Task<WriteResult> ChangeAsync(Operation operation, Caller caller, CancellationToken cancellationToken) =>
        availability.Refusal(DatabaseName.Cluster) is { } refusal
            ? new WriteResult.NotDone(refusal)
            : await writer.SubmitAsync(operation, caller, cancellationToken);

    /// <summary>Creates tokens of a backup again, with their secrets and expiries, for a database that has just been restored.</summary>
    /// <param name="tokens">The tokens. Those that have expired, or that the database still has, are skipped.</param>
    /// <param name="database">The only database that they will be valid for.</param>
    /// <param name="isRestored">Returns whether the name still refers to the restored database.</param>
    /// <param name="warnings">Receives the tokens that cannot be created.</param>
    /// <returns>The names of the tokens that were created.</returns>
    public async Task<List<string>> RestoreAsync(
        IEnumerable<StoredToken> tokens,
        string database,
        Caller caller,
        Func<bool> isRestored,
        List<string> warnings
    )
    {
        List<string> restored = [];
        foreach (var token in tokens)
        {
            var now = Now;
            if (token.HasExpired(now) || Current?.FindById(token.Id)?.MayUse(database) == true)
            {
                continue;
            }

            var operation = (token with { Databases = [database], CreatedMs = now.ToUnixTimeMilliseconds() }).ToArriving().Creation;
            var failure = isRestored()
                ? (await ChangeAsync(operation, caller, CancellationToken.None) as WriteResult.NotDone)?.Failure.Detail
                : "Its database was dropped meanwhile.";
            if (failure is null)
            {
                restored.Add(token.Name);
            }
            else
            {
                warnings.Add($"The database is restored, but its token \"{token.Name}\" may not be valid for it. {failure}");
            }
        }

        return restored;
    }

    /// <summary>Proposes the initial token until there is one. If several nodes do, the first in the log wins. Called regularly.</summary>
    public void Sweep()
    {
        if (
            cluster.InitialTokenHash is not { } hash
            || Current is not { All.Count: 0 }
            || raft.Leadership.Leader is null
            || !health.CanServe(DatabaseName.Cluster)
            || _initialToken is { IsCompleted: false }
        )
        {
            return;
        }

        _initialToken = MakeInitialTokenAsync(hash).LogFailureAsync(logger, "Adding the initial token");
    }

    private async Task MakeInitialTokenAsync(ReadOnlyMemory<byte> hash)
    {
        var operation = new CreateTokenOperation(InitialTokenName, TokenRole.Admin, [], LifetimeMs: null, hash, MustBeFirst: true);
        switch (await writer.SubmitAsync(operation, Caller.Node, CancellationToken.None))
        {
            case WriteResult.Done:
                LogInitialToken(InitialTokenName);
                break;
            case WriteResult.NotDone { Failure: { Code: not FailureCode.Conflict } failure }:
                LogInitialTokenWaits(failure.Detail);
                break;
            default:
                // Another node was faster, and this node is about to apply its entry.
                break;
        }
    }

    [LoggerMessage(
        EventId = 440,
        Level = LogLevel.Information,
        Message = "The cluster had no tokens; the token in this node's settings was added as \"{Name}\"."
    )]
    private partial void LogInitialToken(string name);

    [LoggerMessage(
        EventId = 441,
        Level = LogLevel.Warning,
        Message = "The cluster has no tokens yet, and the token in this node's settings could not be added: {Reason} Retrying."
    )]
    private partial void LogInitialTokenWaits(string reason);
}
