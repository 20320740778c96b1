using DistDb.Node.Commands;
using DistDb.Node.Engine.Changes;

namespace DistDb.Node.Requests.Reads;

/// <summary>The result of a request for a database's changes.</summary>
internal abstract record ChangesResult
{
    private ChangesResult() { }

    /// <summary>The next changes; empty if there are none yet.</summary>
    public sealed record Read(IReadOnlyList<ChangeBatch> Pieces) : ChangesResult;

    /// <summary>Some of the requested changes have been deleted.</summary>
    /// <param name="Oldest">The first entry from which changes are complete.</param>
    /// <param name="Failure">The error for the client.</param>
    public sealed record Gone(long Oldest, Failure Failure) : ChangesResult;

    /// <summary>The database does not exist.</summary>
    public sealed record NoDatabase(Failure Failure) : ChangesResult;

    /// <summary>This node cannot answer.</summary>
    public sealed record NotDone(Failure Failure) : ChangesResult;
}
