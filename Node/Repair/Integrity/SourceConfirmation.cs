using System.Collections.Concurrent;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Asks a majority to confirm this node's file of a database before it becomes the content of other replicas, as a template or in a move.
/// All those replicas would be equal, so no later comparison could find a byte that this node's disk has changed. Thread safe.
/// </summary>
internal sealed class SourceConfirmation(
    DatabaseSet databases,
    MemberDirectory directory,
    CopyRecords copies,
    ReplicaVerifier verifier,
    NodeAvailability availability
)
{
    /// <summary>Most clusters have only a few templates. The limit just keeps dropped templates from accumulating.</summary>
    private const int RememberedMax = 1000;

    // The hash of each template's bytes when it was last confirmed. The index of its last entry would not be enough, because damage does
    // not change the index.
    private readonly ConcurrentDictionary<string, UInt128> _confirmed = [];

    /// <inheritdoc cref="CopyRecords.IndexOf"/>
    public long CopyIndexOf(string name) => copies.IndexOf(name).Value;

    /// <summary>Compares a database on all nodes, unless the same bytes were confirmed before.</summary>
    /// <param name="index">The entry at which the caller read the database.</param>
    /// <param name="copyIndex">The result of <see cref="CopyIndexOf"/> before the caller read the database.</param>
    /// <param name="hash">A hash of the bytes that the caller has read; null if they will not be read again.</param>
    /// <returns>Why those bytes must not be used, or null.</returns>
    public async Task<Failure?> ConfirmAsync(string name, long index, long copyIndex, UInt128? hash, CancellationToken cancellationToken)
    {
        if (
            directory.Membership.Voters.All(voter => voter == directory.Self)
            || (_confirmed.TryGetValue(name, out var known) && known == hash)
        )
        {
            return null;
        }

        VerifyAnswer answer;
        try
        {
            answer = await verifier.CompareSourceAsync(name, cancellationToken);
        }
        catch (OperationCanceledException) when (availability.IsStopping)
        {
            return NodeAvailability.Stopping;
        }

        var problem = answer switch
        {
            VerifyAnswer.NotDone { Failure.Detail: var detail } => $"it could not be compared ({detail.TrimEnd('.')})",
            VerifyAnswer.Done { Result: var result } when result.HealthOf(directory.Self) >= ComparisonVerdict.Differs =>
                "this node's file is damaged or differs from the majority's, and needs a repair",
            VerifyAnswer.Done { Result: var result } when result.HealthOf(directory.Self) != ComparisonVerdict.Healthy =>
                "no majority of the voters has confirmed this node's file. Start or remove the voters that are down",

            // In these cases, the comparison has confirmed a different file from the one that the caller read.
            _ when CopyIndexOf(name) != copyIndex || databases.IsReplacedAfter(name, index) || !databases.Names.Contains(name) =>
                "it was repaired, restored or dropped at the same time",
            _ => null,
        };
        if (problem is not null)
        {
            return new(
                FailureCode.Repairing,
                $"The database \"{name}\" was not copied, because {problem}. Try again in a moment; if this persists, run distdb doctor."
            );
        }

        if (hash is { } confirmed)
        {
            if (_confirmed.Count >= RememberedMax)
            {
                _confirmed.Clear();
            }

            _confirmed[name] = confirmed;
        }

        return null;
    }
}
