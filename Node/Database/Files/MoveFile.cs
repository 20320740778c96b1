using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// The copy of a database that moves to another cluster (docs/design/feed-outbox-moves.md): a <see cref="BackupFile"/> whose idempotency
/// keys have results, and a table with one blob. That is the version of its format, the <see cref="Arrival"/>, and the digests of the
/// content at the source.
/// </summary>
/// <param name="Arrival">The move, with the database's tokens and saved queries.</param>
/// <param name="Digests">One text for each table, which the target must compute too.</param>
internal sealed record MoveFile(BackupDescription Backup, Arrival Arrival, IReadOnlyList<string> Digests)
{
    private const string Table = InternalSchema.Prefix + "move";
    private const string Keys = InternalSchema.Requests;
    private const byte Version = 1;

    /// <summary>Creates the file from a page-by-page copy, which is deleted.</summary>
    /// <inheritdoc cref="BackupFile.Write" path="/param"/>
    /// <exception cref="StorageFailedException">A file could not be read or written.</exception>
    /// <exception cref="IOException">The same, or the disk is full.</exception>
    public void Write(string copy, string path, SqliteExtensions extensions)
    {
        var writer = new WireWriter();
        writer.WriteByte(Version);
        LogCommandCodec.WriteArrival(writer, Arrival);
        writer.WriteTexts(Digests);

        var keys = path + ".keys";
        KeyTable.Copy(copy, keys);
        BackupFile.Write(copy, path, Backup, extensions);
        KeyTable.Copy(keys, path);
        DatabaseFile.Delete(keys);
        KeyTable.Change(path, connection =>
        {
            PlainSqlite.Run(connection, $"CREATE TABLE {Table}(content BLOB NOT NULL)");
            PlainSqlite.Insert(connection, Table, writer.ToArray());
        });
    }

    /// <summary>Checks a file from another cluster like any other (<see cref="ImportedFile"/>), but keeps its idempotency keys.</summary>
    /// <param name="path">The file, which is changed.</param>
    /// <param name="name">The database that it must contain.</param>
    /// <param name="warnings">Receives the problems that do not prevent the move.</param>
    /// <param name="cancellationToken">Cancels between two steps.</param>
    /// <returns>Its description, or why it is rejected.</returns>
    /// <exception cref="StorageFailedException">A file could not be read or written.</exception>
    /// <exception cref="IOException">The same, or the disk is full.</exception>
    public static (MoveFile? File, Failure? Failure) Prepare(
        string path,
        string name,
        SqliteExtensions extensions,
        List<string> warnings,
        CancellationToken cancellationToken
    )
    {
        if (Read(path) is not { } file || !file.IsOf(name))
        {
            const string Advice = "Nothing was changed; use 'distdb move', with the same version of DistDb in both clusters.";
            return (null, new(FailureCode.BadRequest, $"The file is not the copy of a database \"{name}\" that is being moved. {Advice}"));
        }

        var keys = path + ".keys";
        KeyTable.Copy(path, keys);
        if (ImportedFile.Prepare(path, file.Backup.ForeignKeys, extensions, warnings, cancellationToken) is { } refusal)
        {
            return (null, refusal);
        }

        KeyTable.Copy(keys, path);
        DatabaseFile.Delete(keys);
        return (file, null);
    }

    /// <summary>
    /// Returns null for any other file, and for a file with a stored result that would stop the node that reads it later.
    /// </summary>
    private static MoveFile? Read(string path)
    {
        if (BackupFile.Describe(path) is not { } backup)
        {
            return null;
        }

        try
        {
            using var connection = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly);
            if (((string[])[Table, Keys]).Except(DatabaseFile.InternalTables(connection, "main")).Any())
            {
                return null;
            }

            // A restore leaves keys without results.
            foreach (var results in Blobs($"SELECT results FROM {Keys}").Where(results => results.Length > 0))
            {
                _ = ResultCodec.Decode(results);
            }

            var reader = new WireReader(Blobs($"SELECT content FROM {Table}").FirstOrDefault());
            return reader.ReadByte() == Version ? new(backup, LogCommandCodec.ReadArrival(ref reader), reader.ReadTexts()) : null;

            IEnumerable<byte[]> Blobs(string sql) => PlainSqlite.Read(connection, sql, row => (byte[])row[0]);
        }
        catch (Exception e) when (e is SqliteException or InvalidCastException or InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>Whether everything belongs to one database. It must not bring tokens for others.</summary>
    private bool IsOf(string name) =>
        Backup.Database == name
        && Arrival.Queries.All(query => query.Database == name)
        && Arrival.Tokens.All(token => token.Creation is { Databases: [var only], Role: < TokenRole.Admin } && only == name);
}
