using System.Web;
using DistDb.Data.Core;
using DistDb.Sqlite.Files;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>The file that a call of <c>sqlite3_open_v2</c> asks for. See https://sqlite.org/uri.html.</summary>
/// <param name="FullPath">Its absolute path.</param>
/// <param name="IsReadOnly">Whether the connection must not write.</param>
/// <param name="Creates">Whether a missing database is created.</param>
internal sealed record OpenRequest(string FullPath, bool IsReadOnly, bool Creates)
{
    /// <summary>
    /// Ends the path that a connection reports. With the plain path, EF's <c>EnsureDeleted</c> would delete only the marker,
    /// and report success. With this one it fails, and a connection to it still reaches the database.
    /// </summary>
    private static readonly string _suffix = $"{Path.DirectorySeparatorChar}(a DistDb database, not a file)";

    /// <summary>Whether its URI has an encryption key.</summary>
    public bool HasKey { get; private init; }

    /// <summary>Whether a PRAGMA or a URI parameter sets an encryption key in SQLCipher, SQLite3MC or SEE.</summary>
    public static bool IsKey(string? name) => name is "key" or "rekey" or "hexkey" or "hexrekey" or "textkey" or "textrekey";

    /// <summary>The result of <c>sqlite3_db_filename</c>.</summary>
    public string ReportedPath => FullPath + _suffix;

    /// <summary>The path without symbolic links, which SQLite follows too.</summary>
    public string RealPath => field ??= ResolveLinks(FullPath);

    /// <summary>Replaces the symbolic links in a full path. The file need not exist.</summary>
    /// <param name="path">The path.</param>
    /// <param name="linksLeft">Ends a cycle of links, after as many as Linux follows.</param>
    public static string ResolveLinks(string path, int linksLeft = 40)
    {
        var (resolved, rest) = (Path.GetPathRoot(path)!, path[Path.GetPathRoot(path)!.Length..].Split(Path.DirectorySeparatorChar));
        for (var i = 0; i < rest.Length; i++)
        {
            var next = Path.Join(resolved, rest[i]);
            if (linksLeft > 0 && new FileInfo(next).LinkTarget is { } target)
            {
                return ResolveLinks(Path.GetFullPath(Path.Combine([resolved, target, .. rest[(i + 1)..]])), linksLeft - 1);
            }

            resolved = next;
        }

        return resolved;
    }

    /// <summary>Parses the arguments. Returns null for what is never replicated: memory, immutable files, and a node's own files.</summary>
    public static OpenRequest? Parse(string? name, int flags, string? vfs)
    {
        var (mode, hasKey) = (default(string), false);
        if ((flags & SQLITE_OPEN_URI) != 0 && name?.StartsWith("file:", StringComparison.Ordinal) == true)
        {
            var parts = name["file:".Length..].Split('#')[0].Split('?', 2);
            var query = HttpUtility.ParseQueryString(parts.ElementAtOrDefault(1) ?? "");
            (name, mode, vfs) = (PathOfUri(parts[0]), query["mode"], query["vfs"] ?? vfs);
            hasKey = query.AllKeys.Any(parameter => IsKey(parameter) && query[parameter] is not "");
            if (new Pragma(null, "immutable", query["immutable"]).IsOn)
            {
                return null;
            }
        }

        if (
            name is null or "" or ":memory:"
            || (flags & SQLITE_OPEN_MEMORY) != 0
            || mode == "memory"
            || vfs == "memdb"
            || IsOfDistDb(flags, vfs)
        )
        {
            return null;
        }

        return new(
            Path.GetFullPath(name.EndsWith(_suffix, StringComparison.Ordinal) ? name[..^_suffix.Length] : name),
            IsReadOnly: (flags & SQLITE_OPEN_READWRITE) == 0 || mode == "ro",
            Creates: (flags & SQLITE_OPEN_CREATE) != 0 && mode is not ("ro" or "rw")
        )
        {
            HasKey = hasKey,
        };
    }

    /// <summary>Whether this package or a node in this process opens the file, as opposed to the application.</summary>
    public static bool IsOfDistDb(int flags, string? vfs) =>
        (flags & LocalDatabase.Unrouted) != 0 || vfs?.StartsWith(NodeFiles.VfsPrefix, StringComparison.Ordinal) == true;

    private static string PathOfUri(string text)
    {
        var path = Uri.UnescapeDataString(text is ['/', '/', .. var rest] ? rest[Math.Max(0, rest.IndexOf('/'))..] : text);
        return OperatingSystem.IsWindows() && path is ['/', _, ':', ..] ? path[1..] : path;
    }
}
