using System.Collections.Concurrent;
using DistDb.Data;
using static SQLitePCL.raw;

namespace DistDb.Sqlite.Files;

/// <summary>One call of <c>Replicate</c>: decides which files it means, and keeps their bindings. Thread safe.</summary>
internal abstract class FileRoute
{
    /// <summary>Compares paths as the usual file systems of this operating system do.</summary>
    public static StringComparer PathComparer { get; } =
        OperatingSystem.IsWindows() || OperatingSystem.IsMacOS() ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;

    /// <summary>Creates the route for a name or a path.</summary>
    public static FileRoute Of(string file, DistDbDataSource database) =>
        Path.GetFileName(file) == file ? new ByName(file, database) : new ByPath(Path.GetFullPath(file), database);

    /// <summary>Opens a connection, whose code says whether that has succeeded. Null if this route does not mean the file.</summary>
    public abstract ReplicatedConnection? Open(OpenRequest request);

    /// <summary>Means one file, also through links.</summary>
    public sealed class ByPath(string path, DistDbDataSource database) : FileRoute
    {
        // The user has named this path, so a marker that was made elsewhere has been moved here, for example with its volume.
        private readonly FileBinding _binding = new(OpenRequest.ResolveLinks(path), acceptsMovedMarker: true);

        /// <inheritdoc cref="FileBinding.PlaceMarkerIfMissing"/>
        public void PlaceMarkerIfMissing() => _binding.PlaceMarkerIfMissing(database);

        public override ReplicatedConnection? Open(OpenRequest request) =>
            PathComparer.Equals(request.FullPath, path) || PathComparer.Equals(request.RealPath, _binding.Path)
                ? ReplicatedConnection.Open(request, database, _binding)
                : null;
    }

    /// <summary>
    /// Means the first file with a name that is opened. If it meant all of them, an application that cleans up its copy in
    /// <c>export/app.db</c> would delete the live rows.
    /// </summary>
    public sealed class ByName(string name, DistDbDataSource database) : FileRoute
    {
        private readonly object _lock = new();
        private FileBinding? _binding;

        public override ReplicatedConnection? Open(OpenRequest request)
        {
            if (!PathComparer.Equals(Path.GetFileName(request.FullPath), name))
            {
                return null;
            }

            lock (_lock)
            {
                if (_binding is null)
                {
                    var binding = new FileBinding(request.RealPath, acceptsMovedMarker: false);
                    var first = ReplicatedConnection.Open(request, database, binding);
                    _binding = first.Code == SQLITE_OK ? binding : null;
                    return first;
                }
            }

            if (PathComparer.Equals(request.RealPath, _binding.Path))
            {
                return ReplicatedConnection.Open(request, database, _binding);
            }

            Notices.Print($"{request.FullPath} is not replicated, because the name {name} already means {_binding.Path}.");
            return null;
        }
    }

    /// <summary>Lets the application decide for each file.</summary>
    public sealed class ByFunction(Func<string, DistDbDataSource?> databaseOf) : FileRoute
    {
        private readonly ConcurrentDictionary<(string Path, string ConnectionString), FileBinding> _bindings = [];

        public override ReplicatedConnection? Open(OpenRequest request)
        {
            if (databaseOf(request.FullPath) is not { } database)
            {
                return null;
            }

            var binding = _bindings.GetOrAdd((request.RealPath, database.ConnectionString), key =>
                new(key.Path, acceptsMovedMarker: false)
            );
            return ReplicatedConnection.Open(request, database, binding);
        }
    }
}
