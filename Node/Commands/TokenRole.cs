namespace DistDb.Node.Commands;

/// <summary>A client's permissions. Each role includes the previous ones. The numbers are part of the log format.</summary>
internal enum TokenRole : byte
{
    /// <summary>Permits reading rows and the cluster's status.</summary>
    Read = 1,

    /// <summary>Also permits changing rows.</summary>
    Write = 2,

    /// <summary>Also permits schema changes, on the master.</summary>
    Schema = 3,

    /// <summary>Permits everything: also managing databases, members, the master role, verifications and tokens.</summary>
    Admin = 4,
}
