using DistDb.Node.Commands;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Compares the running cluster with the backups and segments that are stored under its timeline. If they contain writes that the cluster
/// does not have, its nodes run on old copies of their directories, and it must begin a new timeline (docs/design/backups.md). Thread safe.
/// </summary>
internal interface ITimelineGuard
{
    /// <summary>The cluster's timeline; null until this node knows it.</summary>
    Timeline? Current { get; }

    /// <summary>The entry before the first one in this node's log. Earlier entries cannot be compared.</summary>
    long BaseIndex { get; }

    /// <summary>Whether the cluster's log contains the writes of a stored file. It waits for a majority for at most a second.</summary>
    /// <param name="index">The last entry in the file, which was listed before this call.</param>
    /// <param name="lastWrite">The file's <see cref="LastWrite"/>; null if it is unknown.</param>
    /// <returns>Null if this node cannot tell yet, because it is catching up or has no majority.</returns>
    Task<bool?> ContainsAsync(long index, long? lastWrite, CancellationToken cancellationToken);

    /// <summary>Begins a new timeline, unless another node has done so already.</summary>
    /// <param name="parent">The timeline that was compared.</param>
    /// <param name="lastIndex">An entry up to which the stored files are known to agree with the cluster's log.</param>
    /// <param name="evidence">The path or URL of a file with other writes, for the log.</param>
    /// <param name="cancellationToken">Cancels the wait, not the change.</param>
    /// <exception cref="IOException">The cluster has not confirmed the change. Nothing may be stored until a later attempt
    /// succeeds.</exception>
    Task BranchAsync(Timeline parent, long lastIndex, string evidence, CancellationToken cancellationToken);
}
