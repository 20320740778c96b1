using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Database.Comparison;

/// <summary>
/// Reads the file that a connection's open transaction sees, piece by piece and without a copy on the disk. Written at their offsets, the
/// pieces are a database with the same pages. The first page comes last, unless there is only one piece. Not thread safe.
/// </summary>
internal sealed unsafe class PageReader : IDisposable
{
    private readonly Connection _source;
    private readonly PageSink _sink = new();
    private readonly Queue<FilePiece> _pieces = [];
    private readonly int _pagesAtOnce;
    private nint _target;
    private nint _backup;
    private bool _isDone;

    /// <param name="source">The connection. It must stay open, in the same transaction, until this is disposed.</param>
    /// <param name="pieceBytes">The size of a piece, or less. The pieces of a database with larger pages have one page.</param>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public PageReader(Connection source, int pieceBytes)
    {
        _source = source;
        var pageBytes = _source.ReadInteger("PRAGMA page_size");
        (ByteCount, _pagesAtOnce) = (pageBytes * _source.ReadInteger("PRAGMA page_count"), (int)Math.Max(1, pieceBytes / pageBytes));
    }

    /// <summary>The size of the file, in bytes.</summary>
    public long ByteCount { get; }

    public bool IsComplete => _isDone && _pieces.Count == 0;

    private Sqlite3 Sqlite => _source.Sqlite;

    /// <summary>The next piece. It must not be <see cref="IsComplete"/>.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public FilePiece Read()
    {
        if (_backup == 0)
        {
            Check(_sink.Open(Sqlite, out _target));
            Check(Sqlite.BeginBackup(_source.Handle, _target, "PRAGMA journal_mode = OFF"u8, out _backup));
        }

        while (_pieces.Count == 0)
        {
            var code = Sqlite.sqlite3_backup_step(_backup, _pagesAtOnce);
            _isDone = code == Sqlite3.Done;
            Check(
                _isDone ? Sqlite3.Ok
                : code == Sqlite3.Ok ? Sqlite.sqlite3_db_cacheflush(_target)
                : code
            );
            Array.ForEach(_sink.Take(), _pieces.Enqueue);
        }

        return _pieces.Dequeue();
    }

    public void Dispose()
    {
        _ = Sqlite.sqlite3_backup_finish(_backup);
        _ = Sqlite.sqlite3_close_v2(_target);
        (_backup, _target) = (0, 0);
    }

    private void Check(int code)
    {
        _source.Errors.ThrowIfChecksumWasWrong();
        if (code != Sqlite3.Ok)
        {
            throw new StorageFailedException($"The pages of {_source.Path} could not be read (SQLite's code {code}).", code)
            {
                Path = _source.Path,
            };
        }
    }
}
