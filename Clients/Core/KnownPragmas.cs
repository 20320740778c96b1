using System.Collections.Frozen;

namespace DistDb.Data.Core;

/// <summary>What a client can do with a <c>PRAGMA</c>.</summary>
internal enum PragmaUse
{
    /// <summary>Nothing.</summary>
    None,

    /// <summary>Read the value in effect. Setting that same value is accepted; any other is rejected.</summary>
    Read,

    /// <summary>Like <see cref="Read"/>, but any value is accepted without effect, because it would only change speed or storage.</summary>
    Tune,

    /// <summary>Like <see cref="Read"/>, but setting another value returns the one in effect, as in SQLite.</summary>
    Report,

    /// <summary>Describe this process or file. The argument selects what.</summary>
    Describe,

    /// <summary>Describe the content, which is the same on every replica. The argument selects what. Also allowed in writes.</summary>
    DescribeContent,

    /// <summary>
    /// Request maintenance, which the node does outside of the statement. Returns what SQLite returns if there is nothing to do.
    /// </summary>
    Maintain,

    /// <summary>Read or set a value that is stored in the database file and replicated.</summary>
    Stored,

    /// <summary>Read a setting, or change it for the rest of a transaction.</summary>
    Transaction,
}

/// <summary>Which <c>PRAGMA</c> statements clients may use, and how.</summary>
internal static class KnownPragmas
{
    public const string DatabaseList = "database_list";
    public const string DataVersion = "data_version";
    public const string TableList = "table_list";
    public const string Encoding = "encoding";
    public const string SecureDelete = "secure_delete";
    public const string BusyTimeout = "busy_timeout";
    public const string FreelistCount = "freelist_count";
    public const string IncrementalVacuum = "incremental_vacuum";
    public const string Optimize = "optimize";
    public const string WalCheckpoint = "wal_checkpoint";

    /// <summary>Boolean settings that change the results of statements, or that an application may rely on.</summary>
    private static readonly string[] _switches =
    [
        "case_sensitive_like",
        "count_changes",
        "empty_result_callbacks",
        "full_column_names",
        "ignore_check_constraints",
        "recursive_triggers",
        "reverse_unordered_selects",
        SecureDelete,
        "short_column_names",
        "trusted_schema",
        "writable_schema",
    ];

    /// <summary>Lists, counters and limits.</summary>
    private static readonly string[] _facts =
    [
        "collation_list",
        "compile_options",
        DataVersion,
        DatabaseList,
        FreelistCount,
        "function_list",
        "hard_heap_limit",
        "max_page_count",
        "module_list",
        "page_count",
        "pragma_list",
        "schema_version",
    ];

    private static readonly FrozenDictionary<string, PragmaUse> _uses = new Dictionary<PragmaUse, string[]>
    {
        [PragmaUse.Read] = [.. _switches, .. _facts, Encoding],
        [PragmaUse.Tune] =
        [
            "auto_vacuum",
            "automatic_index",
            "cache_spill",
            "cell_size_check",
            "checkpoint_fullfsync",
            "default_cache_size",
            "fullfsync",
            "page_size",
            // It applies only to a shared cache.
            "read_uncommitted",
            "soft_heap_limit",
            // Acknowledged writes are on the disks of a majority, which is more durable than any value of this setting.
            "synchronous",
            "threads",
        ],
        [PragmaUse.Report] =
        [
            "analysis_limit",
            BusyTimeout,
            "cache_size",
            "journal_mode",
            "journal_size_limit",
            "locking_mode",
            "mmap_size",
            "temp_store",
            "wal_autocheckpoint",
        ],
        [PragmaUse.Describe] = ["integrity_check", "quick_check", Pragma.ResultInfo, TableList],
        [PragmaUse.DescribeContent] =
        [
            "foreign_key_check",
            "foreign_key_list",
            "index_info",
            "index_list",
            "index_xinfo",
            "table_info",
            "table_xinfo",
        ],
        [PragmaUse.Maintain] = [IncrementalVacuum, Optimize, "shrink_memory", WalCheckpoint],
        [PragmaUse.Stored] = ["application_id", "user_version"],
        [PragmaUse.Transaction] = [Pragma.DeferForeignKeys, Pragma.ForeignKeys, Pragma.LegacyAlterTable],
    }
        .SelectMany(u => u.Value, (use, name) => KeyValuePair.Create(name, use.Key))
        .ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    /// <summary>The names of all allowed PRAGMAs, for error messages.</summary>
    public static string List { get; } = string.Join(", ", _uses.Keys.Order(StringComparer.Ordinal));

    public static PragmaUse UseOf(string name) => _uses.GetValueOrDefault(name);

    /// <summary>Whether it is a list, a counter or a limit.</summary>
    public static bool IsFact(string name) => _facts.Contains(name);
}
