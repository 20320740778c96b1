namespace DistDb.Node.Engine.Changes;

/// <summary>The kind of a captured change. The numbers are stored.</summary>
internal enum ChangeKind : byte
{
    /// <summary>Not a change: the following changes belong to another write of the entry.</summary>
    Write = 1,
    Insert = 2,
    Update = 3,

    /// <summary>An update that changes the row's key.</summary>
    Move = 4,
    Delete = 5,
    Schema = 6,
}
