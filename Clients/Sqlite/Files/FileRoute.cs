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
    /// <param name="file">The name or path. A name means the marker in the working directory, if an earlier start has made one
    /// there.</param>
    /// <param name="database">Its database.</param>
    /// <param name="onBound">Receives the path that a name gets later.</param>
    public static FileRoute Of(string file, DistDbDataSource database, Action<string>? onBound = null)
    {
        var route = new ByPath(Path.GetFullPath(file), database);
        route.Binding.Watch();
        return Path.GetFileName(file) != file || route.Binding.HasOwnMarker ? route : new ByName(file, database, onBound);
    }

    /// <summary>Opens a connection, whose code says whether that has succeeded. Null if this route does not mean the file.</summary>
    public abstract ReplicatedConnection? Open(OpenRequest request);

    /// <summary>Means one file, also through links.</summary>
    public sealed class ByPath(string path, DistDbDataSource database) : FileRoute
    {
        // The user has named this path, so a marker that was made elsewhere has been moved here, for example with its volume.
        public FileBinding Binding { get; init; } = new(path, acceptsMovedMarker: true);

        /// <inheritdoc cref="FileBinding.PlaceMarkerIfMissing"/>
        public void PlaceMarkerIfMissing() => Binding.PlaceMarkerIfMissing(database);

        public override ReplicatedConnection? Open(OpenRequest request) =>
            PathComparer.Equals(request.FullPath, path) || PathComparer.Equals(request.RealPath, Binding.Path)
                ? ReplicatedConnection.Open(request, database, Binding)
                : null;
    }

    /// <summary>
    /// Means the first file with a name that is opened. If it meant all of them, an application that cleans up its copy in
    /// <c>export/app.db</c> would delete the live rows.
    /// </summary>
    public sealed class ByName(string name, DistDbDataSource database, Action<string>? onBound) : FileRoute
    {
        private readonly object _lock = new();
        private ByPath? _route;

        public override ReplicatedConnection? Open(OpenRequest request)
        {
            if (!PathComparer.Equals(Path.GetFileName(request.FullPath), name))
            {
                return null;
            }

            lock (_lock)
            {
                if (_route is null)
                {
                    var binding = new FileBinding(request.FullPath, acceptsMovedMarker: false);
                    var first = ReplicatedConnection.Open(request, database, binding);
                    if (first.Code == SQLITE_OK)
                    {
                        _route = new(request.FullPath, database) { Binding = binding };
                        onBound?.Invoke(request.FullPath);
                    }

                    return first;
                }
            }

            // The first file may have been a temporary copy. Then this one is the live database, and must not stay local.
            return _route.Open(request)
                ?? throw new InvalidOperationException(
                    $"{request.FullPath} was not opened, because the name {name} already refers to {_route.Binding.Path}. Give DistDb the "
                        + "path of the file to replicate instead of its name."
                );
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
