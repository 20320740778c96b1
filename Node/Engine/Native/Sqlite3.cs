using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using unsafe AuthorizeCallback = delegate* unmanaged<nint, int, byte*, byte*, byte*, byte*, int>;
using unsafe CollationCallback = delegate* unmanaged<nint, int, byte*, int, byte*, int>;
using unsafe ExtensionEntry = delegate* unmanaged<nint, nint*, nint*, int>;
using unsafe PreupdateCallback = delegate* unmanaged<nint, nint, int, byte*, byte*, long, long, void>;
using unsafe TraceCallback = delegate* unmanaged<uint, nint, nint, byte*, int>;
using unsafe UpdateCallback = delegate* unmanaged<nint, int, byte*, byte*, long, void>;
using unsafe WalCallback = delegate* unmanaged<nint, nint, byte*, int, int>;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// The C functions of a SQLite library that DistDb uses, with their original names. Managed wrappers lack virtual file systems, need an
/// allocation or a lock for each call, and support only one library per process.
/// </summary>
/// <param name="library">The library's handle, from <see cref="NativeLibrary"/>.</param>
internal sealed unsafe class Sqlite3(nint library)
{
    public const int Ok = 0;
    public const int Row = 100;
    public const int Done = 101;

    /// <summary>The result with which an authorizer rejects a statement.</summary>
    public const int Deny = 1;

    public const int OpenReadOnly = 0x1;
    public const int OpenReadWrite = 0x2;
    public const int OpenCreate = 0x4;
    public const int OpenNoMutex = 0x8000;

    public const int TypeInteger = 1;
    public const int TypeReal = 2;
    public const int TypeText = 3;
    public const int TypeBlob = 4;
    public const int TypeNull = 5;

    public const uint PreparePersistent = 1;
    public const byte EncodingUtf8 = 1;

    /// <summary>SQLITE_TRANSIENT: SQLite copies the value before the call returns.</summary>
    public static readonly nint Transient = -1;

    public readonly delegate* unmanaged<byte*> sqlite3_libversion = (delegate* unmanaged<byte*>)Export(library);
    public readonly delegate* unmanaged<int> sqlite3_libversion_number = (delegate* unmanaged<int>)Export(library);
    public readonly delegate* unmanaged<byte*> sqlite3_sourceid = (delegate* unmanaged<byte*>)Export(library);
    public readonly delegate* unmanaged<int, byte*> sqlite3_compileoption_get = (delegate* unmanaged<int, byte*>)Export(library);
    public readonly delegate* unmanaged<byte*, Vfs*> sqlite3_vfs_find = (delegate* unmanaged<byte*, Vfs*>)Export(library);
    public readonly delegate* unmanaged<Vfs*, int, int> sqlite3_vfs_register = (delegate* unmanaged<Vfs*, int, int>)Export(library);
    public readonly delegate* unmanaged<byte*, nint*, int, byte*, int> sqlite3_open_v2 =
        (delegate* unmanaged<byte*, nint*, int, byte*, int>)Export(library);
    public readonly delegate* unmanaged<byte*, nint> sqlite3_database_file_object = (delegate* unmanaged<byte*, nint>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_db_release_memory = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_db_cacheflush = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_close = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_close_v2 = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, void> sqlite3_interrupt = (delegate* unmanaged<nint, void>)Export(library);

    private readonly VariadicFunction _testControl = new(Export(library, "sqlite3_test_control"));
    private readonly VariadicFunction _config = new(Export(library, "sqlite3_config"));
    private readonly VariadicFunction _dbConfig = new(Export(library, "sqlite3_db_config"));

    /// <summary>The operating system's error code of the last failure to open or access a file.</summary>
    public readonly delegate* unmanaged<nint, int> sqlite3_system_errno = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<long, long> sqlite3_soft_heap_limit64 = (delegate* unmanaged<long, long>)Export(library);
    public readonly delegate* unmanaged<long> sqlite3_memory_used = (delegate* unmanaged<long>)Export(library);
    public readonly delegate* unmanaged<nint, int, int> sqlite3_extended_result_codes =
        (delegate* unmanaged<nint, int, int>)Export(library);
    public readonly delegate* unmanaged<nint, byte*> sqlite3_errmsg = (delegate* unmanaged<nint, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int, int> sqlite3_busy_timeout = (delegate* unmanaged<nint, int, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, int, int> sqlite3_limit = (delegate* unmanaged<nint, int, int, int>)Export(library);

    public readonly delegate* unmanaged<nint, byte*, int, void*, int> sqlite3_file_control =
        (delegate* unmanaged<nint, byte*, int, void*, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, int*, int*, int, int> sqlite3_db_status =
        (delegate* unmanaged<nint, int, int*, int*, int, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_get_autocommit = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_changes = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_total_changes = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, long> sqlite3_last_insert_rowid = (delegate* unmanaged<nint, long>)Export(library);
    public readonly delegate* unmanaged<nint, long, void> sqlite3_set_last_insert_rowid =
        (delegate* unmanaged<nint, long, void>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, int, int*, int*, int> sqlite3_wal_checkpoint_v2 =
        (delegate* unmanaged<nint, byte*, int, int*, int*, int>)Export(library);
    public readonly delegate* unmanaged<nint, WalCallback, nint, nint> sqlite3_wal_hook =
        (delegate* unmanaged<nint, WalCallback, nint, nint>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, nint, byte*, nint> sqlite3_backup_init =
        (delegate* unmanaged<nint, byte*, nint, byte*, nint>)Export(library);
    public readonly delegate* unmanaged<nint, int, int> sqlite3_backup_step = (delegate* unmanaged<nint, int, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_backup_finish = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_extended_errcode = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, AuthorizeCallback, nint, int> sqlite3_set_authorizer =
        (delegate* unmanaged<nint, AuthorizeCallback, nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, delegate* unmanaged<nint, int>, nint, void> sqlite3_progress_handler =
        (delegate* unmanaged<nint, int, delegate* unmanaged<nint, int>, nint, void>)Export(library);
    public readonly delegate* unmanaged<nint, uint, TraceCallback, nint, int> sqlite3_trace_v2 =
        (delegate* unmanaged<nint, uint, TraceCallback, nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, UpdateCallback, nint, nint> sqlite3_update_hook =
        (delegate* unmanaged<nint, UpdateCallback, nint, nint>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, int, int, nint, nint, nint, nint, nint, int> sqlite3_create_function_v2 =
        (delegate* unmanaged<nint, byte*, int, int, nint, nint, nint, nint, nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, int, nint, CollationCallback, nint, int> sqlite3_create_collation_v2 =
        (delegate* unmanaged<nint, byte*, int, nint, CollationCallback, nint, int>)Export(library);

    /// <summary>The memory of an aggregate function for the current group: zeros at the first call, and null if there is none.</summary>
    public readonly delegate* unmanaged<nint, int, void*> sqlite3_aggregate_context =
        (delegate* unmanaged<nint, int, void*>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, Module*, nint, nint, int> sqlite3_create_module_v2 =
        (delegate* unmanaged<nint, byte*, Module*, nint, nint, int>)Export(library);

    /// <summary>Removes all modules that are not in a null-terminated list.</summary>
    public readonly delegate* unmanaged<nint, byte**, int> sqlite3_drop_modules = (delegate* unmanaged<nint, byte**, int>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, int> sqlite3_declare_vtab = (delegate* unmanaged<nint, byte*, int>)Export(library);
    public readonly delegate* unmanaged<int, nint> sqlite3_malloc = (delegate* unmanaged<int, nint>)Export(library);
    public readonly delegate* unmanaged<nint, ulong, nint> sqlite3_realloc64 = (delegate* unmanaged<nint, ulong, nint>)Export(library);
    public readonly delegate* unmanaged<ExtensionEntry, int> sqlite3_auto_extension =
        (delegate* unmanaged<ExtensionEntry, int>)Export(library);
    public readonly delegate* unmanaged<ExtensionEntry, int> sqlite3_cancel_auto_extension =
        (delegate* unmanaged<ExtensionEntry, int>)Export(library);
    public readonly delegate* unmanaged<nint, void> sqlite3_free = (delegate* unmanaged<nint, void>)Export(library);
    public readonly delegate* unmanaged<nint, nint> sqlite3_user_data = (delegate* unmanaged<nint, nint>)Export(library);
    public readonly delegate* unmanaged<nint, int, void*> sqlite3_get_auxdata = (delegate* unmanaged<nint, int, void*>)Export(library);
    public readonly delegate* unmanaged<nint, int, void*, nint, void> sqlite3_set_auxdata =
        (delegate* unmanaged<nint, int, void*, nint, void>)Export(library);
    public readonly delegate* unmanaged<nint, long> sqlite3_value_int64 = (delegate* unmanaged<nint, long>)Export(library);
    public readonly delegate* unmanaged[SuppressGCTransition]<nint, int> sqlite3_value_type =
        (delegate* unmanaged[SuppressGCTransition]<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_value_numeric_type = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, double> sqlite3_value_double = (delegate* unmanaged<nint, double>)Export(library);
    public readonly delegate* unmanaged<nint, byte*> sqlite3_value_text = (delegate* unmanaged<nint, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, byte*> sqlite3_value_blob = (delegate* unmanaged<nint, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_value_bytes = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, PreupdateCallback, nint, nint> sqlite3_preupdate_hook =
        (delegate* unmanaged<nint, PreupdateCallback, nint, nint>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_preupdate_count = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_preupdate_blobwrite = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, nint*, int> sqlite3_preupdate_old =
        (delegate* unmanaged<nint, int, nint*, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, nint*, int> sqlite3_preupdate_new =
        (delegate* unmanaged<nint, int, nint*, int>)Export(library);
    public readonly delegate* unmanaged<nint, long, void> sqlite3_result_int64 = (delegate* unmanaged<nint, long, void>)Export(library);
    public readonly delegate* unmanaged<nint, double, void> sqlite3_result_double =
        (delegate* unmanaged<nint, double, void>)Export(library);
    public readonly delegate* unmanaged<nint, nint, void> sqlite3_result_value = (delegate* unmanaged<nint, nint, void>)Export(library);
    public readonly delegate* unmanaged<nint, void*, ulong, nint, void> sqlite3_result_blob64 =
        (delegate* unmanaged<nint, void*, ulong, nint, void>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, ulong, nint, byte, void> sqlite3_result_text64 =
        (delegate* unmanaged<nint, byte*, ulong, nint, byte, void>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, int, void> sqlite3_result_error =
        (delegate* unmanaged<nint, byte*, int, void>)Export(library);
    public readonly delegate* unmanaged<nint, int, void> sqlite3_result_error_code = (delegate* unmanaged<nint, int, void>)Export(library);
    public readonly delegate* unmanaged<nint, void> sqlite3_result_error_toobig = (delegate* unmanaged<nint, void>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, int, uint, nint*, byte**, int> sqlite3_prepare_v3 =
        (delegate* unmanaged<nint, byte*, int, uint, nint*, byte**, int>)Export(library);

    private readonly delegate* unmanaged<nint, int> _step = (delegate* unmanaged<nint, int>)Export(library, "sqlite3_step");

    public readonly delegate* unmanaged<nint, int> sqlite3_reset = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_clear_bindings = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_finalize = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, nint, nint> sqlite3_next_stmt = (delegate* unmanaged<nint, nint, nint>)Export(library);
    public readonly delegate* unmanaged<nint, byte*> sqlite3_sql = (delegate* unmanaged<nint, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_stmt_readonly = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_stmt_isexplain = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, int, int> sqlite3_stmt_status =
        (delegate* unmanaged<nint, int, int, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_bind_parameter_count = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*> sqlite3_bind_parameter_name =
        (delegate* unmanaged<nint, int, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int, int> sqlite3_bind_null = (delegate* unmanaged<nint, int, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, nint, int> sqlite3_bind_value =
        (delegate* unmanaged<nint, int, nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, long, int> sqlite3_bind_int64 =
        (delegate* unmanaged<nint, int, long, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, double, int> sqlite3_bind_double =
        (delegate* unmanaged<nint, int, double, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*, ulong, nint, byte, int> sqlite3_bind_text64 =
        (delegate* unmanaged<nint, int, byte*, ulong, nint, byte, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*, ulong, nint, int> sqlite3_bind_blob64 =
        (delegate* unmanaged<nint, int, byte*, ulong, nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, void*, byte*, nint, int> sqlite3_bind_pointer =
        (delegate* unmanaged<nint, int, void*, byte*, nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int> sqlite3_column_count = (delegate* unmanaged<nint, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*> sqlite3_column_name = (delegate* unmanaged<nint, int, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*> sqlite3_column_decltype = (delegate* unmanaged<nint, int, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*> sqlite3_column_table_name =
        (delegate* unmanaged<nint, int, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*> sqlite3_column_origin_name =
        (delegate* unmanaged<nint, int, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, byte*, byte*, byte*, byte**, byte**, int*, int*, int*, int> sqlite3_table_column_metadata =
        (delegate* unmanaged<nint, byte*, byte*, byte*, byte**, byte**, int*, int*, int*, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, int> sqlite3_column_type = (delegate* unmanaged<nint, int, int>)Export(library);
    public readonly delegate* unmanaged<nint, int, long> sqlite3_column_int64 = (delegate* unmanaged<nint, int, long>)Export(library);
    public readonly delegate* unmanaged<nint, int, double> sqlite3_column_double = (delegate* unmanaged<nint, int, double>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*> sqlite3_column_text = (delegate* unmanaged<nint, int, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int, byte*> sqlite3_column_blob = (delegate* unmanaged<nint, int, byte*>)Export(library);
    public readonly delegate* unmanaged<nint, int, nint> sqlite3_column_value = (delegate* unmanaged<nint, int, nint>)Export(library);
    public readonly delegate* unmanaged<nint, int, int> sqlite3_column_bytes = (delegate* unmanaged<nint, int, int>)Export(library);

    /// <summary>Finds the function with the name of the field that is initialized.</summary>
    private static void* Export(nint library, [CallerMemberName] string name = "") => (void*)NativeLibrary.GetExport(library, name);

    /// <summary>Converts a C string owned by SQLite to a managed string; empty for null.</summary>
    public static string Text(byte* text) => Marshal.PtrToStringUTF8((nint)text) ?? "";

    /// <summary>struct sqlite3_vfs, version 3.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct Vfs
    {
        public int Version;
        public int FileStructBytes;
        public int PathBytesMax;
        public nint Next;
        public byte* Name;
        public nint AppData;
        public nint Open;
        public nint Delete;
        public nint Access;
        public nint FullPathname;
        public nint DlOpen;
        public nint DlError;
        public nint DlSym;
        public nint DlClose;
        public nint Randomness;
        public nint Sleep;
        public delegate* unmanaged<Vfs*, double*, int> CurrentTime;
        public nint GetLastError;
        public delegate* unmanaged<Vfs*, long*, int> CurrentTimeInt64;
        public delegate* unmanaged<Vfs*, byte*, nint, int> SetSystemCall;
        public delegate* unmanaged<Vfs*, byte*, nint> GetSystemCall;
        public nint NextSystemCall;
    }

    /// <summary>Opens a file; see <c>sqlite3_open_v2</c>.</summary>
    public int Open(string path, out nint database, int flags, string? vfsName = null)
    {
        fixed (byte* text = Encoding.UTF8.GetBytes(path + "\0"))
        fixed (byte* vfs = vfsName is null ? null : Encoding.UTF8.GetBytes(vfsName + "\0"))
        fixed (nint* opened = &database)
        {
            return sqlite3_open_v2(text, opened, flags, vfs);
        }
    }

    /// <summary>Begins to copy the pages of one connection's database to another's; see <c>sqlite3_backup_init</c>.</summary>
    /// <param name="pragma">A statement that configures the target first, in UTF-8.</param>
    /// <param name="backup">The handle for <c>sqlite3_backup_step</c>; 0 after an error.</param>
    /// <returns>SQLite's result code.</returns>
    public int BeginBackup(nint source, nint target, ReadOnlySpan<byte> pragma, out nint backup)
    {
        backup = 0;
        fixed (byte* text = pragma)
        fixed (byte* main = "main\0"u8)
        {
            var code = Prepare(target, text, pragma.Length, 0, out var statement, out _);
            if (code != Ok)
            {
                return code;
            }

            // An error of the step is also the result of finalizing.
            _ = Step(statement);
            code = sqlite3_finalize(statement);
            if (code != Ok)
            {
                return code;
            }

            backup = sqlite3_backup_init(target, main, source, main);
            return backup == 0 ? sqlite3_extended_errcode(target) : Ok;
        }
    }

    /// <summary>sqlite3_test_control, for an option that takes an int and a pointer.</summary>
    public int TestControl(int option, int value, nint pointer) => _testControl.Call(option, value, pointer, 0);

    /// <summary>sqlite3_config, for an option that takes a pointer, and zeros after it. Must be called before SQLite is used.</summary>
    public int Configure(int option, nint pointer) => _config.Call(option, pointer, 0, 0);

    /// <summary>sqlite3_db_config, for an option that takes an int and a pointer for its new value.</summary>
    public int ConfigureConnection(nint database, int option, int value, int* now) =>
        _dbConfig.CallWithTwoFixed(database, option, value, (nint)now);

    /// <summary>Sets the memory that a new connection reserves for small allocations, in slots of SQLite's default size.</summary>
    public int SetLookaside(nint database, int slotCount) =>
        _dbConfig.CallWithTwoFixed(database, SqliteConfig.Lookaside, a: 0, b: 1200, c: slotCount);

    /// <summary>Executes a statement up to its next row; see <c>sqlite3_step</c>.</summary>
    public int Step(nint statement)
    {
        using var utc = new UtcScope();
        return _step(statement);
    }

    /// <summary>The rows that a statement has scanned without an index, or to build a temporary one, since the last call.</summary>
    public long TakeScannedRows(nint statement)
    {
        const int StatusFullScanStep = 1;
        const int StatusAutomaticIndex = 3;
        long scanned = (uint)sqlite3_stmt_status(statement, StatusFullScanStep, 1);
        return scanned + (uint)sqlite3_stmt_status(statement, StatusAutomaticIndex, 1);
    }

    /// <summary>How often SQLite has compiled a statement again, usually because the schema had changed.</summary>
    public int RecompileCount(nint statement)
    {
        const int StatusReprepare = 5;
        return sqlite3_stmt_status(statement, StatusReprepare, 0);
    }

    /// <summary>The bytes of memory that a compiled statement uses.</summary>
    public int MemoryOf(nint statement)
    {
        const int StatusMemoryUsed = 99;
        return sqlite3_stmt_status(statement, StatusMemoryUsed, 0);
    }

    /// <summary>Compiles a statement; see <c>sqlite3_prepare_v3</c>.</summary>
    public int Prepare(nint database, byte* sql, int bytes, uint flags, out nint statement, out byte* tail)
    {
        fixed (nint* prepared = &statement)
        fixed (byte** rest = &tail)
        {
            // The query planner may evaluate constant expressions.
            using var utc = new UtcScope();
            return sqlite3_prepare_v3(database, sql, bytes, flags, prepared, rest);
        }
    }

    /// <summary>A value of a row before the change; see <c>sqlite3_preupdate_old</c>.</summary>
    public int PreupdateOld(nint database, int column, out nint value)
    {
        fixed (nint* found = &value)
        {
            return sqlite3_preupdate_old(database, column, found);
        }
    }

    /// <summary>A value of a row after the change; see <c>sqlite3_preupdate_new</c>.</summary>
    public int PreupdateNew(nint database, int column, out nint value)
    {
        fixed (nint* found = &value)
        {
            return sqlite3_preupdate_new(database, column, found);
        }
    }

    /// <summary>struct sqlite3_module, version 0: a read-only virtual table.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct Module
    {
        public int Version;
        public nint Create;
        public delegate* unmanaged<nint, nint, int, byte**, VirtualTable**, byte**, int> Connect;
        public delegate* unmanaged<VirtualTable*, IndexInfo*, int> BestIndex;
        public delegate* unmanaged<VirtualTable*, int> Disconnect;
        public delegate* unmanaged<VirtualTable*, int> Destroy;
        public delegate* unmanaged<VirtualTable*, Cursor**, int> Open;
        public delegate* unmanaged<Cursor*, int> Close;
        public delegate* unmanaged<Cursor*, int, byte*, int, nint*, int> Filter;
        public delegate* unmanaged<Cursor*, int> Next;
        public delegate* unmanaged<Cursor*, int> Eof;
        public delegate* unmanaged<Cursor*, nint, int, int> Column;
        public delegate* unmanaged<Cursor*, long*, int> Rowid;
        public nint Update;
        public nint Begin;
        public nint Sync;
        public nint Commit;
        public nint Rollback;
        public nint FindFunction;
        public nint Rename;
    }

    /// <summary>struct sqlite3_vtab, followed by the fields of <see cref="QueryTable"/>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct VirtualTable
    {
        public nint Module;
        public int ReferenceCount;
        public byte* ErrorMessage;
        public nint Database;

        /// <summary><see cref="SqliteLibrary.Context"/>.</summary>
        public nint Library;
    }

    /// <summary>struct sqlite3_vtab_cursor, followed by the fields of <see cref="QueryTable"/>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct Cursor
    {
        public VirtualTable* Table;
        public nint Statement;
        public int IsAtEnd;
        public long Rowid;
        public long LastRootPage;
    }

    /// <summary>struct sqlite3_index_info.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct IndexInfo
    {
        public int ConstraintCount;
        public IndexConstraint* Constraints;
        public int OrderByCount;
        public nint OrderBy;
        public IndexConstraintUsage* ConstraintUsage;
        public int IndexNumber;
        public nint IndexText;
        public int MustFreeIndexText;
        public int IsOrdered;
        public double EstimatedCost;
        public long EstimatedRows;
    }

    /// <summary>struct sqlite3_index_constraint.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct IndexConstraint
    {
        public int Column;
        public byte Operator;
        public byte IsUsable;
        public int TermOffset;
    }

    /// <summary>struct sqlite3_index_constraint_usage.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct IndexConstraintUsage
    {
        public int Argument;
        public byte IsOmitted;
    }
}
