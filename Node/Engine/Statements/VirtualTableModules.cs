using System.Runtime.InteropServices;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// The virtual table modules that clients can use. Connections have no others, so a newer SQLite adds none. Some would return what clients
/// must not see: <c>sqlite_stmt</c> the statements of other clients, <c>dbstat</c> and <c>sqlite_dbpage</c> the internal tables.
/// </summary>
internal static unsafe class VirtualTableModules
{
    /// <summary>Modules whose tables store content, or are computed from content only.</summary>
    private static readonly string[] _creatable =
    [
        "fts3",
        "fts4",
        "fts4aux",
        "fts3tokenize",
        "fts5",
        "fts5vocab",
        "rtree",
        "rtree_i32",
        "geopoly",
    ];

    /// <summary>Table-valued functions that depend only on their arguments.</summary>
    private static readonly string[] _functions = ["json_each", "json_tree", "generate_series"];

    /// <summary>The modules to keep, as a null-terminated list of C strings. Never freed.</summary>
    private static readonly byte** _kept = ToNative([.. _creatable, .. _functions]);

    public static bool IsCreatable(string module) => _creatable.Contains(module, StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// Removes all other modules from a new connection. SQLite adds <c>pragma_...</c> functions when a statement uses them;
    /// <see cref="PragmaRules"/> apply to them. Newer versions add <c>json_each</c> and similar ones in the same way.
    /// </summary>
    public static void RemoveOthers(Sqlite3 sqlite, nint database) => _ = sqlite.sqlite3_drop_modules(database, _kept);

    private static byte** ToNative(string[] names)
    {
        var list = (byte**)NativeMemory.AllocZeroed((nuint)names.Length + 1, (nuint)sizeof(byte*));
        for (var i = 0; i < names.Length; i++)
        {
            list[i] = (byte*)Marshal.StringToCoTaskMemUTF8(names[i]);
        }

        return list;
    }

    /// <summary>
    /// Removes all modules, so that an integrity check covers ordinary tables only. Since 3.44 it also compares full-text indexes with
    /// their text. That takes long and reports errors in healthy tables: contentless FTS4 tables, and external content that statements have
    /// changed on all replicas.
    /// </summary>
    public static void RemoveAll(Sqlite3 sqlite, nint database) => _ = sqlite.sqlite3_drop_modules(database, null);
}
