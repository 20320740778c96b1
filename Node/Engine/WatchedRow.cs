namespace DistDb.Node.Engine;

/// <summary>A row that a connection watches for updates.</summary>
internal sealed record WatchedRow(string Table, long Rowid)
{
    public bool IsUpdated { get; set; }
}
