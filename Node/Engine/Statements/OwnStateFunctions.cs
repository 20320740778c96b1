using System.Runtime.InteropServices;
using System.Text;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// On a writer, replaces functions that return the state of one SQLite connection, not content, by functions that fail. The authorizer
/// cannot reject them, because SQLite does not ask it about functions in column defaults.
/// </summary>
internal static unsafe class OwnStateFunctions
{
    private const string Version = "sqlite_version";

    private static readonly Dictionary<string, int> _argumentCounts = new(StringComparer.OrdinalIgnoreCase)
    {
        [Version] = 0,
        ["sqlite_source_id"] = 0,
        ["fts5_source_id"] = 0,
        ["sqlite_compileoption_get"] = 1,
        ["sqlite_compileoption_used"] = 1,
        ["sqlite_offset"] = 1,
    };

    /// <summary>Whether a function is one of them.</summary>
    public static bool Contains(string name) => _argumentCounts.ContainsKey(name);

    /// <summary>Registers the functions. The context is a handle to the <see cref="Connection"/>.</summary>
    public static void Register(Sqlite3 sqlite, nint database, nint connection)
    {
        foreach (var (name, arguments) in _argumentCounts)
        {
            var text = Encoding.UTF8.GetBytes(name + "\0");
            SqlFunction.Register(sqlite, database, text, arguments, SqlFunction.Flags, connection, name == Version ? GetVersion : Refuse);
        }

        // Since 3.47. Its result begins with random bytes that each connection chooses when it is opened.
        SqlFunction.Register(sqlite, database, "fts5_locale"u8, arguments: 2, SqlFunction.Flags, connection, RefuseLocale);
    }

    /// <summary>Replaces the functions of extensions that are not deterministic. Call it after the extensions are loaded.</summary>
    public static void ReplaceUnstable(Sqlite3 sqlite, nint database, nint connection, SqliteExtensions extensions)
    {
        foreach (var (name, arguments) in extensions.UnstableFunctions)
        {
            var text = Encoding.UTF8.GetBytes(name + "\0");
            SqlFunction.Register(sqlite, database, text, arguments, SqlFunction.Flags, connection, RefuseUnstable);
        }
    }

    /// <summary>Libraries query the version within their transactions, to choose a dialect.</summary>
    private static void GetVersion(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        if (!AuthorizerOf(sqlite, context).IsDescribing)
        {
            Refuse(sqlite, context, count, arguments);
            return;
        }

        const byte Utf8 = 1;
        var version = sqlite.sqlite3_libversion();
        sqlite.sqlite3_result_text64(context, version, (ulong)MemoryMarshal.CreateReadOnlySpanFromNullTerminated(version).Length, 0, Utf8);
    }

    private static void Refuse(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        AuthorizerOf(sqlite, context).RefuseOwnStateFunction();
        SqlFunction.Fail(sqlite, context, "not authorized");
    }

    private static void RefuseUnstable(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        AuthorizerOf(sqlite, context).RefuseUnstableFunction();
        SqlFunction.Fail(sqlite, context, "not authorized");
    }

    private static void RefuseLocale(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        AuthorizerOf(sqlite, context).RefuseLocaleFunction();
        SqlFunction.Fail(sqlite, context, "not authorized");
    }

    private static Authorizer AuthorizerOf(Sqlite3 sqlite, nint context) =>
        ((Connection)GCHandle.FromIntPtr(sqlite.sqlite3_user_data(context)).Target!).Authorizer;
}
