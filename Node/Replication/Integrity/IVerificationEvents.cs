namespace DistDb.Node.Replication.Integrity;

/// <summary>What the <see cref="ReplicaVerifier"/> reports to the repair, which depends on it. Called on any thread.</summary>
internal interface IVerificationEvents
{
    /// <summary>There is a result for a single database, or for a whole verification.</summary>
    /// <param name="result">The result.</param>
    /// <param name="isOfContent">Whether it is about this node's current content.</param>
    void Finished(VerificationResult result, bool isOfContent);
}
