namespace DistDb.Node.Commands;

/// <summary>The states of a <see cref="DatabaseMove"/>. The numbers are stored.</summary>
internal enum MoveState : byte
{
    /// <summary>At the source: clients can read, but not write. The move can still be cancelled.</summary>
    Leaving = 1,

    /// <summary>At the source: the move is committed, and clients get the address. The file stays until the target serves it.</summary>
    Moved = 2,

    /// <summary>At the target: it has a copy, which no client can use yet.</summary>
    Arriving = 3,
}

/// <summary>
/// What a cluster knows about the move of a database to or from another cluster (docs/design/feed-outbox-moves.md). Most databases have
/// none.
/// </summary>
/// <param name="Id">Identifies one attempt. Each write freeze has a new one, so a copy with this id has all writes while it lasts.</param>
/// <param name="OtherCluster">The id of the target; while <see cref="MoveState.Arriving"/>, that of the source.</param>
/// <param name="Address">The target's nodes, separated by commas. While <see cref="MoveState.Arriving"/>, the address that an earlier move
/// has left here, which applies again if the copy is discarded; or null.</param>
internal sealed record DatabaseMove(Guid Id, MoveState State, Guid OtherCluster, string? Address)
{
    /// <summary>The move of a database after an operation on it has succeeded; null for none.</summary>
    /// <param name="move">Its move before; null for none.</param>
    public static DatabaseMove? After(DatabaseMove? move, Operation operation) =>
        operation switch
        {
            MoveOperation { Step: MoveStep.Freeze } freeze => new(freeze.Id, MoveState.Leaving, freeze.OtherCluster, freeze.Address),
            MoveOperation { Step: MoveStep.Commit } when move is not null => move with { State = MoveState.Moved },
            MoveOperation => null,
            LoadDatabaseOperation { Arrival: { } arrival } => new(arrival.Id, MoveState.Arriving, arrival.Source, move?.Address),
            DropDatabaseOperation => move?.Address is null ? null : move with { State = MoveState.Moved },
            _ => move,
        };

    /// <summary>The error for a client of the database.</summary>
    public Failure RefusalOf(string database) =>
        State == MoveState.Moved
            ? new(
                FailureCode.Moved,
                $"The database \"{database}\" has moved to {Address}. This request changed nothing; send it there, with the same id if it "
                    + "has one."
            )
            {
                Address = Address,
            }
            : new(
                FailureCode.Moving,
                $"The database \"{database}\" is being moved {(State == MoveState.Leaving ? "to another" : "to this")} cluster. This "
                    + "request changed nothing; try again in a moment. If 'distdb move' was interrupted, run it again."
            );
}

/// <summary>The steps of a move that change only its state. The numbers are stored.</summary>
internal enum MoveStep : byte
{
    /// <summary>From no move to <see cref="MoveState.Leaving"/>.</summary>
    Freeze = 1,

    /// <summary>From <see cref="MoveState.Leaving"/> to no move.</summary>
    Cancel = 2,

    /// <summary>From <see cref="MoveState.Leaving"/> to <see cref="MoveState.Moved"/>. This alone decides the move.</summary>
    Commit = 3,

    /// <summary>From <see cref="MoveState.Arriving"/> to no move.</summary>
    Activate = 4,

    /// <summary>From <see cref="MoveState.Moved"/> to no move, once the file is gone. It also revokes the database's tokens.</summary>
    Forget = 5,

    /// <summary>
    /// From <see cref="MoveState.Moved"/> to no move, while the file is there. Only an operator knows that the target is lost.
    /// </summary>
    TakeBack = 6,
}

/// <summary>Changes the state of a move. It fails unless the database's move has this id and the state that the step needs.</summary>
/// <param name="Name">A <see cref="DatabaseName.Value"/>.</param>
/// <param name="Id">The <see cref="DatabaseMove.Id"/>; a new one for <see cref="MoveStep.Freeze"/>.</param>
internal sealed record MoveOperation(string Name, Guid Id, MoveStep Step) : Operation
{
    /// <summary>For <see cref="MoveStep.Freeze"/>, the id of the target.</summary>
    public Guid OtherCluster { get; init; }

    /// <summary>For <see cref="MoveStep.Freeze"/>, the <see cref="DatabaseMove.Address"/>.</summary>
    public string? Address { get; init; }

    /// <summary>
    /// For <see cref="MoveStep.Commit"/>, the ids of the tokens that the target has received. The database must still have exactly these,
    /// or a token that was revoked during the copy would be valid again.
    /// </summary>
    public IReadOnlyList<string> TokenIds { get; init; } = [];
}

/// <summary>What comes with the file of a database that moves to this cluster.</summary>
/// <param name="Id">The <see cref="DatabaseMove.Id"/>.</param>
/// <param name="Source">The id of the cluster that it comes from.</param>
/// <param name="Tokens">The tokens for only this database.</param>
internal sealed record Arrival(Guid Id, Guid Source, IReadOnlyList<Arrival.Token> Tokens, IReadOnlyList<SavedQuery> Queries)
{
    /// <summary>A token as the source has created it.</summary>
    /// <param name="Creation">Its name, role, hash and lifetime.</param>
    /// <param name="TimeMs">The start of its lifetime, in milliseconds since 1970 UTC.</param>
    public sealed record Token(CreateTokenOperation Creation, long TimeMs);
}
