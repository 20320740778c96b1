namespace DistDb.Tools.Migrate;

/// <summary>What a file says about foreign keys at one of its statements.</summary>
internal enum ForeignKeySetting
{
    /// <summary>The file has not set them so far, so they depend on the settings of its tool and of the database.</summary>
    Unspecified,

    /// <summary>The statement follows <c>PRAGMA foreign_keys = ON</c>.</summary>
    On,

    /// <summary>The statement is or follows <c>PRAGMA foreign_keys = OFF</c>.</summary>
    Off,
}

/// <summary>Whether a migration's transaction enforces foreign keys. Once they are off, they stay off until it ends.</summary>
internal enum Enforcement
{
    /// <summary>It enforces them.</summary>
    Enforced,

    /// <summary>The current file has turned them off.</summary>
    OffInFile,

    /// <summary>An earlier file of the same rehearsal has turned them off.</summary>
    OffInRehearsal,

    /// <summary>The database was created without them.</summary>
    OffInDatabase,
}

/// <summary>The checks that a statement needs. Without any, it is simply executed.</summary>
[Flags]
internal enum ForeignKeyGuards
{
    /// <summary>No check.</summary>
    None = 0,

    /// <summary>The table that it drops must have no rows on which rows of other tables depend.</summary>
    NoDependents = 1,

    /// <summary>It must not be able to give a parent's key to another row, because no later check could notice that.</summary>
    NoReplacement = 2,

    /// <summary>
    /// It must leave no new orphans. At the end of the file, that check would be too late: a new row may have taken the key of a deleted
    /// one, and with it its children.
    /// </summary>
    NoOrphans = 4,
}

/// <summary>Decides how a statement runs if its file and its transaction may disagree about foreign keys.</summary>
internal static class ForeignKeyRules
{
    /// <summary>The checks for a statement that drops a table, or that may delete rows or change their keys.</summary>
    /// <param name="setting">What the file says; also <c>Off</c> if neither the file nor the database asks for foreign keys.</param>
    /// <param name="enforcement">What the transaction does.</param>
    /// <param name="isDrop">Whether the statement is <c>DROP TABLE</c>.</param>
    public static ForeignKeyGuards Decide(ForeignKeySetting setting, Enforcement enforcement, bool isDrop) =>
        (setting, enforcement, isDrop) switch
        {
            (ForeignKeySetting.Off, _, _) => ForeignKeyGuards.None,

            // This is a rebuild. Drizzle writes its second one after PRAGMA foreign_keys = ON, so a drop does not obey that.
            (_, Enforcement.OffInFile, true) => ForeignKeyGuards.None,
            (_, Enforcement.Enforced, true) => ForeignKeyGuards.NoDependents,
            (_, _, true) => ForeignKeyGuards.NoDependents | ForeignKeyGuards.NoOrphans,
            (_, Enforcement.Enforced, false) => ForeignKeyGuards.None,

            // The file asks for cascades that it cannot get. After an earlier file of a rehearsal, it would get them in the real run.
            (ForeignKeySetting.On, Enforcement.OffInFile or Enforcement.OffInDatabase, false) => ForeignKeyGuards.NoReplacement
                | ForeignKeyGuards.NoOrphans,
            (_, _, false) => ForeignKeyGuards.NoOrphans,
        };
}
