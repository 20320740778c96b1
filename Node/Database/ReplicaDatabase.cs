using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Node.Database;

/// <summary>
/// An open database file, with the connection that writes it and those that read it. <see cref="DatabaseSet"/> describes which thread may
/// use it when.
/// </summary>
internal sealed class ReplicaDatabase : IDisposable
{
    private bool _isDisposed;

    private ReplicaDatabase(string name, DatabaseWriter writer, ReadPool readers)
    {
        Name = name;
        Writer = writer;
        Readers = readers;
    }

    public string Name { get; }

    /// <summary>Used by its lane only.</summary>
    public DatabaseWriter Writer { get; }

    /// <summary>Thread safe.</summary>
    public ReadPool Readers { get; }

    /// <summary>Whether the database was closed, usually by a drop. If so, query errors do not mean that the file is damaged.</summary>
    public bool IsDisposed => Volatile.Read(ref _isDisposed);

    /// <summary>The number of its <see cref="DatabaseLease"/>s.</summary>
    public int LeaseCount { get; set; }

    /// <summary>Opens the file, and creates it if necessary.</summary>
    /// <inheritdoc cref="DatabaseWriter.Open" path="/param"/>
    /// <exception cref="StorageFailedException">It cannot be opened.</exception>
    public static ReplicaDatabase Open(string name, string path, DatabaseOptions options, bool foreignKeys, bool isChecked = false)
    {
        var writer = DatabaseWriter.Open(path, options, foreignKeys, isChecked);
        var readers = new ReadPool(path, options, foreignKeys);
        readers.Watch(() => writer.HasMoved);
        return new(name, writer, readers);
    }

    /// <summary>Cancels running queries, and closes the file when they have ended, so that it can be replaced.</summary>
    public void CloseForReplacement()
    {
        // The cancelled queries check this.
        Volatile.Write(ref _isDisposed, true);
        Readers.RunReplace(Dispose);
    }

    /// <summary>Closes the file without waiting for running queries, which can still finish.</summary>
    public void Dispose()
    {
        Volatile.Write(ref _isDisposed, true);

        // The readers are closed first, because they ask the writer whether the file has moved.
        Readers.Dispose();
        Writer.Dispose();
    }
}
