using System.Runtime.InteropServices;
using System.Text;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// A virtual table with the rows of <c>sqlite_master</c>, without the internal tables. Unlike a view or a subquery it has rowids, which
/// some tools sort by. See <see cref="SchemaListing"/>.
/// <para>
/// Rowids and root pages are numbered without gaps. The stored numbers depend on the internal tables, which backups lack, so a write that
/// read them would have a different result during a restore.
/// </para>
/// </summary>
internal static unsafe class SchemaTable
{
    /// <summary>The module's name. Every connection can query it like a table without creating one.</summary>
    public const string Name = "distdb_schema";

    /// <summary>The query that its cursors run.</summary>
    public static readonly string Query =
        $"SELECT type, name, tbl_name, rootpage, sql FROM main.sqlite_master WHERE {SchemaListing.IsListed} AND "
        + SchemaListing.IsOfUser("tbl_name");

    private const int RootPageColumn = 3;

    private static readonly byte[] _query = Encoding.UTF8.GetBytes(Query);

    private static readonly Sqlite3.Module* _module = QueryTable.CreateModule(&Connect, &BestIndex, &Filter, &Next, &Column);

    public static void Register(SqliteLibrary library, nint database) => QueryTable.Register(library, database, Name, _module);

    [UnmanagedCallersOnly]
    private static int Connect(nint database, nint context, int count, byte** arguments, Sqlite3.VirtualTable** result, byte** error) =>
        QueryTable.Connect(database, context, "CREATE TABLE x(type TEXT, name TEXT, tbl_name TEXT, rootpage INT, sql TEXT)"u8, result);

    [UnmanagedCallersOnly]
    private static int BestIndex(Sqlite3.VirtualTable* table, Sqlite3.IndexInfo* info)
    {
        // Without an estimate, SQLite would read the schema again for every row of other tables.
        info->EstimatedCost = 100;
        info->EstimatedRows = 100;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Filter(Sqlite3.Cursor* cursor, int index, byte* text, int count, nint* arguments)
    {
        cursor->Rowid = 0;

        // In SQLite, the first page is that of the schema.
        cursor->LastRootPage = 1;
        var code = QueryTable.Prepare(cursor, _query);
        return code == Sqlite3.Ok ? Step(cursor) : code;
    }

    [UnmanagedCallersOnly]
    private static int Next(Sqlite3.Cursor* cursor) => Step(cursor);

    private static int Step(Sqlite3.Cursor* cursor)
    {
        var code = QueryTable.SqliteOf(cursor->Table).Step(cursor->Statement);
        cursor->IsAtEnd = code == Sqlite3.Row ? 0 : 1;
        cursor->Rowid++;
        cursor->LastRootPage += code == Sqlite3.Row && HasRootPage(cursor) ? 1 : 0;
        return code is Sqlite3.Row or Sqlite3.Done ? Sqlite3.Ok : code;
    }

    private static bool HasRootPage(Sqlite3.Cursor* cursor) =>
        QueryTable.SqliteOf(cursor->Table).sqlite3_column_int64(cursor->Statement, RootPageColumn) != 0;

    [UnmanagedCallersOnly]
    private static int Column(Sqlite3.Cursor* cursor, nint context, int column)
    {
        var sqlite = QueryTable.SqliteOf(cursor->Table);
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
}
