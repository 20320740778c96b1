using System.Runtime.InteropServices;
using DistDb.Data.Core;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Replaces <c>last_insert_rowid()</c>, <c>changes()</c> and <c>total_changes()</c> by functions that return the values of the client's
/// connection, because many clients share a SQLite connection.
/// <para>
/// Within a statement that writes, rows and triggers change SQLite's own values, and SQLite restores them after each trigger. They are
/// therefore set to marker values before the statement, and the functions return the client's value while SQLite has the marker.
/// </para>
/// </summary>
internal sealed unsafe class CounterFunctions(Connection connection)
{
    /// <summary>No row can have this rowid (<see cref="Connection.ReservedRowidUsed"/>).</summary>
    private const long RowidMarker = long.MaxValue;

    /// <summary>
    /// The marker for this and all higher numbers of changes; lower ones are their own marker. SQLite's count can only be set by changing
    /// that many rows. This value is small enough to be fast, and is unlikely to equal the count of a statement in a trigger.
    /// </summary>
    private const long ChangesMarkerMax = 251;

    private readonly InternalStatement _setChanges = connection.KeepInternal(
        "WITH RECURSIVE n(i) AS (SELECT 1 WHERE ?1 > 0 UNION ALL SELECT i + 1 FROM n WHERE i < ?1) "
            + "INSERT INTO _distdb_state SELECT s.* FROM _distdb_state AS s, n WHERE true ON CONFLICT (id) DO UPDATE SET pin = pin"
    );

    // During a statement that writes: SQLite's values before it.
    private (long LastInsertId, int TotalChanges)? _before;

    /// <summary>The client's values, before and after each statement; null to use SQLite's.</summary>
    public SessionCounters? Values { get; set; }

    /// <summary>The last rowid that the last writing statement has inserted; null if there was none, or no <see cref="Values"/>.</summary>
    public long? InsertedRowid { get; private set; }

    private long ChangesMarker => Math.Min(Values?.Changes ?? 1, ChangesMarkerMax);

    /// <summary>Registers the functions. The context is a handle to the <see cref="Connection"/>.</summary>
    public static void Register(Sqlite3 sqlite, nint database, nint connection)
    {
        SqlFunction.Register(sqlite, database, "last_insert_rowid"u8, arguments: 0, SqlFunction.Flags, connection, CallLastInsertRowid);
        SqlFunction.Register(sqlite, database, "changes"u8, arguments: 0, SqlFunction.Flags, connection, CallChanges);
        SqlFunction.Register(sqlite, database, "total_changes"u8, arguments: 0, SqlFunction.Flags, connection, CallTotalChanges);
    }

    /// <summary>
    /// Sets SQLite's number of changes back to an earlier value, if the next statement would see it. That takes as long as changing that
    /// many rows, but the statements of clients have <see cref="Values"/> instead.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public void RestoreChanges(long count)
    {
        if (Values is null && connection.Changes != count)
        {
            _setChanges.Bind(1, count).Run();
        }
    }

    /// <summary>Must be called before a statement that writes.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public void BeginWrite()
    {
        InsertedRowid = null;
        if (Values is null)
        {
            return;
        }

        if (connection.Changes != ChangesMarker)
        {
            _setChanges.Bind(1, ChangesMarker).Run();
        }

        _before = (connection.LastInsertId, connection.TotalChanges);
        connection.LastInsertId = RowidMarker;
    }

    /// <summary>Must be called after each statement. Updates <see cref="Values"/> if it has written.</summary>
    /// <param name="hasFailed">Whether the statement will be rolled back.</param>
    public void EndWrite(StatementKind kind, bool hasFailed)
    {
        if (_before is not { } before)
        {
            return;
        }

        var changes =
            kind != StatementKind.RowWrite ? Changes()
            : hasFailed ? 0
            : connection.Changes;
        Values = new(LastInsertRowid(), changes);
        _before = null;
        if (connection.LastInsertId == RowidMarker)
        {
            connection.LastInsertId = before.LastInsertId;
        }
        else
        {
            InsertedRowid = connection.LastInsertId;
        }
    }

    private long? LastInsertRowid() =>
        Values is not null && (_before is null || connection.LastInsertId == RowidMarker)
            ? Values.LastInsertRowid
            : connection.LastInsertId;

    private long? Changes() =>
        (Values, _before) switch
        {
            (null, _) => connection.Changes,
            (_, null) => Values.Changes,
            _ when connection.Changes != ChangesMarker => connection.Changes,

            // The marker for an unknown number is 1, which is common in triggers.
            ({ Changes: null }, { } before) when before.TotalChanges != connection.TotalChanges => connection.Changes,
            _ => Values.Changes,
        };

    private static void CallLastInsertRowid(Sqlite3 sqlite, nint context, int count, nint* arguments) =>
        Return(sqlite, context, Of(sqlite, context).LastInsertRowid(), "last_insert_rowid()", "inserted a row", "last_insert_id");

    private static void CallChanges(Sqlite3 sqlite, nint context, int count, nint* arguments) =>
        Return(sqlite, context, Of(sqlite, context).Changes(), "changes()", "was an INSERT, UPDATE or DELETE", "rows_affected");

    private static void CallTotalChanges(Sqlite3 sqlite, nint context, int count, nint* arguments) =>
        Of(sqlite, context).ReturnTotalChanges(sqlite, context);

    private void ReturnTotalChanges(Sqlite3 sqlite, nint context)
    {
        if (connection.Authorizer.IsInWrite)
        {
            // The log does not contain the total, so a replica could not repeat the write.
            connection.Authorizer.RefuseOwnStateFunction();
            SqlFunction.Fail(sqlite, context, "not authorized");
        }
        else if (Values?.TotalChanges is { } total)
        {
            sqlite.sqlite3_result_int64(context, total);
        }
        else
        {
            SqlFunction.Fail(
                sqlite,
                context,
                "total_changes() is unknown, because this request has no connection, or calls the function through a view. Call it in the "
                    + "query itself, or add up \"rows_affected\" of the earlier responses."
            );
        }
    }

    private static void Return(Sqlite3 sqlite, nint context, long? value, string function, string source, string field)
    {
        if (value is { } known)
        {
            sqlite.sqlite3_result_int64(context, known);
            return;
        }

        SqlFunction.Fail(
            sqlite,
            context,
            $"{function} is unknown: no earlier statement of this request {source}, and the request has no connection, or one whose last "
                + "write had an unknown outcome, or whose last row is tentative and has no INTEGER PRIMARY KEY. Send both statements in "
                + $"one transaction, or use \"{field}\" of the earlier response."
        );
    }

    private static CounterFunctions Of(Sqlite3 sqlite, nint context) =>
        ((Connection)GCHandle.FromIntPtr(sqlite.sqlite3_user_data(context)).Target!).Counters;
}
