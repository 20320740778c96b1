using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Engine.Native;
using DistDb.Node.Machine.Platform;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Node.Engine;

/// <summary>
/// A SQLite library in this process. The result of a write can depend on its version, so all replicas use the same library
/// (docs/design/upgrades.md).
/// </summary>
internal sealed unsafe class SqliteLibrary
{
    /// <summary>The name that SQLitePCLRaw's provider requests.</summary>
    private const string BundledName = "e_sqlite3";

    /// <summary>The name under which the build adds the library of the previous release.</summary>
    private const string PreviousName = "e_sqlite3_previous";

    /// <summary>
    /// If a library uses more memory, it reuses the pages of its caches instead of allocating more. The caches of all open databases
    /// therefore share one limit, and a busy database may use more of it than the others. The limit is small, because the operating system
    /// caches the same pages; 256 MiB was not measurably faster. It does not change what statements do.
    /// </summary>
    private static readonly long _cacheBytesMax = AvailableMemory.Part(16, 48 * 1024 * 1024);

    /// <summary>The beginnings of the compile options that describe the compiler and the threads of the operating system.</summary>
    private static readonly string[] _systemOptions = ["COMPILER=", "MUTEX_", "ATOMIC_INTRINSICS="];

    private static readonly Lazy<bool> _initialized = new(InitializeOnce);

    private static readonly Lazy<SqliteLibrary> _bundled = new(() =>
        new(
            EmbeddedLibrary.Load(BundledName) is var embedded and not 0
                ? embedded
                : NativeLibrary.Load(BundledName, typeof(SqliteLibrary).Assembly, null)
        )
    );

    private static readonly Lazy<SqliteLibrary[]> _included = new(() =>
        EmbeddedLibrary.Load(PreviousName) is var handle and not 0
        || NativeLibrary.TryLoad(PreviousName, typeof(SqliteLibrary).Assembly, null, out handle)
            ? [Bundled, new(handle)]
            : [Bundled]
    );

    private static readonly ConcurrentDictionary<nint, Lazy<SqliteLibrary>> _others = [];

    private readonly nint _handle;
    private readonly Lock _countLock = new();
    private long _databaseCount;

    private SqliteLibrary(nint handle)
    {
        _handle = handle;
        Api = new(handle);
        Context = GCHandle.ToIntPtr(GCHandle.Alloc(this));

        LimitsStatements = SqliteAllocator.Install(Api);

        // A connection allocates cache pages when needed, instead of twenty when it is opened. Most connections of a node with many
        // databases are idle, and need 22 KiB instead of 103. Has no effect if SQLite was used before in this process.
        const int ConfigPageCache = 7;
        _ = Api.Configure(ConfigPageCache, 0);
        CountDatabases(0);

        // Skip this if the application has already used the library, because the locks that it holds could then no longer be released.
        if (LimitsStatements)
        {
            ProtectLocks();
        }

        UtcScope.Register(Api);
        Version = Sqlite3.Text(Api.sqlite3_libversion());
        CompileOptions = ReadCompileOptions();
        Fingerprint = ComputeFingerprint();
    }

    /// <summary>The library that comes with the program.</summary>
    public static SqliteLibrary Bundled
    {
        get
        {
            Initialize();
            return _bundled.Value;
        }
    }

    /// <summary>
    /// <see cref="Bundled"/>, and then the library of the previous release, if this platform has it. A cluster of that release needs it
    /// until all nodes are upgraded, and so does its archived log.
    /// </summary>
    public static IReadOnlyList<SqliteLibrary> Included => _included.Value;

    /// <summary>Bytes of memory that SQLite uses in this process, mostly for cached pages.</summary>
    public static long MemoryBytes => Loaded.Sum(library => library.Api.sqlite3_memory_used());

    /// <summary>The <see cref="MemoryBytes"/> above which caches no longer grow.</summary>
    public static long MemoryBytesSoftMax => Loaded.Max(library => library.Api.sqlite3_soft_heap_limit64(-1));

    /// <summary>SQLite's version, such as <c>3.55.0</c>.</summary>
    public string Version { get; }

    /// <summary>The same as a number, such as 3,055,000.</summary>
    public int VersionNumber => Api.sqlite3_libversion_number();

    /// <summary>Whether the limits of memory and stack are enforced. False if the application had already used the same library.</summary>
    public bool LimitsStatements { get; }

    /// <summary>
    /// Identifies the library by what can change the result of a write: its source, its compile options, and how it rounds. It is the same
    /// on most systems (docs/install.md#platforms).
    /// </summary>
    public string Fingerprint { get; }

    /// <summary>Its compile options, such as <c>ENABLE_FTS5</c>.</summary>
    public IReadOnlySet<string> CompileOptions { get; }

    internal Sqlite3 Api { get; }

    /// <summary>A handle to this object for callbacks; never freed.</summary>
    internal nint Context { get; }

    private static IEnumerable<SqliteLibrary> Loaded => Included.Concat(_others.Select(other => other.Value.Value));

    /// <summary>
    /// Lets Microsoft.Data.Sqlite use the bundled library, unless the application has chosen another one. Does nothing when called again;
    /// any thread may call it.
    /// </summary>
    public static void Initialize() => _ = _initialized.Value;

    /// <summary>The library with a fingerprint, or null if this node does not have it.</summary>
    public static SqliteLibrary? Find(string fingerprint) => Loaded.FirstOrDefault(l => l.Fingerprint == fingerprint);

    /// <summary>Loads another library, which stays in the process.</summary>
    /// <param name="name">Its path, or the name by which the operating system finds it.</param>
    /// <returns>Null if there is none.</returns>
    public static SqliteLibrary? Load(string name) =>
        NativeLibrary.TryLoad(name, out var handle) ? _others.GetOrAdd(handle, _ => new(() => new(handle))).Value : null;

    /// <summary>
    /// Adjusts the limit of the caches after databases were opened or closed. SQLite also counts schemas and compiled statements towards
    /// this limit, so if it were fixed, 200 open databases would leave no memory for caches. Caches alone never make a node close
    /// databases. Thread safe.
    /// </summary>
    public void CountDatabases(int change)
    {
        lock (_countLock)
        {
            _databaseCount += change;
            var bytes = _cacheBytesMax + (_databaseCount * DatabaseOptions.OpenDatabaseBytes);
            _ = Api.sqlite3_soft_heap_limit64(Math.Min(bytes, DatabaseOptions.OpenMemoryBytesMax / 4 * 3));
        }
    }

    public override string ToString() => Version;

    private static bool InitializeOnce()
    {
        // Selects the application's provider, if it has one.
        RuntimeHelpers.RunClassConstructor(typeof(SqliteConnection).TypeHandle);
        if (!HasProvider())
        {
            NativeLibrary.SetDllImportResolver(typeof(SQLite3Provider_e_sqlite3).Assembly, Resolve);
            raw.SetProvider(new SQLite3Provider_e_sqlite3());
        }

        return true;
    }

    private static bool HasProvider()
    {
        try
        {
            return raw.sqlite3_libversion_number() > 0;
        }
        catch (Exception e) when (e.GetType() == typeof(Exception))
        {
            // This is how SQLitePCLRaw reports that there is none.
            return false;
        }
    }

    private static nint Resolve(string name, Assembly assembly, DllImportSearchPath? searchPath) =>
        name == BundledName ? _bundled.Value._handle : 0;

    /// <summary>See <see cref="HostSystem.WrapFileControl"/>. On Windows, the library has neither function.</summary>
    private void ProtectLocks()
    {
        var vfs = Api.sqlite3_vfs_find(null);
        fixed (
            byte* control = "fcntl\0"u8,
                describe = "fstat\0"u8
        )
        {
            if (vfs->GetSystemCall(vfs, control) is var fcntl and not 0)
            {
                _ = vfs->SetSystemCall(vfs, control, HostSystem.Current.WrapFileControl(fcntl, vfs->GetSystemCall(vfs, describe)));
            }
        }
    }

    private SortedSet<string> ReadCompileOptions()
    {
        var options = new SortedSet<string>(StringComparer.Ordinal);
        for (var i = 0; Api.sqlite3_compileoption_get(i) is var option && option != null; i++)
        {
            options.Add(Sqlite3.Text(option));
        }

        return options;
    }

    private string ComputeFingerprint()
    {
        var options = CompileOptions.Where(option => !Array.Exists(_systemOptions, o => option.StartsWith(o, StringComparison.Ordinal)));
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', options)));
        return $"{Sqlite3.Text(Api.sqlite3_sourceid())} options {Convert.ToHexStringLower(hash.AsSpan(0, 8))}"
            + (HostSystem.Current.RoundsLikeX64 ? "" : $" {RuntimeInformation.RuntimeIdentifier}");
    }
}
