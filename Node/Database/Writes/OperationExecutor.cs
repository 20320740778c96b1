using System.Diagnostics;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>Executes the part of an operation that changes the cluster's state; <see cref="DatabaseSet"/> does the rest.</summary>
internal sealed class OperationExecutor(ClusterState state)
{
    /// <summary>Checks the limits for a new operation. One in the log is executed whatever the limits are now.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? CheckLimits(Operation operation) =>
        operation is SaveQueryOperation { Query: var query } ? state.Queries.CheckLimits(query) : null;

    /// <summary>Executes an operation as part of the open entry.</summary>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Execute(Operation operation, EntryContext entry, WriteRights rights)
    {
        if (rights.Role < operation.NeededRole)
        {
            return TokenRoles.Refusal("This", operation.NeededRole, rights.Role);
        }

        switch (operation)
        {
            case PromoteOperation { Node: var node }:
                state.SetMaster(node);
                return null;
            case SetSchemaPolicyOperation { Policy: var policy }:
                state.SetSchemaPolicy(policy);
                return null;
            case CompareOperation or RecordReadsOperation:
                return null;
            case UseSqliteOperation { Fingerprint: var fingerprint }:
                state.SetSqlite(fingerprint, entry.Index);
                return null;
            case CreateDatabaseOperation or DropDatabaseOperation or LoadDatabaseOperation when !rights.MayChangeSchema:
                return new(FailureCode.NotMaster, "Only the master may create, replace and drop databases; send this to it.");
            case LoadDatabaseOperation { Name: var name, Template: not null } when state.Registry.Contains(name):
                return Exists(name);
            case LoadDatabaseOperation { Name: var name, Staging: var staging, ForeignKeys: var foreignKeys }:
                if (!state.Registry.Contains(name))
                {
                    state.Registry.Add(name, foreignKeys, entry.Index);
                }

                state.Registry.Drop(staging, entry.Index);
                return null;
            case CreateDatabaseOperation { Name: var name, IfNotExists: var isOptional, ForeignKeys: var foreignKeys }:
                if (!state.Registry.Contains(name))
                {
                    state.Registry.Add(name, foreignKeys, entry.Index);
                    return null;
                }

                return isOptional ? null : Exists(name);
            case DropDatabaseOperation { Name: var name, IfExists: var isOptional }:
                if (state.Registry.Contains(name))
                {
                    state.Registry.Drop(name, entry.Index);
                    state.Queries.DeleteAll(name);
                    state.Tokens.RemoveDatabase(name);
                    return null;
                }

                return isOptional ? null : new(FailureCode.NoSuchDatabase, $"The database \"{name}\" does not exist.");
            case CreateTokenOperation create:
                return state.Tokens.Add(create, entry.TimeMs);
            case RevokeTokenOperation { Name: var name }:
                return state.Tokens.Remove(name);
            case SaveQueryOperation { Query: var query }:
                if (!state.Registry.Contains(query.Database))
                {
                    return DatabaseSet.NoSuchDatabase(query.Database);
                }

                state.Queries.Save(query);
                return null;
            case DeleteQueryOperation { Database: var database, Name: var name }:
                return state.Queries.Delete(database, name);
            default:
                throw new UnreachableException(operation.GetType().Name);
        }
    }

    private static Failure Exists(string name) =>
        new(FailureCode.Conflict, $"The database \"{name}\" already exists. Nothing was changed.");
}
