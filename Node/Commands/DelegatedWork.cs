namespace DistDb.Node.Commands;

/// <summary>
/// What a transaction has done elsewhere than on this leader: on its client's node with a delegated lock (docs/adr/0053), or under an
/// earlier leader (docs/adr/0055).
/// </summary>
/// <param name="Statements">All statements that the client has an answer to, in order, including reads and errors.</param>
/// <param name="SpentMs">The time that they have taken, in milliseconds.</param>
/// <param name="Master">The master if the client has sent one of them to it; otherwise null.</param>
internal sealed record DelegatedWork(IReadOnlyList<SeenResult> Statements, int SpentMs, int? Master)
{
    /// <summary>The approximate size of the statements.</summary>
    public long Bytes { get; } = Statements.Sum(seen => WriteSize.Of([seen.Statement]));

    /// <summary>How much later the leader may respond because it executes them first, possibly on a slower machine.</summary>
    public TimeSpan CheckTime => TimeSpan.FromMilliseconds(3L * SpentMs);
}
