namespace DistDb.Data.Core;

/// <summary>What DistDb.Sqlite adds to a file that it imports (docs/design/dotnet.md).</summary>
internal static class ImportRecord
{
    /// <summary>
    /// The view with the file's digest. Nodes do not list it, because applications check their schema: NeoSmart's cache deletes its file if
    /// that has an unknown object.
    /// </summary>
    public const string View = "distdb_import";
}
