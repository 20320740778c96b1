using System.Runtime.InteropServices;
using DistDb.Node.Commands;
using DistDb.Node.Database.Native;

namespace DistDb.Node.Database.Statements;

/// <summary>
/// A virtual table with the rows of <c>sqlite_master</c>, without the internal tables. Unlike a view or a subquery it has rowids, which
/// some tools sort by. See <see cref="SchemaListing"/>.
/// <para>
/// Rowids and root pages are numbered without gaps. The stored ones depend on the internal tables, which backups lack, so a write that
/// reads them would have another result in a restore.
/// </para>
/// </summary>
internal static unsafe class SchemaTable
{
    /// <summary>The module's name. Every connection can query it like a table without creating one.</summary>
    public const string Name = "distdb_schema";

    private const int RootPageColumn = 3;

    private static readonly byte* _name = (byte*)Marshal.StringToCoTaskMemUTF8(Name);
    private static readonly byte* _declaration = (byte*)
        Marshal.StringToCoTaskMemUTF8("CREATE TABLE x(type TEXT, name TEXT, tbl_name TEXT, rootpage INT, sql TEXT)");
    private static readonly byte* _query = QueryOf(SchemaListing.IsListed);
    private static readonly Sqlite3.Module* _module = Create(&Filter);

    // Nodes of version 0.4 list the record of an import, and a write must see the same rows on all nodes.
    private static readonly byte* _oldQuery = QueryOf(SchemaListing.IsOfUser("name"));
    private static readonly Sqlite3.Module* _oldModule = Create(&FilterAsOld);

    /// <summary>Registers or replaces the module on a connection, with the rules of a <see cref="ProtocolVersion"/>.</summary>
    public static void Register(SqliteLibrary library, nint database, int protocol = ProtocolVersion.Current)
    {
        var module = protocol >= ProtocolVersion.RowHashes ? _module : _oldModule;
        var code = library.Api.sqlite3_create_module_v2(database, _name, module, library.Context, 0);
        if (code != Sqlite3.Ok)
        {
            throw new InvalidOperationException($"SQLite did not register the virtual table {Name} (code {code}).");
        }
    }

    private static byte* QueryOf(string condition) =>
        (byte*)
            Marshal.StringToCoTaskMemUTF8(
                $"SELECT type, name, tbl_name, rootpage, sql FROM main.sqlite_master WHERE {condition} AND "
                    + SchemaListing.IsOfUser("tbl_name")
            );

    /// <summary>Creates the module. SQLite uses it until the process ends.</summary>
    private static Sqlite3.Module* Create(delegate* unmanaged<Sqlite3.Cursor*, int, byte*, int, nint*, int> filter)
    {
        var module = (Sqlite3.Module*)NativeMemory.AllocZeroed((nuint)sizeof(Sqlite3.Module));
        module->Connect = &Connect;
        module->BestIndex = &BestIndex;
        module->Disconnect = &Disconnect;
        module->Destroy = &Disconnect;
        module->Open = &Open;
        module->Close = &Close;
        module->Filter = filter;
        module->Next = &Next;
        module->Eof = &Eof;
        module->Column = &Column;
        module->Rowid = &Rowid;
        return module;
    }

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
    private static int Connect(nint database, nint context, int count, byte** arguments, Sqlite3.VirtualTable** result, byte** error)
    {
        var sqlite = Target(context);
        var code = sqlite.sqlite3_declare_vtab(database, _declaration);
        if (code != Sqlite3.Ok)
        {
            return code;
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

    [UnmanagedCallersOnly]
    private static int BestIndex(Sqlite3.VirtualTable* table, Sqlite3.IndexInfo* info)
    {
        // Without an estimate, SQLite would read the schema again for every row of other tables.
        info->EstimatedCost = 100;
        info->EstimatedRows = 100;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Disconnect(Sqlite3.VirtualTable* table)
    {
        Target(table->Library).sqlite3_free((nint)table);
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Open(Sqlite3.VirtualTable* table, Sqlite3.Cursor** result)
    {
        *result = Allocate<Sqlite3.Cursor>(Target(table->Library));
        return *result == null ? SqliteErrors.NoMemory : Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Close(Sqlite3.Cursor* cursor)
    {
        var sqlite = Target(cursor->Table->Library);
        _ = sqlite.sqlite3_finalize(cursor->Statement);
        sqlite.sqlite3_free((nint)cursor);
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Filter(Sqlite3.Cursor* cursor, int index, byte* text, int count, nint* arguments) => Begin(cursor, _query);

    [UnmanagedCallersOnly]
    private static int FilterAsOld(Sqlite3.Cursor* cursor, int index, byte* text, int count, nint* arguments) => Begin(cursor, _oldQuery);

    private static int Begin(Sqlite3.Cursor* cursor, byte* query)
    {
        var sqlite = Target(cursor->Table->Library);
        _ = sqlite.sqlite3_finalize(cursor->Statement);
        cursor->Statement = 0;
        cursor->Rowid = 0;

        // In SQLite, the first page is that of the schema.
        cursor->LastRootPage = 1;
        var code = sqlite.Prepare(cursor->Table->Database, query, -1, 0, out cursor->Statement, out _);
        return code == Sqlite3.Ok ? Step(cursor) : code;
    }

    [UnmanagedCallersOnly]
    private static int Next(Sqlite3.Cursor* cursor) => Step(cursor);

    private static int Step(Sqlite3.Cursor* cursor)
    {
        var code = Target(cursor->Table->Library).Step(cursor->Statement);
        cursor->IsAtEnd = code == Sqlite3.Row ? 0 : 1;
        cursor->Rowid++;
        cursor->LastRootPage += code == Sqlite3.Row && HasRootPage(cursor) ? 1 : 0;
        return code is Sqlite3.Row or Sqlite3.Done ? Sqlite3.Ok : code;
    }

    private static bool HasRootPage(Sqlite3.Cursor* cursor) =>
        Target(cursor->Table->Library).sqlite3_column_int64(cursor->Statement, RootPageColumn) != 0;

    [UnmanagedCallersOnly]
    private static int Eof(Sqlite3.Cursor* cursor) => cursor->IsAtEnd;

    [UnmanagedCallersOnly]
    private static int Column(Sqlite3.Cursor* cursor, nint context, int column)
    {
        var sqlite = Target(cursor->Table->Library);
        if (column == RootPageColumn && HasRootPage(cursor))
        {
            sqlite.sqlite3_result_int64(context, cursor->LastRootPage);
        }
        else
        {
            sqlite.sqlite3_result_value(context, sqlite.sqlite3_column_value(cursor->Statement, column));
        }

        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Rowid(Sqlite3.Cursor* cursor, long* rowid)
    {
        *rowid = cursor->Rowid;
        return Sqlite3.Ok;
    }
}
