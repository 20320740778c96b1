namespace DistDb.Node.Engine.Native;

/// <summary>The options of sqlite3_db_config: SQLITE_DBCONFIG_*.</summary>
internal static class SqliteConfig
{
    public const int Lookaside = 1001;
    public const int ForeignKeys = 1002;
    public const int Triggers = 1003;
    public const int Fts3Tokenizer = 1004;
    public const int LoadExtension = 1005;
    public const int NoCheckpointOnClose = 1006;
    public const int Defensive = 1010;
    public const int WritableSchema = 1011;
    public const int LegacyAlterTable = 1012;

    /// <summary>Whether a name in double quotes that is not a column is treated as a string literal.</summary>
    public const int QuotedTexts = 1013;

    /// <summary>The same in CREATE statements.</summary>
    public const int QuotedTextsInSchema = 1014;

    /// <summary>Whether new files get the schema format 1, in which indexes ignore DESC.</summary>
    public const int LegacyFileFormat = 1016;
}
