using System.Buffers.Binary;
using DistDb.Node.Commands;
using DistDb.Node.Database.Recomputing;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Checks a SQLite file from outside, which will become a database's content on every node. Nothing in it is trusted. The whole file is
/// read, its schema must be one that clients' statements could have created, and file properties (page size, free pages, journal mode) are
/// set as in all files of the cluster.
/// </summary>
internal static class ImportedFile
{
    private const int PageBytes = 4096;
    private const int HeaderBytes = 100;
    private const int ProblemsTold = 5;
    private const int Utf8 = 1;

    /// <summary>Returns tables of the file whose columns or primary key differ from those in the scratch file.</summary>
    private const string FindOtherColumns = """
        SELECT f.name FROM main.sqlite_master AS f JOIN scratch.sqlite_master AS s ON s.type = f.type AND s.name = f.name
        WHERE f.type = 'table' AND f.rootpage <> 0 AND f.sql <> s.sql AND (
            (SELECT group_concat(name || ' ' || pk) FROM pragma_table_xinfo(f.name, 'main'))
                IS NOT (SELECT group_concat(name || ' ' || pk) FROM pragma_table_xinfo(f.name, 'scratch'))
            OR EXISTS (SELECT 1 FROM pragma_index_info(f.name, 'main')) <> EXISTS (SELECT 1 FROM pragma_index_info(f.name, 'scratch')))
        """;

    private static readonly string[] _systemTables =
    [
        "CREATE TABLE sqlite_sequence(name,seq)",
        "CREATE TABLE sqlite_stat1(tbl,idx,stat)",
        "CREATE TABLE sqlite_stat2(tbl,idx,sampleno,sample)",
        "CREATE TABLE sqlite_stat3(tbl,idx,neq,nlt,ndlt,sample)",
        "CREATE TABLE sqlite_stat4(tbl,idx,neq,nlt,ndlt,sample)",
    ];

    /// <summary>Checks a file and prepares it.</summary>
    /// <param name="path">The file, which is changed.</param>
    /// <param name="foreignKeys">Whether the database will enforce foreign keys, so that the file must not violate them.</param>
    /// <param name="extensions">The extensions that the database may use.</param>
    /// <param name="warnings">Receives the <see cref="RecomputeReport.Warnings"/>.</param>
    /// <param name="cancellationToken">Cancels between two steps; the longest is SQLite's integrity check.</param>
    /// <returns>Why the file is rejected, or null.</returns>
    /// <exception cref="IOException">The disk failed, or is full.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public static Failure? Prepare(
        string path,
        bool foreignKeys,
        SqliteExtensions extensions,
        List<string> warnings,
        CancellationToken cancellationToken
    )
    {
        if (RefusalOfHeader(path) is { } strange)
        {
            return strange;
        }

        var rewritten = path + ".rewritten";
        try
        {
            using (var connection = Open(path))
            {
                PlainSqlite.Run(connection, "PRAGMA cell_size_check = ON");

                // Another version of SQLite may have computed index entries differently. Recompute checks the constraints.
                if (RefusalOfDamage(connection, checksIndexEntries: false) is { } damage)
                {
                    return damage;
                }
            }

            using (var connection = Open(path))
            {
                cancellationToken.ThrowIfCancellationRequested();

                // The file may be a copy of a node's file, or a backup.
                DatabaseFile.DropInternals(connection);

                if ((RefusalOfSystemTables(connection) ?? RefusalOfSchema(connection, path, extensions, cancellationToken)) is { } refusal)
                {
                    return refusal;
                }
            }

            if (Recompute(path, extensions, warnings) is { } violations)
            {
                return violations;
            }

            cancellationToken.ThrowIfCancellationRequested();
            using (var connection = Open(path))
            {
                if (RefusalOfDamage(connection, checksIndexEntries: true) is { } damage)
                {
                    return damage;
                }
            }

            cancellationToken.ThrowIfCancellationRequested();
            using (var connection = Open(path))
            {
                if (
                    foreignKeys
                    && PlainSqlite.Texts(connection, "SELECT \"table\" || ' (to ' || parent || ')' FROM pragma_foreign_key_check LIMIT 1")
                        is [var violation]
                )
                {
                    return Refuse(
                        FailureCode.Constraint,
                        $"The table {violation} violates a foreign key. Correct its rows, or load the file into a "
                            + "database that ignores foreign keys: CREATE DATABASE name WITH foreign_keys = off."
                    );
                }

                cancellationToken.ThrowIfCancellationRequested();

                // This also removes free pages, which may contain anything. A plain VACUUM would change the rowids of tables without an
                // INTEGER PRIMARY KEY.
                PlainSqlite.Run(connection, "PRAGMA journal_mode = DELETE");
                PlainSqlite.Run(connection, $"PRAGMA page_size = {PageBytes}");
                PlainSqlite.Run(connection, "PRAGMA auto_vacuum = INCREMENTAL");
                DatabaseFile.Delete(rewritten);
                PlainSqlite.Run(connection, "VACUUM INTO $file", rewritten);
            }

            File.Move(rewritten, path, overwrite: true);
            return RefusalOfHeader(path);
        }
        catch (SqliteException e) when ((e.SqliteErrorCode & 0xff) is SqliteErrors.Full)
        {
            throw new IOException(e.Message, e);
        }
        catch (StorageFailedException e) when ((e.SqliteCode & 0xff) is not SqliteErrors.Full)
        {
            return Refuse(FailureCode.BadRequest, $"SQLite cannot read the file: {e.Reason}.");
        }
        catch (SqliteException e)
        {
            return Refuse(FailureCode.BadRequest, $"SQLite cannot read the file: {e.Message.TrimEnd('.')}.");
        }
        finally
        {
            DatabaseFile.Delete(rewritten);
        }
    }

    /// <summary>Opens an untrusted file that no other program uses.</summary>
    private static SqliteConnection Open(string path)
    {
        var connection = PlainSqlite.Open(path);
        try
        {
            // trusted_schema stays on, as in Connection, because SQLite 3.38 to 3.40 would reject JSON functions in the schema. It protects
            // against functions with side effects, and this connection has none.
            PlainSqlite.Run(connection, "PRAGMA locking_mode = EXCLUSIVE");
            PlainSqlite.Run(connection, "PRAGMA ignore_check_constraints = ON");
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    private static Failure? RefusalOfDamage(SqliteConnection connection, bool checksIndexEntries) =>
        PlainSqlite.FindDamage(connection, ProblemsTold, checksIndexEntries) switch
        {
            [] => null,
            var problems when problems.All(p => p.StartsWith("NULL value in ", StringComparison.Ordinal)) => RefuseViolations(
                $"Rows violate NOT NULL: {string.Join("; ", problems.Distinct())}."
            ),
            var problems => Refuse(FailureCode.BadRequest, $"SQLite found damage in the file: {string.Join("; ", problems)}."),
        };

    /// <summary>Recomputes stored values, because the file may be from another version of SQLite with other results.</summary>
    private static Failure? Recompute(string path, SqliteExtensions extensions, List<string> warnings)
    {
        using var connection = Connection.OpenWriter(path, foreignKeys: false, extensions: extensions);
        connection.OwnSchema = [];
        connection.RunInternal("BEGIN");
        var report = new ComputedContent(connection).Recompute();
        if (report.Violations.Count > 0)
        {
            return RefuseViolations(string.Join(' ', report.Violations.Take(ProblemsTold)));
        }

        warnings.AddRange(report.Warnings);
        connection.RunInternal("COMMIT");
        return null;
    }

    private static Failure? RefusalOfHeader(string path)
    {
        const int ReservedAt = 20;
        const int EncodingAt = 56;
        var header = new byte[HeaderBytes];
        using (var file = File.OpenRead(path))
        {
            if (file.ReadAtLeast(header, HeaderBytes, throwOnEndOfStream: false) < HeaderBytes || !DatabaseFile.HasSignature(path))
            {
                return Refuse(FailureCode.BadRequest, "This is not a SQLite file.");
            }
        }

        return header[ReservedAt] != 0
                ? Refuse(
                    FailureCode.BadRequest,
                    "The file reserves bytes in each page for an SQLite extension (encryption or checksums). "
                        + "Create it without that extension."
                )
            : BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(EncodingAt)) is not (0 or Utf8)
                ? Refuse(
                    FailureCode.BadRequest,
                    "The file uses UTF-16, but DistDb supports only UTF-8. Import an SQL dump instead (.dump in sqlite3)."
                )
            : null;
    }

    /// <summary>
    /// Checks every definition by the rules for clients' statements, by executing it in a scratch file. The shadow tables that virtual
    /// tables create there replace the definitions in the file, because wrong ones could make the virtual table fail.
    /// </summary>
    private static Failure? RefusalOfSchema(
        SqliteConnection connection,
        string path,
        SqliteExtensions extensions,
        CancellationToken cancellationToken
    )
    {
        var scratch = path + ".schema";
        DatabaseFile.Delete(scratch);
        try
        {
            using (var writer = DatabaseWriter.Open(scratch, new() { Extensions = extensions }, keepsHistory: false, foreignKeys: false))
            {
                // SQLite reads the schema again after each write, so there are only two writes.
                var schema = Schema(connection);
                var virtualTables = schema.Where(o => o.IsVirtual).ToList();

                // An FTS4 table can take its columns from an ordinary one. Tables that may be shadow tables wait for the second write.
                List<Definition> tables =
                [
                    .. schema.Where(o =>
                        o is { Type: "table", IsVirtual: false }
                        && !virtualTables.Exists(v => o.Name.StartsWith(v.Name + "_", StringComparison.OrdinalIgnoreCase))
                    ),
                    .. virtualTables,
                ];
                writer.Begin(new(1, 0, 0));
                if (RefusalOf(writer, tables, 0) is { } refusal)
                {
                    return refusal;
                }

                cancellationToken.ThrowIfCancellationRequested();
                if (
                    RefusalOf(writer, [.. schema.Where(o => !(o.IsVirtual || (o.Type == "table" && writer.HasTable(o.Name))))], 1) is
                    { } other
                )
                {
                    return other;
                }

                writer.Commit();
            }

            PlainSqlite.Run(connection, "ATTACH $file AS scratch", scratch);
            if (PlainSqlite.Texts(connection, FindOtherColumns) is [var table, ..])
            {
                return Refuse(
                    FailureCode.BadRequest,
                    $"The table {SqlName.Quote(table)} does not have the columns that its virtual table requires."
                );
            }

            PlainSqlite.Run(connection, "PRAGMA writable_schema = ON");
            PlainSqlite.Run(
                connection,
                "UPDATE main.sqlite_master AS f SET sql = s.sql FROM scratch.sqlite_master AS s WHERE s.type = "
                    + "f.type AND s.name = f.name AND s.sql <> f.sql"
            );
            PlainSqlite.Run(connection, "PRAGMA writable_schema = RESET");
            PlainSqlite.Run(connection, "DETACH scratch");
            return PlainSqlite.Texts(connection, SchemaFault.Find) is [var fault, ..]
                ? Refuse(FailureCode.BadRequest, SchemaFault.Explain(fault))
                : null;
        }
        finally
        {
            DatabaseFile.Delete(scratch);
        }
    }

    /// <summary>Executes definitions as one write.</summary>
    private static Failure? RefusalOf(DatabaseWriter writer, List<Definition> schema, int ordinal)
    {
        if (schema.Count == 0)
        {
            return null;
        }

        var command = new WriteCommand
        {
            IsTransaction = true,
            Statements = [.. schema.Select(o => new Statement(o.Sql, StatementParameters.None))],
        };
        return
            writer.Execute(command, ordinal, new(MayChangeSchema: true), Timeout.InfiniteTimeSpan)
                is WriteOutcome.Failed { Failure: var failure }
            ? Refuse(
                FailureCode.BadRequest,
                $"The {schema[failure.StatementIndex ?? 0].Type} "
                    + $"{SqlName.Quote(schema[failure.StatementIndex ?? 0].Name)} is not supported: {failure.Detail.TrimEnd('.')}."
            )
            : null;
    }

    /// <summary>Checks the tables that SQLite itself creates, which no client's statement can.</summary>
    private static Failure? RefusalOfSystemTables(SqliteConnection connection) =>
        PlainSqlite
            .Texts(
                connection,
                @"SELECT name || char(10) || sql FROM sqlite_master WHERE sql IS NOT NULL AND name LIKE 'sqlite\_%' ESCAPE '\'"
            )
            .Select(found => found.Split('\n', 2))
            .FirstOrDefault(found => !_systemTables.Contains(found[1]))
            is [var name, _]
            ? Refuse(FailureCode.BadRequest, $"The system table {SqlName.Quote(name)} does not have the definition that SQLite gives it.")
            : null;

    /// <summary>All user-defined objects, each after those that it depends on.</summary>
    private static List<Definition> Schema(SqliteConnection connection)
    {
        using var command = connection.CreateCommand();
        command.CommandText = """
            SELECT type, name, sql, rootpage = 0 FROM sqlite_master WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
            ORDER BY CASE type WHEN 'table' THEN 0 WHEN 'index' THEN 1 WHEN 'view' THEN 2 ELSE 3 END, rowid
            """;
        using var rows = command.ExecuteReader();
        List<Definition> schema = [];
        while (rows.Read())
        {
            schema.Add(
                new(rows.GetString(0), rows.GetString(1), rows.GetString(2), IsVirtual: rows.GetString(0) == "table" && rows.GetBoolean(3))
            );
        }

        return schema;
    }

    private static Failure RefuseViolations(string violations) =>
        Refuse(
            FailureCode.Constraint,
            $"{violations} SQLite {SqliteLibrary.Bundled.Version} may compute other values than the version that wrote the file. "
                + "Correct the rows or the constraint."
        );

    private static Failure Refuse(FailureCode code, string reason) => new(code, $"{reason} Nothing was changed.");

    /// <param name="Type"><c>table</c>, <c>index</c>, <c>view</c> or <c>trigger</c>.</param>
    /// <param name="Name">Its name.</param>
    /// <param name="Sql">The statement that creates it.</param>
    /// <param name="IsVirtual">Whether it is a virtual table, which may create shadow tables.</param>
    private sealed record Definition(string Type, string Name, string Sql, bool IsVirtual);
}
