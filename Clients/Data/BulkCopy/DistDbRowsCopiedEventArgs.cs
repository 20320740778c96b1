namespace DistDb.Data;

/// <summary>The progress of a <see cref="DistDbBulkCopy"/>.</summary>
/// <param name="rowsCopied">See <see cref="RowsCopied"/>.</param>
public sealed class DistDbRowsCopiedEventArgs(long rowsCopied) : EventArgs
{
    /// <summary>The number of rows that the cluster has acknowledged so far.</summary>
    public long RowsCopied { get; } = rowsCopied;

    /// <summary>Set it to end the copy with an <see cref="OperationCanceledException"/>. No further row is sent.</summary>
    public bool Abort { get; set; }
}
