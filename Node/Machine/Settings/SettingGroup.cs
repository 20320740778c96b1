namespace DistDb.Node.Machine.Settings;

/// <summary>The heading under which <c>--help</c> lists a setting.</summary>
internal enum SettingGroup
{
    Limits,
    Replication,

    /// <summary>The query history and the change feed.</summary>
    History,

    /// <summary>Settings whose defaults suit nearly all clusters.</summary>
    Advanced,
}
