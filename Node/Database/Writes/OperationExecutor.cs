using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>Executes the part of an operation that changes the cluster's state; <see cref="DatabaseSet"/> does the rest.</summary>
internal sealed class OperationExecutor(ClusterState state)
{
    /// <summary>
    /// Checks the limits for a new operation. An operation that is already in the log is executed regardless of the current limits.
    /// </summary>
    /// <returns>Why it is rejected, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? CheckLimits(Operation operation, EntryContext entry) =>
        operation switch
        {
            SaveQueryOperation { Query: var query } => state.Queries.CheckLimits(query),
            CreateTokenOperation create => state.Tokens.CheckNew([StoredToken.Of(create, entry.TimeMs)]),
            LoadDatabaseOperation { Arrival: { } arrival } load => state.Tokens.CheckNew(arrival.Tokens.Select(StoredToken.Of), load.Name),
            SetTimelineOperation set when set.Replaces != state.Timeline?.Id => new(
                FailureCode.Conflict,
                "The cluster has already begun another timeline. Nothing was changed."
            ),
            _ => null,
        };

    /// <summary>Executes an operation as part of the open entry.</summary>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Execute(Operation operation, EntryContext entry, WriteRights rights)
    {
        if (rights.Role < operation.NeededRole)
        {
            return TokenRoles.Refusal("This", operation.NeededRole, rights.Role);
        }

        if (
            operation.Subject is { } subject
            && state.Moves.FindRefusal(subject, operation, state.Registry.Contains(subject)) is { } refusal
        )
        {
            return refusal;
        }

        switch (operation)
        {
            case MoveOperation move:
                return Execute(move);
            case PromoteOperation { Node: var node }:
                state.SetMaster(node);
                return null;
            case SetSchemaPolicyOperation { Policy: var policy }:
                state.SetSchemaPolicy(policy);
                return null;
            case UseProtocolOperation { Version: var version }:
                state.RaiseProtocol(version);
                return null;
            case ResetTimeOperation:
                state.SetTimeReset(entry.Index);
                return null;
            case SetTimelineOperation:
                state.Lineage.Apply(operation);
                return null;
            case VerdictOperation verdict:
                state.Alarms.Apply(verdict.Name, verdict, entry.Index);
                return null;
            case CompareOperation or RecordReadsOperation:
                return null;
            case UseSqliteOperation { Fingerprint: var fingerprint }:
                state.SetSqlite(fingerprint, entry.Index);
                return null;
            case CreateDatabaseOperation or DropDatabaseOperation { Move: null } or LoadDatabaseOperation when !rights.MayChangeSchema:
                return new(
                    FailureCode.NotMaster,
                    "Only the master may create, replace and drop databases; send this statement to the master."
                );
            case LoadDatabaseOperation { Name: var name, Template: not null } when state.Registry.Contains(name):
                return Exists(name);
            case LoadDatabaseOperation { Name: var name, Staging: var staging, ForeignKeys: var foreignKeys } load:
                if (!state.Registry.Contains(name))
                {
                    state.Registry.Add(name, foreignKeys, entry.Index);
                }

                state.Registry.Drop(staging, entry.Index);
                state.Lineage.Apply(load);
                state.Alarms.Apply(name, load, entry.Index);
                return load.Arrival is null ? null : Receive(load, entry);
            case CreateDatabaseOperation { Name: var name, IfNotExists: var isOptional, ForeignKeys: var foreignKeys }:
                if (!state.Registry.Contains(name))
                {
                    state.Registry.Add(name, foreignKeys, entry.Index);
                    return null;
                }

                return isOptional ? null : Exists(name);
            case DropDatabaseOperation { Name: var name, IfExists: var isOptional, RestoredTokens: var restored }:
                if (state.Registry.Contains(name))
                {
                    state.Registry.Drop(name, entry.Index);
                    state.Queries.DeleteAll(name);
                    state.Alarms.Apply(name, operation, entry.Index);
                    state.Lineage.Apply(operation);

                    // Clients need their tokens to learn the address of a database that has moved.
                    if (state.Moves.Apply(name, operation) is null)
                    {
                        state.Tokens.RemoveDatabase(name);
                    }

                    if (restored.Count > 0)
                    {
                        state.Tokens.Restore(restored);
                    }

                    return null;
                }

                return isOptional ? null : new(FailureCode.NoSuchDatabase, $"The database \"{name}\" does not exist.");
            case CreateTokenOperation create:
                return state.Tokens.Add([StoredToken.Of(create, entry)], entry, IsLeaving, create.MustBeFirst)?.Reason;
            case RevokeTokenOperation { Name: var name }:
                return state.Tokens.Remove(name);
            case SaveQueryOperation { Query: var query, Replaces: var replaces }:
                if (!state.Registry.Contains(query.Database))
                {
                    return DatabaseSet.NoSuchDatabase(query.Database);
                }

                return state.Queries.Save(query, replaces);
            case DeleteQueryOperation { Database: var database, Name: var name }:
                return state.Queries.Delete(database, name);
            default:
                throw new UnreachableException(operation.GetType().Name);
        }
    }

    private static Failure Exists(string name) =>
        new(FailureCode.Conflict, $"The database \"{name}\" already exists. Nothing was changed.");

    private bool IsLeaving(string database) => state.Moves.Committed.GetValueOrDefault(database) is { State: MoveState.Leaving };

    private Failure? Execute(MoveOperation move)
    {
        switch (move.Step)
        {
            case MoveStep.Freeze when !state.Registry.Contains(move.Name):
                return new(FailureCode.NoSuchDatabase, $"The database \"{move.Name}\" does not exist.");
            case MoveStep.Commit when !state.Tokens.Committed.OnlyFor(move.Name).Select(t => t.Id).ToHashSet().SetEquals(move.TokenIds):
                return new(
                    FailureCode.Conflict,
                    $"A token for the database \"{move.Name}\" was created or revoked during the copy, so the copy is outdated."
                );
            case MoveStep.Forget:
                state.Tokens.RemoveDatabase(move.Name);
                break;
        }

        _ = state.Moves.Apply(move.Name, move);
        return null;
    }

    /// <summary>
    /// Adds the state that arrives with a database from another cluster. The database inherits no tokens from an earlier database with the
    /// same name.
    /// </summary>
    private Failure? Receive(LoadDatabaseOperation load, EntryContext entry)
    {
        state.Tokens.RemoveDatabase(load.Name);
        if (state.Tokens.Add([.. load.Arrival!.Tokens.Select(StoredToken.Of)], entry, IsLeaving) is var (name, refusal))
        {
            return refusal with { Detail = $"The target does not accept the token \"{name}\". {refusal.Detail}" };
        }

        foreach (var query in load.Arrival.Queries)
        {
            _ = state.Queries.Save(query, replaces: true);
        }

        _ = state.Moves.Apply(load.Name, load);
        return null;
    }
}
