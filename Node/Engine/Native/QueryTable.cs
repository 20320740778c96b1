using System.Runtime.InteropServices;
using System.Text;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Native;

/// <summary>The common part of read-only virtual tables whose cursor runs a query on the same connection.</summary>
internal static unsafe class QueryTable
{
    /// <summary>SQLITE_ERROR.</summary>
    public const int Error = 1;

    /// <summary>SQLITE_CONSTRAINT, with which <c>xBestIndex</c> rejects a plan.</summary>
    public const int UnusablePlan = 19;

    /// <summary>Creates a module. SQLite uses it until the process ends.</summary>
    public static Sqlite3.Module* CreateModule(
        delegate* unmanaged<nint, nint, int, byte**, Sqlite3.VirtualTable**, byte**, int> connect,
        delegate* unmanaged<Sqlite3.VirtualTable*, Sqlite3.IndexInfo*, int> bestIndex,
        delegate* unmanaged<Sqlite3.Cursor*, int, byte*, int, nint*, int> filter,
        delegate* unmanaged<Sqlite3.Cursor*, int> next,
        delegate* unmanaged<Sqlite3.Cursor*, nint, int, int> column
    )
    {
        var module = (Sqlite3.Module*)NativeMemory.AllocZeroed((nuint)sizeof(Sqlite3.Module));
        module->Connect = connect;
        module->BestIndex = bestIndex;
        module->Disconnect = &Disconnect;
        module->Destroy = &Disconnect;
        module->Open = &Open;
        module->Close = &Close;
        module->Filter = filter;
        module->Next = next;
        module->Eof = &Eof;
        module->Column = column;
        module->Rowid = &Rowid;
        return module;
    }

    /// <summary>Adds a module, which the connection can then query like a table.</summary>
    public static void Register(SqliteLibrary library, nint database, string name, Sqlite3.Module* module)
    {
        fixed (byte* text = Encoding.UTF8.GetBytes(name + "\0"))
        {
            if (library.Api.sqlite3_create_module_v2(database, text, module, library.Context, 0) is var code and not Sqlite3.Ok)
            {
                throw new InvalidOperationException($"SQLite did not register the virtual table {name} (code {code}).");
            }
        }
    }

    /// <summary>Creates the table for SQLite's <c>xConnect</c>, and returns the result code.</summary>
    /// <param name="declaration">A UTF-8 literal with its <c>CREATE TABLE</c>.</param>
    public static int Connect(nint database, nint context, ReadOnlySpan<byte> declaration, Sqlite3.VirtualTable** result)
    {
        var sqlite = Target(context);
        fixed (byte* text = declaration)
        {
            if (sqlite.sqlite3_declare_vtab(database, text) is var code and not Sqlite3.Ok)
            {
                return code;
            }
        }

        var table = Allocate<Sqlite3.VirtualTable>(sqlite);
        if (table == null)
        {
            return SqliteErrors.NoMemory;
        }

        table->Database = database;
        table->Library = context;
        *result = table;
        return Sqlite3.Ok;
    }

    /// <summary>Replaces a cursor's query, and returns the result code.</summary>
    public static int Prepare(Sqlite3.Cursor* cursor, ReadOnlySpan<byte> query)
    {
        var sqlite = SqliteOf(cursor->Table);
        _ = sqlite.sqlite3_finalize(cursor->Statement);
        cursor->Statement = 0;
        fixed (byte* text = query)
        {
            return sqlite.Prepare(cursor->Table->Database, text, query.Length, 0, out cursor->Statement, out _);
        }
    }

    /// <summary>The library that has opened a table.</summary>
    public static Sqlite3 SqliteOf(Sqlite3.VirtualTable* table) => Target(table->Library);

    /// <summary>Uses SQLite's allocator, because SQLite frees some of these structures.</summary>
    private static T* Allocate<T>(Sqlite3 sqlite)
        where T : unmanaged
    {
        var memory = (T*)sqlite.sqlite3_malloc(sizeof(T));
        if (memory != null)
        {
            *memory = default;
        }

        return memory;
    }

    private static Sqlite3 Target(nint library) => ((SqliteLibrary)GCHandle.FromIntPtr(library).Target!).Api;

    [UnmanagedCallersOnly]
    private static int Disconnect(Sqlite3.VirtualTable* table)
    {
        SqliteOf(table).sqlite3_free((nint)table);
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Open(Sqlite3.VirtualTable* table, Sqlite3.Cursor** result)
    {
        *result = Allocate<Sqlite3.Cursor>(SqliteOf(table));
        return *result == null ? SqliteErrors.NoMemory : Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Close(Sqlite3.Cursor* cursor)
    {
        var sqlite = SqliteOf(cursor->Table);
        _ = sqlite.sqlite3_finalize(cursor->Statement);
        sqlite.sqlite3_free((nint)cursor);
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Eof(Sqlite3.Cursor* cursor) => cursor->IsAtEnd;

    [UnmanagedCallersOnly]
    private static int Rowid(Sqlite3.Cursor* cursor, long* rowid)
    {
        *rowid = cursor->Rowid;
        return Sqlite3.Ok;
    }
}
