using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Files;

/// <summary>
/// A file that is being replicated: a staging database with one row for each piece, written like any other database, so that all nodes have
/// the same pieces. Pieces may arrive in any order, and are numbered from 1 as they arrive.
/// </summary>
internal static class StagedFile
{
    /// <summary>Bytes of a piece: as large as a usual log entry, so that heartbeats are not delayed.</summary>
    public const int PieceBytes = 1 << 20;

    /// <summary>The table of the pieces.</summary>
    public const string Table = "pieces";

    /// <summary>Creates the table in a new database.</summary>
    public static readonly Statement Create = new(
        $"CREATE TABLE IF NOT EXISTS {Table}(number INTEGER PRIMARY KEY, position INTEGER NOT NULL UNIQUE, bytes BLOB NOT NULL)",
        StatementParameters.None
    );

    /// <summary>Adds a piece. Repeating it has no effect.</summary>
    /// <param name="position">Its offset in the file.</param>
    /// <param name="bytes">At most <see cref="PieceBytes"/>.</param>
    public static Statement Insert(long position, byte[] bytes) =>
        new(
            $"INSERT OR IGNORE INTO {Table}(position, bytes) VALUES (?, ?)",
            StatementParameters.FromPositional([SqlValue.From(position), SqlValue.From(bytes)])
        );

    /// <summary>Bytes of all pieces.</summary>
    /// <param name="database">The staging database's file.</param>
    /// <param name="library">The SQLite that has it open.</param>
    /// <exception cref="StorageFailedException">It cannot be read.</exception>
    public static long Measure(string database, SqliteLibrary library)
    {
        using var connection = Connection.OpenReader(database, library);
        using var sum = connection.CreateInternal($"SELECT ifnull(sum(length(bytes)), 0) FROM {Table}");
        return sum.Step() ? sum.Integer(0) : 0;
    }

    /// <summary>Writes pieces to their positions in a file. They are on disk when this returns.</summary>
    /// <param name="database">The staging database's file.</param>
    /// <param name="path">The file.</param>
    /// <param name="library">The SQLite that has the database open.</param>
    /// <param name="after">The number of the last piece that the file already has; 0 to create the file.</param>
    /// <param name="countMax">The maximum number of pieces to write.</param>
    /// <returns>The number of the last piece that the file has now.</returns>
    /// <exception cref="StorageFailedException">A file cannot be read or written.</exception>
    public static long Assemble(string database, string path, SqliteLibrary library, long after = 0, long countMax = long.MaxValue)
    {
        using var connection = Connection.OpenReader(database, library);
        using var pieces = connection.CreateInternal(
            $"SELECT number, position, bytes FROM {Table} WHERE number > ?1 ORDER BY number LIMIT ?2"
        );
        pieces.Bind(1, after).Bind(2, countMax);
        try
        {
            using var file = File.OpenHandle(path, after == 0 ? FileMode.Create : FileMode.Open, FileAccess.Write);
            var last = after;
            while (pieces.Step())
            {
                var (bytes, position) = (pieces.Blob(2), pieces.Integer(1));
                CountedFile.Write(connection.Disk, bytes.Length, () => RandomAccess.Write(file, bytes, position));
                last = pieces.Integer(0);
            }

            FileSync.Sync(file, path, onlyData: true);
            return last;
        }
        catch (IOException e)
        {
            throw new StorageFailedException(
                $"The uploaded file {path} could not be written: {e.Message} The database is unchanged. Check the "
                    + "free disk space, then start the node again.",
                SqliteErrors.Full,
                e.Message,
                refusal: e as DiskFullException
            );
        }
    }
}
