using DistDb.Node.Commands;

namespace DistDb.Node.Api.Status;

/// <summary>The response of <c>GET /moves/{database}</c>.</summary>
/// <param name="Exists">Whether it has the database's file, even if clients cannot use that.</param>
/// <param name="State">The state of the move; null if there is none, like the following members.</param>
/// <param name="OtherCluster">The id of the target; at the target, that of the source.</param>
/// <param name="Address">Where clients are sent after the move.</param>
internal sealed record MoveAnswer(string Database, Guid Cluster, bool Exists, string? State, Guid? Id, Guid? OtherCluster, string? Address)
{
    public const string Leaving = "leaving";
    public const string Moved = "moved";
    public const string Arriving = "arriving";

    /// <summary>The name of a state in the API.</summary>
    public static string NameOf(MoveState state) =>
        state switch
        {
            MoveState.Leaving => Leaving,
            MoveState.Moved => Moved,
            _ => Arriving,
        };
}
