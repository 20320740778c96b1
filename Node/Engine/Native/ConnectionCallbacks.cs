using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>SQLite's callbacks for a connection. Their context is always a handle to the <see cref="Connection"/>.</summary>
internal static unsafe class ConnectionCallbacks
{
    /// <summary>Instructions between two checks of the time limit: about 20 microseconds, with less than 1% overhead.</summary>
    private const int InstructionsBetweenLooks = 1000;

    private const long ReservedRowid = long.MaxValue;
    private const long AutomergeRowid = 2;
    private const int ActionDelete = 9;
    private const int ActionUpdate = 23;

    /// <summary>
    /// Installs the callbacks. Called once for each connection, because installing the authorizer again would invalidate all prepared
    /// statements.
    /// </summary>
    public static void Install(Sqlite3 sqlite, nint database, nint connection)
    {
        _ = sqlite.sqlite3_set_authorizer(database, &Authorize, connection);
        sqlite.sqlite3_progress_handler(database, InstructionsBetweenLooks, &LookAtLimit, connection);
        _ = sqlite.sqlite3_update_hook(database, &RowChanged, connection);
    }

    /// <summary>
    /// Sets whether SQLite reports each row to <see cref="Connection.Capture"/> before it changes. Statements compiled before may not do
    /// so: DELETE without WHERE clears a table without visiting its rows.
    /// </summary>
    public static void InstallPreupdate(Sqlite3 sqlite, nint database, nint connection, bool isOn) =>
        _ = sqlite.sqlite3_preupdate_hook(database, isOn ? &RowChanging : null, connection);

    /// <summary>Makes SQLite set <see cref="Connection.WalPageCount"/>. This also turns its automatic checkpoints off.</summary>
    public static void InstallWalHook(Sqlite3 sqlite, nint database, nint connection) =>
        _ = sqlite.sqlite3_wal_hook(database, &Committed, connection);

    [UnmanagedCallersOnly]
    private static int Committed(nint context, nint database, byte* schema, int pages)
    {
        Target(context).WalPageCount = pages;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static void RowChanging(nint context, nint database, int action, byte* schema, byte* table, long oldRowid, long newRowid)
    {
        var connection = Target(context);
        try
        {
            // The only other schema is "temp".
            if (*schema == (byte)'m')
            {
                connection.Capture?.Add(action, table, oldRowid, newRowid);
            }
        }
        catch (Exception e)
        {
            connection.Errors.CallbackError ??= ExceptionDispatchInfo.Capture(e);
        }
    }

    [UnmanagedCallersOnly]
    private static int Authorize(nint context, int action, byte* first, byte* second, byte* schema, byte* source)
    {
        var connection = Target(context);
        try
        {
            return connection.Authorizer.Decide(
                (AuthorizerAction)action,
                MemoryMarshal.CreateReadOnlySpanFromNullTerminated(first),
                MemoryMarshal.CreateReadOnlySpanFromNullTerminated(second),
                MemoryMarshal.CreateReadOnlySpanFromNullTerminated(schema),
                hasSecond: second != null,
                isIndirect: source != null
            );
        }
        catch (Exception e)
        {
            connection.Errors.CallbackError ??= ExceptionDispatchInfo.Capture(e);
            return Sqlite3.Deny;
        }
    }

    [UnmanagedCallersOnly]
    private static int LookAtLimit(nint context)
    {
        var connection = Target(context);
        if (connection.Limit.IsArmed)
        {
            // Internal statements may run under locks.
            connection.Runtime.AllowPreemption();
        }

        return connection.Limit.IsReached ? 1 : 0;
    }

    [UnmanagedCallersOnly]
    private static void RowChanged(nint context, int action, byte* schema, byte* table, long rowid)
    {
        if (action == ActionUpdate && Target(context).WatchedRow is { } row && row.Rowid == rowid)
        {
            row.IsUpdated |= Sqlite3.Text(table) == row.Table;
        }

        if (rowid == ReservedRowid && action != ActionDelete)
        {
            Target(context).ReservedRowidUsed = true;
        }
        else if (
            rowid == AutomergeRowid
            && action != ActionDelete
            && MemoryMarshal.CreateReadOnlySpanFromNullTerminated(table).EndsWith("_stat"u8)
        )
        {
            Target(context).AutomergeWasSet = true;
        }
    }

    private static Connection Target(nint context) => (Connection)GCHandle.FromIntPtr(context).Target!;
}
