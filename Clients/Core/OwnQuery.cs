namespace DistDb.Data.Core;

/// <summary>The queries that the console and the tools send for themselves, such as those for the schema.</summary>
internal static class OwnQuery
{
    /// <summary>The comment at their start. Nodes do not count them, because they would bury the statements of the applications.</summary>
    public const string Prefix = "/* distdb */ ";
}
