using System.Collections.Immutable;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The moves of databases to and from other clusters, stored in the cluster's file (docs/design/feed-outbox-moves.md). An entry changes at
/// most one. Each method throws a <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class MoveTable(Connection connection)
{
    // The moves after the open entry; null if it has not changed them.
    private ImmutableDictionary<string, DatabaseMove>? _changed;

    /// <summary>The moves as of the last commit, by database name.</summary>
    public ImmutableDictionary<string, DatabaseMove> Committed { get; private set; } = [];

    /// <summary>Loads the moves after the file was opened.</summary>
    public void Read()
    {
        using var read = connection.CreateInternal("SELECT name, id, state, other_cluster, address FROM _distdb_moves");
        var moves = ImmutableDictionary.CreateBuilder<string, DatabaseMove>();
        while (read.Step())
        {
            moves[read.Text(0)] = new(
                new(read.Blob(1)),
                (MoveState)read.Integer(2),
                new(read.Blob(3)),
                read.IsNull(4) ? null : read.Text(4)
            );
        }

        (Committed, _changed) = (moves.ToImmutable(), null);
    }

    public void EndEntry(bool isCommitted) => (Committed, _changed) = ((isCommitted ? _changed : null) ?? Committed, null);

    /// <summary>Why the move of a database does not allow an operation on it, or null.</summary>
    /// <param name="exists">Whether this cluster has the database's file.</param>
    public Failure? FindRefusal(string name, Operation operation, bool exists)
    {
        var move = Committed.GetValueOrDefault(name);
        var isAllowed = operation switch
        {
            MoveOperation { Step: MoveStep.Freeze } => move is null,
            MoveOperation { Step: MoveStep.Cancel or MoveStep.Commit, Id: var id } => Is(id, MoveState.Leaving),
            MoveOperation { Step: MoveStep.Activate, Id: var id } => Is(id, MoveState.Arriving),
            MoveOperation { Step: MoveStep.Forget, Id: var id } => Is(id, MoveState.Moved) && !exists,
            MoveOperation { Step: MoveStep.TakeBack, Id: var id } => Is(id, MoveState.Moved) && exists,
            LoadDatabaseOperation { Arrival: not null } => !exists,
            DropDatabaseOperation { Move: { } id } => exists && (Is(id, MoveState.Moved) || Is(id, MoveState.Arriving)),
            CreateDatabaseOperation => move is null || exists,
            _ => move is null,
        };
        var state = move?.State switch
        {
            MoveState.Leaving => $"is being moved to {move.Address}. Nothing was changed; if 'distdb move' was interrupted, run it again",
            MoveState.Arriving => "is being moved to this cluster. Nothing was changed; if 'distdb move' was interrupted, run it again",
            MoveState.Moved when exists =>
                $"has moved to {move.Address}. Nothing was changed; run 'distdb move' again to complete the move",
            MoveState.Moved => $"has moved to {move.Address}. Nothing was changed; to use its name here again, run 'distdb move --forget'",
            _ when operation is LoadDatabaseOperation => "already exists at the target. Nothing was changed",
            _ => "is not being moved: the move was cancelled or completed. Nothing was changed",
        };

        // Do not use FailureCode.Moved, because a client would assume that it refers to the database of its own connection.
        return isAllowed ? null : new(FailureCode.Conflict, $"The database \"{name}\" {state}.");

        bool Is(Guid id, MoveState wanted) => move is not null && (move.Id, move.State) == (id, wanted);
    }

    /// <summary>Updates a database's move after an operation on that database has succeeded.</summary>
    /// <returns>The database's move now, or null.</returns>
    public DatabaseMove? Apply(string name, Operation operation)
    {
        var before = Committed.GetValueOrDefault(name);
        var move = DatabaseMove.After(before, operation);
        if (move == before)
        {
            return move;
        }

        if (move is null)
        {
            using var delete = connection.CreateInternal("DELETE FROM _distdb_moves WHERE name = ?1");
            delete.Bind(1, name).Run();
            _changed = Committed.Remove(name);
            return null;
        }

        using var store = connection.CreateInternal("INSERT OR REPLACE INTO _distdb_moves VALUES (?1, ?2, ?3, ?4, ?5)");
        store
            .Bind(1, name)
            .Bind(2, move.Id.ToByteArray())
            .Bind(3, (long)move.State)
            .Bind(4, move.OtherCluster.ToByteArray())
            .BindOptional(5, move.Address)
            .Run();
        _changed = Committed.SetItem(name, move);
        return move;
    }
}
