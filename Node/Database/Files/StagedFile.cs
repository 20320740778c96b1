using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Files;

/// <summary>
/// A file that is being replicated: a staging database with one row for each piece, written like any other database, so that all nodes have
/// the same.
/// </summary>
internal static class StagedFile
{
    /// <summary>Bytes of a piece: as large as a usual log entry, so that heartbeats are not delayed.</summary>
    public const int PieceBytes = 1 << 20;

    /// <summary>Creates the table in a new database.</summary>
    public static readonly Statement Create = new(
        "CREATE TABLE IF NOT EXISTS pieces(number INTEGER PRIMARY KEY, bytes BLOB NOT NULL)",
        StatementParameters.None
    );

    /// <summary>Adds a piece. Repeating it has no effect.</summary>
    /// <param name="number">Its position, from 0.</param>
    /// <param name="bytes">At most <see cref="PieceBytes"/>.</param>
    public static Statement Insert(long number, byte[] bytes) =>
        new(
            "INSERT OR IGNORE INTO pieces(number, bytes) VALUES (?, ?)",
            StatementParameters.FromPositional([SqlValue.From(number), SqlValue.From(bytes)])
        );

    /// <summary>Bytes of all pieces.</summary>
    /// <param name="database">The staging database's file.</param>
    /// <param name="library">The SQLite that has it open.</param>
    /// <exception cref="StorageFailedException">It cannot be read.</exception>
    public static long Measure(string database, SqliteLibrary library)
    {
        using var connection = Connection.OpenReader(database, library);
        using var sum = connection.CreateInternal("SELECT ifnull(sum(length(bytes)), 0) FROM pieces");
        return sum.Step() ? sum.Integer(0) : 0;
    }

    /// <summary>Writes all pieces to a file.</summary>
    /// <param name="database">The staging database's file.</param>
    /// <param name="path">The file to create.</param>
    /// <param name="library">The SQLite that has the database open.</param>
    /// <exception cref="StorageFailedException">A file cannot be read or written.</exception>
    public static void Assemble(string database, string path, SqliteLibrary library)
    {
        using var connection = Connection.OpenReader(database, library);
        using var pieces = connection.CreateInternal("SELECT bytes FROM pieces ORDER BY number");
        try
        {
            using var file = new FileStream(path, FileMode.Create, FileAccess.Write);
            while (pieces.Step())
            {
                file.Write(pieces.Blob(0));
            }
        }
        catch (IOException e)
        {
            throw new StorageFailedException(
                $"The uploaded file {path} could not be written: {e.Message} The database is unchanged. Check the "
                    + "free disk space, then start the node again.",
                SqliteErrors.Full,
                e.Message
            );
        }
    }
}
