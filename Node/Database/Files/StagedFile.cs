using System.IO.Compression;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Files;

/// <summary>
/// A file that is being replicated: a staging database with one row for each piece, written like any other database, so that all nodes have
/// the same pieces. Pieces may arrive in any order, and are numbered from 1 as they arrive.
/// <para>A piece whose <c>bytes</c> are fewer than its <c>size</c> is compressed with Zstandard. Each byte passes through the network, the
/// log and the staging database of every node, which costs several times as much as compressing it.</para>
/// </summary>
internal static class StagedFile
{
    /// <summary>Bytes of a piece: as large as a usual log entry, so that heartbeats are not delayed.</summary>
    public const int PieceBytes = 1 << 20;

    /// <summary>The table of the pieces.</summary>
    public const string Table = "pieces";

    /// <summary>Higher levels take twice as long, and save less than a tenth.</summary>
    private const int CompressionLevel = 1;

    /// <summary>Creates the table in a new database.</summary>
    public static readonly Statement Create = new(
        $"CREATE TABLE IF NOT EXISTS {Table}"
            + "(number INTEGER PRIMARY KEY, position INTEGER NOT NULL UNIQUE, size INTEGER NOT NULL, bytes BLOB NOT NULL)",
        StatementParameters.None
    );

    /// <summary>Adds a piece. Repeating it has no effect.</summary>
    /// <param name="position">Its offset in the file.</param>
    /// <param name="bytes">At most <see cref="PieceBytes"/>.</param>
    /// <param name="mayCompress">See <see cref="ProtocolVersion.CompressedPieces"/>.</param>
    public static Statement Insert(long position, byte[] bytes, bool mayCompress = true)
    {
        var buffer = GC.AllocateUninitializedArray<byte>(mayCompress ? bytes.Length - 1 : 0);
        var stored =
            mayCompress && ZstandardEncoder.TryCompress(bytes, buffer, out var count, CompressionLevel, int.Log2(PieceBytes))
                ? buffer[..count]
                : bytes;
        return new(
            $"INSERT OR IGNORE INTO {Table}(position, size, bytes) VALUES (?, ?, ?)",
            StatementParameters.FromPositional([SqlValue.From(position), SqlValue.From(bytes.Length), SqlValue.From(stored)])
        );
    }

    /// <summary>Bytes of all pieces.</summary>
    /// <param name="database">The staging database's file.</param>
    /// <param name="library">The SQLite that has it open.</param>
    /// <exception cref="StorageFailedException">It cannot be read.</exception>
    public static long Measure(string database, SqliteLibrary library)
    {
        using var connection = Connection.OpenReader(database, library);
        using var sum = connection.CreateInternal($"SELECT ifnull(sum({SizeColumn(connection)}), 0) FROM {Table}");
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
            $"SELECT number, position, bytes, {SizeColumn(connection)} FROM {Table} WHERE number > ?1 ORDER BY number LIMIT ?2"
        );
        pieces.Bind(1, after).Bind(2, countMax);
        try
        {
            using var file = File.OpenHandle(path, after == 0 ? FileMode.Create : FileMode.Open, FileAccess.Write);
            var last = after;
            while (pieces.Step())
            {
                var (bytes, position) = (Expand(pieces.Blob(2), (int)pieces.Integer(3), database), pieces.Integer(1));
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

    /// <summary>Archives contain staging databases without the column, whose pieces are never compressed.</summary>
    private static string SizeColumn(Connection connection) =>
        connection.FindCompileError($"SELECT size FROM {Table}") is null ? "size" : "length(bytes)";

    private static byte[] Expand(byte[] stored, int size, string database)
    {
        if (stored.Length == size)
        {
            return stored;
        }

        var bytes = GC.AllocateUninitializedArray<byte>(size);
        return ZstandardDecoder.TryDecompress(stored, bytes, out var count) && count == size
            ? bytes
            : throw DatabaseFile.Damaged(database, "a piece of the uploaded file in it cannot be decompressed");
    }
}
