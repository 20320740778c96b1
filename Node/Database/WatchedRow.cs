namespace DistDb.Node.Database;

/// <summary>A row of which a connection notes whether it is updated.</summary>
internal sealed record WatchedRow(string Table, long Rowid)
{
    public bool IsUpdated { get; set; }
}
