namespace DistDb.Data.Core;

/// <summary>What clients and nodes have in common when they send a file to a node.</summary>
internal static class Uploads
{
    /// <summary>How long a file waits for a node's refusal. If that comes during the upload, Traefik closes the connection.</summary>
    public static TimeSpan RefusalTimeout { get; } = TimeSpan.FromSeconds(10);
}
