using DistDb.Data;

namespace DistDb.Sqlite.Files;

/// <summary>
/// Ties a path to its database, so that the two never differ silently (docs/design/dotnet.md). The first connection leaves a
/// <see cref="Marker"/> there, and statements require that it is still there. All connections of the process to that path share this.
/// Thread safe.
/// </summary>
/// <param name="path">The file's full path, which may be a link.</param>
/// <param name="acceptsMovedMarker">Whether a marker that was made for another path counts.</param>
internal sealed class FileBinding(string path, bool acceptsMovedMarker)
{
    private readonly object _lock = new();

    private readonly string? _link = new FileInfo(path).LinkTarget is null ? null : path;
    private readonly CopyGuard _guard = new(path);
    private bool _wasOpened;

    // The timestamp until which reads rely on the last check.
    private long _intactUntil;

    // Null until the path is known to have a marker, or to be unable to have one.
    private volatile MarkerWatch? _watch;

    /// <summary>The file, without links.</summary>
    public string Path { get; } = OpenRequest.ResolveLinks(path);

    /// <summary>What nodes have answered to its connections.</summary>
    public AnswerCache Answers { get; } = new();

    /// <inheritdoc cref="SchemaCopy"/>
    public SchemaCopy Schema { get; } = new();

    /// <summary>Whether <see cref="Watch"/> has found a marker that was made for this path.</summary>
    public bool HasOwnMarker => FileRoute.PathComparer.Equals(_watch?.Found?.Path, Path);

    /// <summary>Whether the database had foreign keys when the first connection was opened.</summary>
    public bool HasForeignKeys { get; private set; } = true;

    private bool HasFile => new FileInfo(Path) is { Exists: true, Length: > 0 };

    /// <summary>Checks the file for a new connection. Only the first one sends requests.</summary>
    /// <param name="source">The database.</param>
    /// <param name="creates">Whether the database is created if neither it nor a file exists.</param>
    /// <exception cref="DistDbException">The file and the database do not belong together, or no node responded.</exception>
    public void Open(DistDbDataSource source, bool creates)
    {
        lock (_lock)
        {
            var isIntact = IsIntact();
            if (_wasOpened && isIntact)
            {
                return;
            }

            // An application may start again after it has deleted its file, but only if the data has gone with it.
            using var database = RemoteDatabase.Open(source);
            if (_watch is not null && !isIntact && database.ReadState() == DatabaseState.HasContent)
            {
                throw Changed();
            }

            try
            {
                Bind(Marker.Read(Path) ?? PlaceMarker(database, creates), database);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw ResultCodes.FileConflict(
                    $"{Path} cannot be replaced with a marker: {e.Message} No data was lost. The program must be able to write that "
                        + "file, and to create files in its directory."
                );
            }
        }
    }

    /// <summary>
    /// Gives a new instance of an application its marker before it starts. Many take a missing file for a new database, and would create
    /// their tables again.
    /// </summary>
    /// <exception cref="DistDbException">No node responded.</exception>
    public void PlaceMarkerIfMissing(DistDbDataSource source)
    {
        using var database = HasFile ? null : RemoteDatabase.Open(source);
        if (database?.ReadState() == DatabaseState.HasContent)
        {
            _ = PlaceMarker(database, creates: false);
            Watch();
        }
    }

    /// <summary>Watches the marker, if there is one. Applications reset or restore their file before they open it.</summary>
    public void Watch()
    {
        try
        {
            _watch = Marker.Read(Path) is { } marker ? Guard(marker) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The first connection reads it again, and reports the error.
        }
    }

    /// <summary>Checks the file before a statement.</summary>
    /// <param name="onlyReads">Whether a check from the last millisecond is enough. It costs about as much as a simple query.</param>
    /// <exception cref="DistDbException">It is no longer the marker.</exception>
    public void RequireIntact(bool onlyReads)
    {
        var now = TimeProvider.System.GetTimestamp();
        if (onlyReads && now < Volatile.Read(ref _intactUntil))
        {
            return;
        }

        var isIntact = IsIntact();
        Volatile.Write(ref _intactUntil, isIntact ? now + (TimeProvider.System.TimestampFrequency / 1000) : 0);
        if (!isIntact)
        {
            throw Changed();
        }
    }

    /// <summary>A connection has committed a write.</summary>
    /// <inheritdoc cref="MarkerWatch.Advance" path="/param"/>
    public void Committed(bool? hasData) => _watch!.Advance(hasData);

    private MarkerWatch Guard(Marker? marker)
    {
        if (marker is not null)
        {
            _guard.Renew();
        }

        return new(Path, marker);
    }

    private bool IsIntact()
    {
        try
        {
            return _watch?.IsIntact() == true && (_link is null || new FileInfo(_link).LinkTarget is not null);
        }
        catch (IOException e) when (Marker.IsLocked(e))
        {
            // SQLite ignores such locks of the application. A change is noticed when the lock has ended.
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw ResultCodes.FileConflict($"The marker {Path} cannot be read: {e.Message} The statement was not executed.");
        }
    }

    private DistDbException Changed() =>
        ResultCodes.FileConflict(
            $"{Path} was deleted or replaced while the program was running. This did not change its database, which is stored in a "
                + "DistDb cluster, so statements are now refused. To replace the data, use 'distdb restore' or 'distdb import "
                + "--replace'; to delete it, use DROP DATABASE. Then start the program again."
        );

    private void Bind(Marker? marker, RemoteDatabase database)
    {
        var state = database.ReadState();
        var problem =
            marker is null ? null
            : !marker.Database.Equals(database.Name, StringComparison.OrdinalIgnoreCase)
                ? $"refers to the database \"{marker.Database}\", not to \"{database.Name}\". Correct the name; or, to change databases,"
            : !acceptsMovedMarker && !FileRoute.PathComparer.Equals(marker.Path, Path)
                ? $"is a copy of the marker at {marker.Path}, and has no data of its own. If the program's file has moved here,"
            : state == DatabaseState.Missing || (state == DatabaseState.Empty && marker.HasData)
                ? $"refers to the database \"{marker.Database}\" at {marker.Servers}, but at {database.Servers} that database is missing "
                    + "or empty. Correct the address, or restore the database; or, to begin without data,"
            : null;
        if (problem is not null)
        {
            throw ResultCodes.FileConflict($"The marker {Path} {problem} delete the marker. Nothing was changed.");
        }

        if (state != DatabaseState.Missing)
        {
            HasForeignKeys = database.HasForeignKeys();
        }

        var watch = Guard(marker);
        watch.Advance(hasData: state == DatabaseState.HasContent);
        Answers.Clear();
        (_watch, _wasOpened) = (watch, true);
        Notices.Print(
            $"The data of {Path} is in the database \"{database.Name}\". A copy of that file is not a backup; use 'distdb backup'."
        );
    }

    /// <summary>Imports the file if there is one, and writes the marker. Returns null if the directory can have no files.</summary>
    private Marker? PlaceMarker(RemoteDatabase database, bool creates)
    {
        if (!HasFile)
        {
            database.Require(creates);
        }

        try
        {
            Directory.CreateDirectory(System.IO.Path.GetDirectoryName(Path)!);
            using var markerLock = WaitForOtherInstances();
            if (Marker.Read(Path) is { } placed)
            {
                return placed;
            }

            var marker = new Marker(database.Name, database.Servers, Path, HasData: false);
            if (HasFile)
            {
                FileImport.Run(Path, database, marker);
                return marker;
            }

            // Half a marker would count as a user's file after a crash.
            var draft = $"{Path}.distdb-draft";
            using (var file = new FileStream(draft, FileMode.Create, FileAccess.Write, FileShare.None, 0, FileOptions.WriteThrough))
            {
                marker.Write(file);
            }

            File.Move(draft, Path, overwrite: !HasFile);
            return marker;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException && !HasFile)
        {
            // For example in a read-only container, where no local database can appear either.
            Notices.Print($"{Path} has no marker: {e.Message}");
            return null;
        }
    }

    private FileStream WaitForOtherInstances()
    {
        FileStream? markerLock;
        while ((markerLock = Marker.TryLock(Path)) is null)
        {
            Notices.Print($"Waiting for another process that imports {Path}.");
            Thread.Sleep(100);
        }

        return markerLock;
    }
}
