namespace DistDb.Data.Core;

/// <summary>The settings of a <see cref="SqlSession"/> that differ from the defaults. Hrana's batons contain these values.</summary>
[Flags]
internal enum SessionSettings : byte
{
    None = 0,

    /// <summary><c>PRAGMA foreign_keys = OFF</c>.</summary>
    WithoutForeignKeys = 1,

    /// <summary><c>PRAGMA legacy_alter_table = ON</c>.</summary>
    LegacyAlterTable = 2,

    /// <summary><c>PRAGMA defer_foreign_keys = ON</c>, which lasts until the end of the next transaction.</summary>
    DeferForeignKeys = 4,

    /// <summary><c>PRAGMA query_only = ON</c>.</summary>
    QueryOnly = 8,
}
