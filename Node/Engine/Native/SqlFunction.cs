using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using System.Text;

namespace DistDb.Node.Engine.Native;

/// <summary>Registers SQL functions on a connection.</summary>
internal static unsafe class SqlFunction
{
    /// <summary>SQLITE_UTF8 | SQLITE_INNOCUOUS: column defaults, triggers and views may call the function.</summary>
    public const int Flags = 0x1 | 0x200000;

    /// <summary>SQLITE_DETERMINISTIC: indexes and generated columns may call it too.</summary>
    public const int Deterministic = 0x800;

    /// <summary>
    /// SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_DIRECTONLY: only statements may call the function, and nothing that is stored in the
    /// schema.
    /// </summary>
    public const int OnlyInStatements = 0x1 | Deterministic | 0x80000;

    /// <summary>SQLITE_INTERNAL.</summary>
    private const int InternalError = 2;

    /// <summary>
    /// The delegates that SQLite calls. Each library has its own, because a callback cannot tell which library called it. They are never
    /// released.
    /// </summary>
    private static readonly ConcurrentDictionary<(Sqlite3 Sqlite, Implementation Function), NativeFunction> _functions = new();

    private static readonly ConcurrentDictionary<(Sqlite3 Sqlite, Completion Function), NativeCompletion> _completions = new();

    /// <summary>The exception with which a function has just failed on this thread, or null.</summary>
    [ThreadStatic]
    private static ExceptionDispatchInfo? _bug;

    /// <summary>
    /// An SQL function, or the part of an aggregate function that processes a row. A <see cref="FormatException"/> or
    /// <see cref="OverflowException"/> ends the statement with its message; for others, see <see cref="ThrowIfBug"/>.
    /// </summary>
    /// <param name="sqlite">The library that calls it.</param>
    /// <param name="context">Receives the result (sqlite3_context).</param>
    /// <param name="arguments">The arguments (sqlite3_value).</param>
    public delegate void Implementation(Sqlite3 sqlite, nint context, int count, nint* arguments);

    /// <summary>The part of an aggregate function that returns the result after the last row.</summary>
    /// <param name="sqlite">The library that calls it.</param>
    /// <param name="context">Receives the result (sqlite3_context).</param>
    public delegate void Completion(Sqlite3 sqlite, nint context);

    [UnmanagedFunctionPointer(CallingConvention.Cdecl)]
    private delegate void NativeFunction(nint context, int count, nint* arguments);

    [UnmanagedFunctionPointer(CallingConvention.Cdecl)]
    private delegate void NativeCompletion(nint context);

    /// <summary>Registers a function. Replaces a built-in function with the same name.</summary>
    /// <param name="name">The function's name in UTF-8.</param>
    /// <param name="flags">At least <see cref="Flags"/> or <see cref="OnlyInStatements"/>.</param>
    /// <param name="context">The result of <see cref="Sqlite3.sqlite3_user_data"/> in the function.</param>
    /// <param name="function">A static method, or a delegate that all connections share.</param>
    public static void Register(
        Sqlite3 sqlite,
        nint database,
        ReadOnlySpan<byte> name,
        int arguments,
        int flags,
        nint context,
        Implementation function
    ) => Create(sqlite, database, name, arguments, flags, context, PointerTo(sqlite, function), step: 0, finish: 0);

    /// <summary>Registers an aggregate function with one argument.</summary>
    /// <param name="name">The function's name in UTF-8.</param>
    /// <param name="flags">As in <see cref="Register"/>.</param>
    /// <param name="step">Called for each row; a static method.</param>
    /// <param name="finish">Called after the last row; a static method.</param>
    public static void RegisterAggregate(
        Sqlite3 sqlite,
        nint database,
        ReadOnlySpan<byte> name,
        int flags,
        Implementation step,
        Completion finish
    )
    {
        var last = _completions.GetOrAdd((sqlite, finish), static key => c => Finish(key.Sqlite, key.Function, c));
        Create(
            sqlite,
            database,
            name,
            arguments: 1,
            flags,
            context: 0,
            function: 0,
            PointerTo(sqlite, step),
            Marshal.GetFunctionPointerForDelegate(last)
        );
    }

    /// <summary>Ends the statement with an error.</summary>
    public static void Fail(Sqlite3 sqlite, nint context, string message)
    {
        var text = Encoding.UTF8.GetBytes(message);
        fixed (byte* bytes = text)
        {
            sqlite.sqlite3_result_error(context, bytes, text.Length);
        }
    }

    /// <summary>
    /// Ends the statement, and keeps an exception until SQLite has returned. An exception that passed through SQLite's code would end the
    /// process.
    /// </summary>
    public static void FailWithBug(Sqlite3 sqlite, nint context, Exception error) =>
        sqlite.sqlite3_result_error_code(context, KeepBug(error));

    /// <summary>Like <see cref="FailWithBug"/> for a virtual table, which must return this result code.</summary>
    public static int KeepBug(Exception error)
    {
        _bug = ExceptionDispatchInfo.Capture(error);
        return InternalError;
    }

    /// <summary>
    /// Throws the exception from <see cref="FailWithBug"/> if it caused this result code. If the bug were treated as an ordinary SQL error,
    /// two followers could agree on that result and undo an acknowledged write.
    /// </summary>
    public static void ThrowIfBug(int code)
    {
        if (code == InternalError && _bug is { } bug)
        {
            _bug = null;
            bug.Throw();
        }
    }

    private static nint PointerTo(Sqlite3 sqlite, Implementation function) =>
        Marshal.GetFunctionPointerForDelegate(
            _functions.GetOrAdd((sqlite, function), static key => (c, n, a) => Run(key.Sqlite, key.Function, c, n, a))
        );

    private static void Run(Sqlite3 sqlite, Implementation function, nint context, int count, nint* arguments)
    {
        try
        {
            function(sqlite, context, count, arguments);
        }
        catch (Exception e) when (e is FormatException or OverflowException)
        {
            Fail(sqlite, context, e.Message);
        }
        catch (Exception e)
        {
            FailWithBug(sqlite, context, e);
        }
    }

    private static void Finish(Sqlite3 sqlite, Completion function, nint context)
    {
        try
        {
            function(sqlite, context);
        }
        catch (Exception e)
        {
            FailWithBug(sqlite, context, e);
        }
    }

    private static void Create(
        Sqlite3 sqlite,
        nint database,
        ReadOnlySpan<byte> name,
        int arguments,
        int flags,
        nint context,
        nint function,
        nint step,
        nint finish
    )
    {
        fixed (byte* text = name)
        {
            var code = sqlite.sqlite3_create_function_v2(database, text, arguments, flags, context, function, step, finish, 0);
            if (code != Sqlite3.Ok)
            {
                throw new InvalidOperationException($"SQLite cannot register a function (code {code}).");
            }
        }
    }
}
