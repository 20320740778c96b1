namespace DistDb.Node.Commands;

/// <summary>Which nodes accept schema changes from their clients. The values are stored in the log and the databases.</summary>
internal enum SchemaPolicy
{
    /// <summary>Only the master.</summary>
    Master = 0,

    /// <summary>All nodes. They forward schema changes like other writes.</summary>
    Forward = 1,
}

/// <summary>The rule for schema changes.</summary>
internal static class SchemaPolicies
{
    /// <summary>Whether a client may change the schema.</summary>
    /// <param name="client">The client's address, or <see cref="ClientAddress.Application"/>.</param>
    /// <param name="isAtMaster">Whether the client uses the master.</param>
    public static bool Allows(this SchemaPolicy policy, string? client, bool isAtMaster) =>
        isAtMaster || policy == SchemaPolicy.Forward || client == ClientAddress.Application;
}
