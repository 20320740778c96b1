using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Database;

namespace DistDb.Node.Cluster;

/// <summary>
/// Decides whether a caller that was admitted earlier is still authorized, based on the identity of its token and its database
/// (docs/design/security.md). Every statement and operation is checked here: writes on the leader, and reads on the node that runs them.
/// The checks take into account all committed entries that this node has received, so they never wait for a lane. Thread safe.
/// </summary>
internal sealed class Authority(AppliedState applied, DatabaseSet databases, TimeProvider time)
{
    private static readonly Failure _tokenRequired = new(FailureCode.Unauthorized, "This cluster now requires a token. Nothing was done.");

    private readonly ConcurrentDictionary<IWatched, byte> _watched = [];

    /// <summary>Work on this node that must be stopped when its caller's token expires or is revoked.</summary>
    public interface IWatched
    {
        Caller Caller { get; }

        /// <summary>Ends the work without waiting. It may be called repeatedly, and just after the work has ended by itself.</summary>
        void End(Failure reason);
    }

    /// <summary>
    /// The creation index of the database that currently has this name. Null if this node has no such database, or if it is being dropped.
    /// </summary>
    public long? CreationOf(string database) => applied.Rules.Dropping.Contains(database) ? null : databases.CreationOf(database);

    /// <summary>The id of the database that currently has this name; null as for <see cref="CreationOf"/>.</summary>
    public DatabaseId? IdOf(string database) => CreationOf(database) is { } creation ? new(database, creation) : null;

    /// <summary>The lasting identity of the database that currently has this name; null as for <see cref="CreationOf"/>.</summary>
    public DatabaseOrigin? OriginOf(string database) => IdOf(database) is { } id ? applied.Rules.Lineage.OriginOf(id) : null;

    /// <summary>
    /// Why a write or an operation is no longer accepted, or null. An operation is checked against database moves later, when it runs.
    /// </summary>
    public Failure? Check(WriteCommand write) =>
        write.Operation switch
        {
            null => CheckWriter(write.Caller, write.Database, write.AsOf),

            // This operation cannot change a database that was created while it waited. An earlier attempt with the same id may even have
            // created that database.
            LoadDatabaseOperation { Template: not null } => CheckToken(write.Caller, write.Target),
            _ => CheckToken(write.Caller, write.Target) ?? CheckCreation(write.Target, write.AsOf),
        };

    /// <summary>Like <see cref="Check(Caller, string?, long?)"/>, for a caller that writes or may write.</summary>
    public Failure? CheckWriter(Caller caller, string database, long? asOf) =>
        CheckToken(caller, database)
        ?? CheckMove(database, passesFreeze: caller.Client is null)
        ?? CheckCreation(database, asOf)
        ?? CheckAlarm(database);

    /// <summary>Whether a caller may see the stored results of an entry; older ones are only for admins.</summary>
    public bool MaySee(Caller caller, long index) =>
        caller.TokenId is not { } id || applied.Rules.Tokens?.FindById(id)?.MaySee(index, timeMs: long.MaxValue) == true;

    /// <summary>Why a database refuses writes and strong reads (docs/design/integrity.md), or null.</summary>
    public Failure? CheckAlarm(string database) => applied.Rules.Alarms.ContainsKey(database) ? Alarm.RefusalOf(database) : null;

    /// <summary>Why the move of a database forbids its use in this cluster, or null.</summary>
    /// <param name="database">The database; null for none.</param>
    /// <param name="passesFreeze">True for reads, and for the node's own writes, which change no rows of clients.</param>
    public Failure? CheckMove(string? database, bool passesFreeze = true) =>
        database is not null
        && applied.Rules.Moves.TryGetValue(database, out var move)
        && !(passesFreeze && move.State == MoveState.Leaving)
            ? move.RefusalOf(database)
            : null;

    /// <summary>
    /// Why a caller is no longer accepted, or null. A read must pass before and after it takes its snapshot: the first check prevents a new
    /// token from reading an old database, and the second prevents an old token from reading rows that were written after it became
    /// invalid.
    /// </summary>
    /// <param name="database">The database that the caller uses; null for none.</param>
    /// <param name="asOf">See <see cref="WriteCommand.AsOf"/>; null for whichever database has the name.</param>
    public Failure? Check(Caller caller, string? database = null, long? asOf = null) =>
        CheckToken(caller, database) ?? (caller.Client is null ? null : CheckMove(database)) ?? CheckCreation(database, asOf);

    /// <summary>
    /// Like <see cref="Check(Caller, string?, long?)"/>, for a read that has not waited for this node yet. It ignores moves: a node that
    /// lags may know only the move of an earlier database with this name.
    /// </summary>
    public Failure? CheckBeforeWait(Caller caller, string database, long? asOf) =>
        CheckToken(caller, database) ?? CheckCreation(database, asOf);

    /// <summary>Stops the work as soon as its caller is no longer authorized. This applies until <see cref="Forget"/> is called.</summary>
    public void Watch(IWatched work) => _watched.TryAdd(work, 0);

    public void Forget(IWatched work) => _watched.TryRemove(work, out _);

    /// <summary>Stops work whose token was revoked or has expired. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        foreach (var (work, _) in _watched)
        {
            if (Check(work.Caller) is { } refusal)
            {
                work.End(refusal);
            }
        }
    }

    /// <summary>
    /// Returns why the caller's token does not grant access to a database, regardless of which cluster has it, or null if it does.
    /// </summary>
    public Failure? CheckToken(Caller caller, string? database)
    {
        var rules = applied.Rules;
        if (caller.TokenId is not { } id)
        {
            return rules.Tokens is { All.Count: > 0 } && ClientAddress.NeedsToken(caller.Client) ? _tokenRequired : null;
        }

        return rules.Tokens?.FindById(id) switch
        {
            null => new(FailureCode.Unauthorized, $"The token \"{caller.Token}\" was revoked. Nothing was done."),
            var token when token.ExpiresMs is not null && token.HasExpired(time.GetUtcNow()) => new(
                FailureCode.Unauthorized,
                $"The token \"{token.Name}\" has expired. Nothing was done."
            ),
            var token when database is null || token.Databases.Count == 0 => null,
            var token when !token.MayUse(database) => token.RefusalOf(database),
            _ when !rules.Dropping.Contains(database) => null,

            // The file that is being deleted belongs to this token's own database, not to an earlier one. The client needs the new address.
            _ when rules.Moves.GetValueOrDefault(database) is { State: MoveState.Moved } move => move.RefusalOf(database),
            _ => new(
                FailureCode.NotReady,
                $"This node still has an earlier database with the name \"{database}\". Nothing was done; try again in a moment, or "
                    + "use another node."
            ),
        };
    }

    private Failure? CheckCreation(string? database, long? asOf) =>
        asOf is not null && databases.CreationOf(database ?? "") > asOf
            ? new(
                FailureCode.NoSuchDatabase,
                $"The database \"{database}\" was dropped, and a new database now has the same name. Nothing was done; to use the new "
                    + "database, start again with a new request or connection."
            )
            : null;
}
