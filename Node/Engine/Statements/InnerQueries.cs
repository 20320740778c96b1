using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Vectors;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Applies the rules for a client's statement to the queries that run within it, such as the one with which a full-text table reads its
/// external content.
/// <para>The authorizer cannot do that alone. It sees such a query only when it is compiled, and virtual tables keep their compiled
/// queries. Nor can it tell the query from SQLite's own uses of <c>sqlite_master</c>. But SQLite's trace callback reports every statement
/// that starts, so this class compiles each reported query once more for the authorizer. Outside of writes, it only asks
/// <see cref="OpenedTables"/>, and only if the schema mentions a table that clients must not read.</para>
/// </summary>
internal sealed unsafe class InnerQueries(Connection connection)
{
    /// <summary>SQLITE_TRACE_STMT.</summary>
    private const uint TraceStatements = 1;

    /// <summary>Limits the characters of all remembered queries, because clients can cause any number of different ones.</summary>
    private const int AllowedLengthMax = 256 * 1024;

    private readonly HashSet<string> _allowed = [];
    private readonly OpenedTables _openedTables = new(connection);
    private int _allowedLength;
    private nint _outer;
    private GCHandle _self;

    /// <summary>Why the statement must be rolled back and its rows discarded, or null. Valid until <see cref="End"/>.</summary>
    public Failure? Failure { get; private set; }

    /// <summary>Runs a statement, or a part of it, and checks its inner queries meanwhile.</summary>
    /// <param name="run">Steps it, and returns why that has failed, or null.</param>
    /// <returns>Why its rows must be discarded, or null.</returns>
    public Failure? Watch(PreparedStatement statement, Func<Failure?> run)
    {
        Begin(statement);
        try
        {
            var failure = run();
            connection.Errors.ThrowIfCallbackFailed();
            return Failure ?? failure;
        }
        finally
        {
            End();
        }
    }

    /// <summary>Checks the inner queries of a statement that is about to run. <see cref="End"/> must follow.</summary>
    public void Begin(PreparedStatement statement)
    {
        if (!connection.Authorizer.IsInWrite && !_openedTables.MayReachForbiddenTable())
        {
            return;
        }

        (_outer, _self) = (statement.Handle, GCHandle.Alloc(this));
        _ = connection.Sqlite.sqlite3_trace_v2(connection.Handle, TraceStatements, &Started, GCHandle.ToIntPtr(_self));
    }

    /// <summary>Stops the checks, if they have begun.</summary>
    public void End()
    {
        if (_self.IsAllocated)
        {
            _ = connection.Sqlite.sqlite3_trace_v2(connection.Handle, 0, null, 0);
            _self.Free();
            Failure = null;
        }
    }

    /// <summary>Forgets which queries are allowed. Call it after the schema has changed, because they may use other views now.</summary>
    public void Forget()
    {
        _allowed.Clear();
        _allowedLength = 0;
        _openedTables.Forget(SchemaAddition.Everything);
    }

    [UnmanagedCallersOnly]
    private static int Started(uint kind, nint context, nint statement, byte* text)
    {
        ((InnerQueries)GCHandle.FromIntPtr(context).Target!).OnStarted(statement);
        return Sqlite3.Ok;
    }

    private void OnStarted(nint statement)
    {
        try
        {
            // Virtual tables write only to their own tables. Triggers are reported as a part of the outer statement.
            var isInnerQuery = statement != _outer && connection.Sqlite.sqlite3_stmt_readonly(statement) != 0;
            if (isInnerQuery && !connection.Authorizer.Bypass && Failure is null)
            {
                Check(Sqlite3.Text(connection.Sqlite.sqlite3_sql(statement)));
            }
        }
        catch (Exception e)
        {
            connection.Errors.CallbackError ??= ExceptionDispatchInfo.Capture(e);
        }
    }

    private void Check(string sql)
    {
        // Our own virtual tables read sqlite_master too, but return nothing that depends on the internal tables.
        if (_allowed.Contains(sql) || sql == SchemaTable.Query || sql == VectorSearch.FindIndex)
        {
            return;
        }

        Failure = connection.Authorizer.IsInWrite ? new SchemaCompiler(connection).FindFailureInWrite(sql) : null;
        Failure ??= _openedTables.Check(sql);
        if (_allowedLength > AllowedLengthMax)
        {
            Forget();
        }

        if (Failure is null)
        {
            _allowed.Add(sql);
            _allowedLength += sql.Length;
        }
        else if (!connection.Authorizer.IsForWrites)
        {
            // A reader sends its rows in batches, so it must be stopped before it gets any. On the writer, an interrupt would roll back
            // other clients' writes.
            connection.Interrupt();
        }
    }
}
