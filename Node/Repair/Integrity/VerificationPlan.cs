using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>Which databases a verification covers.</summary>
internal enum VerificationScope
{
    /// <summary>All databases.</summary>
    All,

    /// <summary>The databases that have changed since the last verification, or are due to be scrubbed.</summary>
    Changed,

    /// <summary>A single database, possibly as part of a larger verification.</summary>
    One,
}

/// <summary>What a verification compares.</summary>
/// <param name="ListedAt">The last applied entry before the databases were selected.</param>
/// <param name="Databases">Their names, sorted.</param>
/// <param name="Repairs">Whether findings lead to verdicts.</param>
internal sealed record VerificationPlan(
    VerificationScope Scope,
    long ListedAt,
    IReadOnlyList<string> Databases,
    Func<string, bool> ChecksIndexes,
    bool Repairs
)
{
    /// <summary>The maximum number of databases in one comparison. In the worst case, all of them are open at once.</summary>
    public const int DatabasesMax = 32;

    /// <summary>The maximum total size of a comparison of several databases. A database that differs is read a second time.</summary>
    public const long BytesMax = 16 << 20;

    /// <summary>The node whose content is right by an operator's decision, and the id of its log; null if the majority decides.</summary>
    public (NodeId Node, ulong LogId)? Kept { get; init; }

    /// <summary>
    /// The node whose file is about to be copied, or accepts no writes during the comparison; otherwise null. The comparison ends as soon
    /// as a majority has decided whether that file is correct.
    /// </summary>
    public NodeId? Source { get; init; }

    /// <summary>
    /// Whether a database that no node can compare is left out of the result. Otherwise one lost database would prevent the copies of all
    /// other databases from being confirmed.
    /// </summary>
    public bool IgnoresLost { get; init; }

    /// <summary>Groups the databases into comparisons, of which there is at least one.</summary>
    public IEnumerable<CompareOperation> Split(Func<string, long> bytesOf)
    {
        if (Databases.Count == 0)
        {
            yield return new([], ChecksIndexes: false);
        }

        foreach (var kind in Databases.GroupBy(ChecksIndexes))
        {
            List<string> names = [];
            long total = 0;
            foreach (var name in kind)
            {
                var bytes = bytesOf(name);
                if (names.Count == DatabasesMax || (names.Count > 0 && total + bytes > BytesMax))
                {
                    yield return new(names, kind.Key);
                    (names, total) = ([], 0);
                }

                names.Add(name);
                total += bytes;
            }

            yield return new(names, kind.Key);
        }
    }
}
