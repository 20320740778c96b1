using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Engine;

/// <summary>
/// Settings of a node's databases. Nodes may have different settings, because none of them changes the result of a write. Limits that must
/// be the same on all replicas are constants.
/// </summary>
internal sealed record DatabaseOptions
{
    /// <summary>Receives the maintenance that the statements of all databases ask for.</summary>
    public MaintenanceRequests Requests { get; init; } = new();

    /// <summary>
    /// How long an idempotency key is remembered, measured by the time of log entries. Not configurable, because all replicas must forget
    /// the same keys at the same entry.
    /// </summary>
    public static readonly TimeSpan RequestRetention = TimeSpan.FromHours(24);

    /// <summary>
    /// Maximum number of idempotency keys in a database without <see cref="Commands.EntryRules.HasLastingKeys"/>; the oldest are forgotten
    /// first.
    /// </summary>
    public const long RememberedCountMax = 1_000_000;

    /// <summary>Maximum bytes of the results of idempotency keys in a database. Not configurable, like their retention.</summary>
    public const long RememberedTotalBytesMax = 256 * 1024 * 1024;

    /// <summary>
    /// Maximum bytes of a text, blob or row (SQLITE_LIMIT_LENGTH). SQLite's default is 1 GB; a log entry of that size would block all other
    /// writes. Not configurable, because all replicas must be able to execute the leader's writes.
    /// </summary>
    public const int ValueBytesMax = 128 * 1024 * 1024;

    /// <summary>
    /// Maximum bytes of a database's schema in memory, which is enough for tens of thousands of tables. Every connection loads it, outside
    /// of the limits of a statement.
    /// </summary>
    internal int SchemaBytesMax { get; init; } = 32 * 1024 * 1024;

    /// <summary>
    /// Maximum bytes of the result of a write with an idempotency key, because every replica stores it for <see cref="RequestRetention"/>.
    /// </summary>
    public const int RememberedBytesMax = 1024 * 1024;

    /// <summary>
    /// Maximum size in bytes of a row, and of a result that is held in memory, which is the result of <c>RETURNING</c> or of a query with a
    /// row limit. The default is 64 MiB, or less if memory is scarce, but always more than the largest request.
    /// </summary>
    public long ResultBytesMax { get; init; } = AvailableMemory.Part(32, 64 * 1024 * 1024);

    /// <summary>Maximum bytes of each database, if this node is the leader. Default 0, for no limit.</summary>
    public long DatabaseBytesMax { get; init; }

    /// <summary>
    /// Maximum bytes that SQLite may allocate for a client's statement, including cached pages. Default 256 MiB, twice the largest value,
    /// or less if memory is scarce. Sorting and temporary tables use files instead. The limit is enforced only on the node that executes a
    /// write first, so replicas cannot differ.
    /// </summary>
    public long StatementMemoryBytesMax
    {
        get;
        init => (field, QueryMemory) = (value, CreateQueryMemory(value));
    } = DefaultStatementMemoryBytes;

    /// <summary>
    /// The memory of all running queries together, with a share for each database. Copies of the options share this object.
    /// </summary>
    internal SharedLimit QueryMemory { get; private init; } = CreateQueryMemory(DefaultStatementMemoryBytes);

    /// <summary>Queries take that memory in steps, 4 MiB by default. The first step is free, so that ordinary queries never fail.</summary>
    internal long QueryMemoryStepBytes => StatementMemoryBytesMax / 64;

    /// <summary>See <see cref="StatementLimits.DefaultStackBytesMax"/>. Tests use less.</summary>
    internal int StatementStackBytesMax { get; init; } = StatementLimits.DefaultStackBytesMax;

    /// <summary>
    /// The SQLite to use. Unlike the other settings, it can change the result of a write, so <c>DatabaseSet</c> sets the one that
    /// the cluster uses.
    /// </summary>
    public SqliteLibrary Library { get; init; } = SqliteLibrary.Bundled;

    /// <summary>The SQLite extensions to load. They can change the result of a write, so all nodes must load the same extensions.</summary>
    public SqliteExtensions Extensions { get; init; } = SqliteExtensions.None;

    /// <summary>Prepared statements that each connection keeps. Default 256; applications usually have fewer.</summary>
    public int StatementCacheSize { get; init; } = 256;

    /// <summary>
    /// Maximum number of concurrent queries of a token, and in a database. Default: twice the number of cores, so that queries that wait
    /// for the disk leave no core idle; at least 4, so that a long query does not block others.
    /// </summary>
    public int ReaderCount
    {
        get;
        init => (field, QueryThreads, CompilerThreads) = (value, CreateQueryThreads(value), CreateCompilerThreads(value));
    } = DefaultReaderCount;

    /// <summary>The threads for the reads of all databases. Copies of the options share this object.</summary>
    internal ReaderThreads QueryThreads { get; private init; } = CreateQueryThreads(DefaultReaderCount);

    /// <summary>The threads that only compile statements, mostly writes, which must not wait for queries.</summary>
    internal ReaderThreads CompilerThreads { get; private init; } = CreateCompilerThreads(DefaultReaderCount);

    public static readonly TimeSpan DefaultRequestTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a client's write waits for others: the node's request timeout. Clients can read it with <c>PRAGMA busy_timeout</c>.
    /// </summary>
    public TimeSpan BusyTimeout { get; init; } = DefaultRequestTimeout;

    /// <summary>
    /// Maximum number of open read transactions in a database on a node. Each has its own connection, with about 100 KiB and its cache.
    /// </summary>
    public const int SnapshotsMax = 64;

    /// <summary>
    /// Maximum number of open databases; fewer if they exceed <see cref="FileHandlesMax"/> or <see cref="OpenMemoryBytesMax"/>. The least
    /// recently used are closed first. Opening one takes as long as ten writes, so the default is what fits into those two limits.
    /// </summary>
    public int OpenDatabasesMax { get; init; } =
        (int)
            Math.Clamp(
                Math.Min(OpenMemoryBytesMax / OpenDatabaseBytes, FileHandles.DatabasesMax / Connection.WriterHandleCount),
                OpenDatabasesMin,
                DefaultOpenDatabasesMax
            );

    /// <summary>
    /// Maximum share of free pages in a file, in percent. If there are more, they are returned to the operating system. 100 disables this.
    /// </summary>
    public int FreePercentMax { get; init; } = 30;

    /// <summary>Databases are closed if <see cref="FileHandles.Count"/> is higher than this.</summary>
    public long FileHandlesMax { get; init; } = FileHandles.DatabasesMax;

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<DatabaseOptions> Definitions { get; } =
        new SettingList<DatabaseOptions>()
            .Add(
                "--max-result",
                SettingGroup.Limits,
                "Maximum size in bytes of a row that a query returns, and of the whole result of a write or of a query with \"max_rows\".",
                SettingValues.Bytes(1 << 10, 1 << 30),
                options => options.ResultBytesMax,
                (options, value) => options with { ResultBytesMax = value }
            )
            .Add(
                "--max-database",
                SettingGroup.Limits,
                "Maximum size in bytes of each database; 0 for no limit. The leader's setting applies.",
                SettingValues.Bytes(1 << 20, 1L << 44, zeroMeans: "no limit"),
                options => options.DatabaseBytesMax,
                (options, value) => options with { DatabaseBytesMax = value },
                isCommon: true
            )
            .Add(
                "--statement-memory",
                SettingGroup.Limits,
                "Maximum bytes of memory for compiling and executing a statement.",
                SettingValues.Bytes(StatementMemoryBytesMin),
                options => options.StatementMemoryBytesMax,
                (options, value) => options with { StatementMemoryBytesMax = value }
            )
            .Add(
                "--readers",
                SettingGroup.Advanced,
                "Maximum number of concurrent queries per token or database; further queries wait. Default: twice the "
                    + "number of cores, at least 4.",
                SettingValues.Count(1, 1024),
                options => options.ReaderCount,
                (options, value) => options with { ReaderCount = value }
            )
            .Add(
                "--open-databases",
                SettingGroup.Advanced,
                "Maximum number of open databases; others are opened when they are used. Default: as many as the memory "
                    + "and file handle limits allow.",
                SettingValues.Count(2, 100_000),
                options => options.OpenDatabasesMax,
                (options, value) => options with { OpenDatabasesMax = value }
            )
            .Add(
                "--compact-when",
                SettingGroup.Advanced,
                "Shrink a database file if more than this percentage of it is unused. 100% disables it.",
                SettingValues.Percent,
                options => options.FreePercentMax,
                (options, value) => options with { FreePercentMax = value }
            );

    /// <summary>
    /// Databases are closed if SQLite uses more memory than this: a fifth of what the machine or container gives the process. Most of it
    /// is for schemas and compiled statements, of which each connection keeps up to <see cref="StatementCacheSize"/>.
    /// </summary>
    internal static long OpenMemoryBytesMax { get; } = Math.Max(64 * 1024 * 1024, AvailableMemory.Bytes / 5);

    /// <summary>The memory that an open database with a few tables needs, including the pages of its last writes.</summary>
    internal const long OpenDatabaseBytes = 192 * 1024;

    /// <summary>At least this many databases stay open, regardless of the resources that they use.</summary>
    internal const int OpenDatabasesMin = 16;

    /// <summary>Each open database has a memory mapping, of which Linux allows 65,530. A stop must also close them all.</summary>
    private const int DefaultOpenDatabasesMax = 20_000;

    /// <summary>
    /// How many queries can use all of their memory at the same time. A database's share is one half, which is two such queries.
    /// </summary>
    private const int LargestQueriesMax = 4;

    /// <summary>A writer's cache alone has 8 MiB.</summary>
    private const long StatementMemoryBytesMin = 16 << 20;

    private static long DefaultStatementMemoryBytes => Math.Max(StatementMemoryBytesMin, AvailableMemory.Part(12, 2L * ValueBytesMax));

    private static int DefaultReaderCount => Math.Max(4, 2 * Environment.ProcessorCount);

    /// <summary>If memory is scarce, a database's share is still enough for one query that uses all of its memory.</summary>
    private static SharedLimit CreateQueryMemory(long statementBytes) =>
        new(
            long.CreateSaturating(Math.Clamp(AvailableMemory.Bytes / 3.0, 2.0 * statementBytes, (double)LargestQueriesMax * statementBytes))
        );

    /// <summary>
    /// Three clients can each use their full number of threads. Further clients get at least one thread each, until all threads are in use.
    /// </summary>
    private static ReaderThreads CreateQueryThreads(int readerCount) => new(4 * readerCount, readerCount);

    private static ReaderThreads CreateCompilerThreads(int readerCount) => new(2 * readerCount, readerCount);
}
