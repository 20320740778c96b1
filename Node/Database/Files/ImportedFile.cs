using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Checks a SQLite file from outside, which will become a database's content on every node. Nothing in it is trusted. The whole file is
/// read, its schema must be one that clients' statements could have created, and file properties (page size, reserved bytes, free
/// pages, journal mode) are set as in all files of the cluster.
/// <para>
/// A backup by DistDb is rejected only if it is damaged, or could stop a node. Clients can create rows and definitions that fail the other
/// checks, for example with a CHECK that uses random(), or by dropping a table that another one uses.
/// </para>
/// </summary>
internal sealed class ImportedFile
{
    private const int ProblemsListedMax = 5;
    private const int VirtualTablesAtOnce = 16;

    /// <summary>Returns tables of the file whose columns or primary key differ from those in the scratch file.</summary>
    private const string FindOtherColumns = """
        SELECT f.name FROM main.sqlite_master AS f JOIN scratch.sqlite_master AS s ON s.type = f.type AND s.name = f.name
        WHERE f.type = 'table' AND f.rootpage <> 0 AND f.sql <> s.sql AND (
            (SELECT group_concat(name || ' ' || pk) FROM temp.pragma_table_xinfo(f.name, 'main'))
                IS NOT (SELECT group_concat(name || ' ' || pk) FROM temp.pragma_table_xinfo(f.name, 'scratch'))
            OR EXISTS (SELECT 1 FROM temp.pragma_index_info(f.name, 'main'))
                <> EXISTS (SELECT 1 FROM temp.pragma_index_info(f.name, 'scratch')))
        """;

    /// <summary>Returns objects whose row SQLite did not write. It can load them, but checks and copies would miss them.</summary>
    private const string FindIrregularObjects = """
        SELECT ifnull(CAST(name AS TEXT), '') FROM sqlite_master
        WHERE ifnull(type, '') NOT IN ('table', 'index', 'view', 'trigger') OR typeof(name) <> 'text' OR typeof(tbl_name) <> 'text'
            OR typeof(rootpage) <> 'integer' OR typeof(sql) NOT IN ('text', 'null')
        """;

    private static readonly string[] _systemTables =
    [
        "CREATE TABLE sqlite_sequence(name,seq)",
        "CREATE TABLE sqlite_stat1(tbl,idx,stat)",
        "CREATE TABLE sqlite_stat2(tbl,idx,sampleno,sample)",
        "CREATE TABLE sqlite_stat3(tbl,idx,neq,nlt,ndlt,sample)",
        "CREATE TABLE sqlite_stat4(tbl,idx,neq,nlt,ndlt,sample)",
    ];

    private readonly string _path;
    private readonly SqliteExtensions _extensions;
    private readonly List<string> _warnings;
    private BackupDescription? _backup;

    private ImportedFile(string path, SqliteExtensions extensions, List<string> warnings) =>
        (_path, _extensions, _warnings, _backup) = (path, extensions, warnings, BackupFile.Describe(path));

    private static string OtherValues =>
        $"SQLite {SqliteLibrary.Bundled.Version} may compute different values than the version that wrote the file. Correct "
        + "the rows or the schema.";

    /// <summary>Checks a file and prepares it.</summary>
    /// <param name="path">The file, which is changed.</param>
    /// <param name="foreignKeys">Whether the database will enforce foreign keys, so that violations cause a warning.</param>
    /// <param name="extensions">The extensions that the database may use.</param>
    /// <param name="warnings">Receives the problems that do not prevent the import.</param>
    /// <param name="cancellationToken">Cancels within a moment.</param>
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
        var keys = KeysOf(path);
        try
        {
            var refusal = RefusalOfFormat(path, warnings, cancellationToken)
                ?? new ImportedFile(path, extensions, warnings).Check(foreignKeys, cancellationToken);
            if (refusal is null && File.Exists(keys))
            {
                KeyTable.Copy(keys, path);
            }

            return refusal;
        }
        finally
        {
            DatabaseFile.Delete(keys);
        }
    }

    /// <summary>
    /// Prepares the backup of a template. A full-text index keeps the words of deleted rows until its segments are merged, and the clients
    /// of each copy could read those words in its shadow tables.
    /// </summary>
    /// <inheritdoc cref="Prepare" path="/returns|/exception"/>
    public static Failure? PrepareTemplate(string path, SqliteExtensions extensions, CancellationToken cancellationToken)
    {
        const string FindVirtualTables = "SELECT name, sql FROM sqlite_master WHERE type = 'table' AND rootpage = 0";
        try
        {
            using var connection = PlainSqlite.Open(path, extensions: extensions);
            var tables = PlainSqlite.Read(connection, FindVirtualTables, row => (Name: row.GetString(0), Sql: row.GetString(1))).ToList();
            PlainSqlite.Run(connection, "PRAGMA synchronous = OFF; PRAGMA secure_delete = ON");
            foreach (var name in tables.Where(t => VirtualTableDefinition.Parse(t.Sql).IsFullText).Select(t => SqlName.Quote(t.Name)))
            {
                cancellationToken.ThrowIfCancellationRequested();
                PlainSqlite.Run(connection, $"INSERT INTO {name}({name}) VALUES ('optimize')");
            }
        }
        catch (SqliteException e)
        {
            return (e.SqliteErrorCode & 0xff) is SqliteErrors.Full
                ? throw new IOException(e.Message, e)
                : Refuse(FailureCode.BadRequest, $"A full-text index of the template cannot be merged: {e.Message.TrimEnd('.')}.");
        }

        // The warnings are about the template's own content, which the copy keeps. Foreign keys cause nothing but warnings.
        return Prepare(path, foreignKeys: false, extensions, warnings: [], cancellationToken);
    }

    /// <summary>The file in which the idempotency keys wait during the checks, which allow no internal table.</summary>
    private static string KeysOf(string path) => path + ".ids";

    private Failure? Check(bool foreignKeys, CancellationToken cancellationToken)
    {
        var rewritten = _path + ".rewritten";
        try
        {
            // A backup in which libSQL has created an index is no longer ours. It needs all steps, which complete and fill that index.
            var vectorIndexes = FindForeignVectorIndexes();
            _backup = vectorIndexes.Count == 0 ? _backup : null;
            using var budget = new FileBudget(_path, isLimited: _backup is not null, cancellationToken);
            using (var connection = Open())
            {
                PlainSqlite.Run(connection, "PRAGMA cell_size_check = ON");

                // Another version of SQLite may have computed index entries differently. Recompute checks the constraints.
                if (RefusalOfDamage(connection, checksIndexEntries: false, budget, emptyIndexes: vectorIndexes) is { } damage)
                {
                    return damage;
                }
            }

            using (var connection = Open())
            {
                cancellationToken.ThrowIfCancellationRequested();

                if (PlainSqlite.Texts(connection, FindIrregularObjects) is [var irregular, ..])
                {
                    return RefuseIrregular(irregular);
                }

                // The file may be a copy of a node's file, or a backup. A retry must not repeat a write that it contains.
                if (DatabaseFile.HasKeys(connection))
                {
                    KeyTable.Copy(_path, KeysOf(_path));
                    KeyTable.Change(KeysOf(_path), keys => DatabaseFile.DropInternals(keys, isBackup: true));
                }

                DatabaseFile.DropInternals(connection);
                VectorImport.DropGraphs(connection, vectorIndexes);

                if (
                    (RefusalOfSystemTables(connection) ?? RefusalOfSchema(connection, cancellationToken) ?? RefusalOfRowids(connection)) is
                    { } refusal
                )
                {
                    return refusal;
                }
            }

            if (RefusalOfUse(budget) is { } unusable)
            {
                return unusable;
            }

            var violations = Recompute(budget);
            if (violations.Count > 0 && RefusalOfRows(string.Join(' ', violations.Take(ProblemsListedMax)), OtherValues) is { } violated)
            {
                return violated;
            }

            cancellationToken.ThrowIfCancellationRequested();
            using (var connection = Open())
            {
                // An index that could not be recomputed has its old entries.
                if (violations.Count == 0 && RefusalOfDamage(connection, checksIndexEntries: true, budget, emptyIndexes: []) is { } damage)
                {
                    return damage;
                }
            }

            cancellationToken.ThrowIfCancellationRequested();
            using (var connection = Open())
            {
                if (foreignKeys)
                {
                    budget.TryRun(connection, () => CheckForeignKeys(connection));
                }

                if (budget.IsSpent)
                {
                    _warnings.Add(
                        "Not all rows and indexes were checked, probably because an expression needs too much time or memory. "
                            + "If the backup is from another version of SQLite, simplify the expression, and run REINDEX."
                    );
                }

                var mayKeepPages =
                    _backup is not null
                    && FileHeader.Read(_path) is { PageBytes: PageChecksum.PageBytes, ReservedBytes: 0 or PageChecksum.Bytes }
                    && PlainSqlite.Texts(connection, "PRAGMA auto_vacuum") is ["2"];
                cancellationToken.ThrowIfCancellationRequested();

                // This also removes free pages, which may contain anything.
                PlainSqlite.Run(connection, "PRAGMA journal_mode = DELETE");
                PlainSqlite.Run(connection, $"PRAGMA page_size = {PageChecksum.PageBytes}");
                PlainSqlite.Run(connection, "PRAGMA auto_vacuum = INCREMENTAL");
                DatabaseFile.Delete(rewritten);
                if (!CompactCopy.TryWrite(connection, rewritten, hasChecksums: true, mayKeepPages, cancellationToken))
                {
                    if (FileHeader.Read(_path) is { HasChecksums: false })
                    {
                        _warnings.Add(
                            $"The pages of this database have no checksums. {CompactCopy.Uncopyable} To add them, correct the schema, "
                                + "make a backup, and restore the backup."
                        );
                    }

                    return null;
                }

                // SQLite silently omits objects that it does not recognize.
                using var copy = PlainSqlite.Open(rewritten, extensions: _extensions);
                if (NamesOf(connection).Except(NamesOf(copy), StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } lost)
                {
                    return RefuseIrregular(lost);
                }
            }

            FileRemoval.Replace(rewritten, _path);
            return FileHeader.Read(_path) is { HasChecksums: true, IsUtf8: true }
                ? null
                : Refuse(FailureCode.BadRequest, "The file could not be converted to UTF-8 pages with checksums.");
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
        catch (FormatException e)
        {
            return Refuse(FailureCode.BadRequest, e.Message);
        }
        finally
        {
            DatabaseFile.Delete(rewritten);
        }
    }

    /// <summary>Checks that the disk has room to import a file, as far as its size is known.</summary>
    /// <param name="folder">Where it is stored.</param>
    /// <param name="byteCount">The size of the file, or the bytes known so far.</param>
    /// <param name="arrivedCount">Bytes of it that are already on the disk.</param>
    /// <exception cref="DiskFullException">It does not fit.</exception>
    public static void RequireRoom(string folder, long byteCount, long arrivedCount)
    {
        // The file always exists twice: first with its rewritten copy, then as a staging database and a draft. Its latest pieces are also
        // in the log.
        var disk = DiskAccount.Of(folder);
        disk.Require((2 * Math.Min(byteCount, long.MaxValue / 4)) + Math.Min(byteCount, 2 * disk.Room.ReserveBytes) - arrivedCount);
    }

    /// <summary>Opens an untrusted file that no other program uses.</summary>
    private SqliteConnection Open()
    {
        var connection = PlainSqlite.Open(_path, extensions: _extensions, acceptsUris: true);
        try
        {
            // trusted_schema stays on, as in Connection: this connection has only the functions that clients can call too.
            PlainSqlite.Run(connection, "PRAGMA locking_mode = EXCLUSIVE");
            PlainSqlite.Run(connection, "PRAGMA ignore_check_constraints = ON");

            // No sync is needed, because the file is not used after a crash. Index checks are slow with the default cache of 2 MiB.
            PlainSqlite.Run(connection, "PRAGMA synchronous = OFF; PRAGMA cache_size = -32768");
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    private List<string> FindForeignVectorIndexes()
    {
        using var connection = Open();
        PlainSqlite.Run(connection, "PRAGMA cell_size_check = ON");
        try
        {
            return VectorImport.FindForeignIndexes(connection);
        }
        catch (FormatException) when (_backup is not null)
        {
            // No definition that an earlier release has accepted may make a backup unusable. An empty index is still found as damage.
            return [];
        }
    }

    private Failure? RefusalOfDamage(SqliteConnection connection, bool checksIndexEntries, FileBudget budget, List<string> emptyIndexes)
    {
        var report = IntegrityReport.Of(connection, checksIndexEntries, budget);
        report.Damage.RemoveAll(problem => VectorImport.IsExpected(problem, emptyIndexes));
        return report switch
        {
            { Damage: [_, ..] damage } => Refuse(
                FailureCode.BadRequest,
                $"SQLite found damage in the file: {string.Join("; ", damage.Take(ProblemsListedMax))}."
            ),
            { InvalidRows: [_, ..] rows } => RefusalOfRows(
                $"Rows {(rows.TrueForAll(IsNullValue) ? "violate NOT NULL" : "are invalid")}: "
                    + $"{string.Join("; ", rows.Take(ProblemsListedMax))}.",
                OtherValues
            ),
            _ => null,
        };
    }

    private static bool IsNullValue(string problem) => problem.StartsWith("NULL value in ", StringComparison.Ordinal);

    /// <summary>
    /// Warns about what will not work on a node, and rejects what would break the node's own tasks. A backup is never rejected, because it
    /// may be the only copy of a database that an earlier release has imported.
    /// </summary>
    private Failure? RefusalOfUse(FileBudget budget)
    {
        using var connection = OpenWriter();
        var check = new UsabilityCheck(connection);
        var report = check.Run(budget);
        _warnings.AddRange(report.Warnings.Concat(_backup is null ? [] : report.Violations));
        return report.Violations is [] || _backup is not null
            ? null
            : Refuse(FailureCode.TooLarge, string.Join(' ', report.Violations.Take(ProblemsListedMax)));
    }

    /// <summary>Opens the file with the functions and limits that it will have as a database.</summary>
    private Connection OpenWriter()
    {
        var connection = Connection.OpenWriter(_path, foreignKeys: false, extensions: _extensions);
        connection.OwnSchema = [];
        return connection;
    }

    /// <summary>Recomputes stored values, because the file may be from another version of SQLite with other results.</summary>
    /// <returns>The <see cref="RecomputeReport.Violations"/>.</returns>
    private List<string> Recompute(FileBudget budget)
    {
        using var connection = OpenWriter();

        // A rollback journal stores a changed page once. With a write-ahead log, each savepoint would store another copy.
        connection.RunInternal("PRAGMA journal_mode = DELETE");
        connection.RunInternal("BEGIN");

        // An application may have filled a full-text index with text that differs from its content, so a rebuild needs a reason.
        var (rebuildsFullText, report) = (_backup?.SqliteVersion != SqliteLibrary.Bundled.Version, new RecomputeReport());
        if (
            !budget.TryRun(connection.Limit, () =>
                report = new ComputedContent(connection).Recompute(rebuildsFullText, protectsValues: true, budget.Ended)
            )
        )
        {
            return [];
        }

        _warnings.AddRange(report.Warnings);
        connection.RunInternal("COMMIT");
        return report.Violations;
    }

    /// <summary>
    /// Rows without a parent are common in files that were used without foreign keys at some time. SQLite checks only the rows that a
    /// statement changes, so they are no reason to reject the file, or to give up foreign keys and their cascades.
    /// </summary>
    private void CheckForeignKeys(SqliteConnection connection)
    {
        var schema = Schema(connection);
        var names = schema.Select(o => o.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);
        foreach (var table in schema.Where(o => o is { Type: "table", IsVirtual: false }).Select(o => SqlName.Quote(o.Name)))
        {
            var parents = PlainSqlite.Read(connection, $"PRAGMA foreign_key_list({table})", row => row.GetString(2));
            foreach (var missing in parents.Distinct().Where(parent => !names.Contains(parent)))
            {
                _warnings.Add(
                    $"A foreign key of the table {table} refers to the table {SqlName.Quote(missing)}, which does not exist. "
                        + $"Writes to {table} fail until you create that table, or remove the foreign key."
                );
            }

            try
            {
                var check = $"PRAGMA foreign_key_check({table})";
                var orphans = PlainSqlite.Read(connection, check, row => (Parent: row.GetString(2), Key: row.GetInt64(3)));
                foreach (var ((parent, _), count) in orphans.Where(row => names.Contains(row.Parent)).CountBy(row => row))
                {
                    _warnings.Add(
                        $"The table {table} has {count} {(count == 1 ? "row" : "rows")} whose foreign key refers to a missing row of "
                            + $"{SqlName.Quote(parent)}. Such rows are kept, and foreign keys are enforced for all later changes. "
                            + $"To list them, run {check}."
                    );
                }
            }
            catch (SqliteException e) when (e.SqliteErrorCode == SqliteErrors.Error)
            {
                // CREATE TABLE accepts a parent key that is not unique, or does not exist.
                _warnings.Add(
                    $"The foreign keys of the table {table} cannot be checked ({e.Message.TrimEnd('.')}). "
                        + "Writes that use them fail until you correct them."
                );
            }
        }
    }

    /// <summary>Rejects invalid rows. In a backup, they are only a warning, because the database had them too.</summary>
    private Failure? RefusalOfRows(string problem, string advice)
    {
        if (_backup is null)
        {
            return Refuse(FailureCode.Constraint, $"{problem} {advice}");
        }

        var warning = $"{problem} The rows are restored as they are in the backup.";
        if (!_warnings.Contains(warning))
        {
            _warnings.Add(warning);
        }

        return null;
    }

    private static Failure? RefusalOfFormat(string path, List<string> warnings, CancellationToken cancellationToken)
    {
        if (FileHeader.Read(path) is not { } header)
        {
            return Refuse(FailureCode.BadRequest, "This is not a SQLite file.");
        }

        var reason =
            !header.IsUtf8 ? "The file uses UTF-16, but DistDb supports only UTF-8."
            : UsesReservedBytes(path, header, cancellationToken)
                ? "An SQLite extension stores data in the reserved bytes of the file's pages, probably for checksums or encryption."
            : null;

        // This is how an operator saves the rest of a damaged file that no other node has, so wrong checksums are no reason to refuse it.
        if (reason is null && header.HasChecksums && FileChecksums.Renew(path, cancellationToken) is > 0 and var wrongCount)
        {
            warnings.Add(
                $"The file is a copy of a node's file, and {wrongCount} of its pages had a wrong checksum, because a disk or another "
                    + "program has changed them. They were imported as they are, so check the data."
            );
        }

        // A plain .dump would lose the rowids, to which full-text indexes refer, and the version that migrations depend on.
        var settings = FormattableString.Invariant(
            $" \".print PRAGMA user_version={header.UserVersion}; PRAGMA application_id={header.ApplicationId};\""
        );
        return reason is null
            ? null
            : new(
                FailureCode.BadRequest,
                $"{reason} Nothing was changed. Import an SQL dump instead, unless a string contains a NUL character, where sqlite3 may "
                    + "truncate it. This command creates the dump: sqlite3 FILE \".dump "
                    + $"--preserve-rowids\"{(header is { UserVersion: 0, ApplicationId: 0 } ? "" : settings)} > dump.sql"
            );
    }

    /// <summary>Some builds of SQLite reserve bytes in every file, and leave them zero unless it is encrypted. A node's
    /// own files have checksums there.</summary>
    private static bool UsesReservedBytes(string path, FileHeader header, CancellationToken cancellationToken)
    {
        // SQLite itself rejects a page size that is too small.
        if (header.ReservedBytes == 0 || header.PageBytes <= header.ReservedBytes)
        {
            return false;
        }

        using var file = File.OpenRead(path);
        var page = new byte[header.PageBytes];
        while (file.ReadAtLeast(page, page.Length, throwOnEndOfStream: false) == page.Length)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (page.AsSpan(^header.ReservedBytes).ContainsAnyExcept((byte)0))
            {
                return !(header.HasChecksums && PageChecksum.IsPresentIn(page));
            }
        }

        return false;
    }

    private Failure? RefusalOfSchema(SqliteConnection connection, CancellationToken cancellationToken)
    {
        // SQLite recognizes a virtual table by its definition, but all our checks by its root page.
        var schema = Schema(connection);
        if (schema.Find(o => o.IsVirtual != o.IsDeclaredVirtual) is { } disguised)
        {
            return RefuseIrregular(disguised.Name);
        }

        // The ordinary definitions of a backup are kept even if they fail, so they are not executed. Its virtual tables are executed in
        // small groups: each failure repeats its group, and a tenant with thousands of failures would delay all restores for hours.
        var tables = schema.Where(o => o is { Type: "table", IsVirtual: false }).ToLookup(o => o.Name, StringComparer.OrdinalIgnoreCase);
        var groups =
            _backup is null || schema.Exists(o => o.IsReserved)
                ? [schema]
                : schema.Where(o => o.IsVirtual).Chunk(VirtualTablesAtOnce).Select(own => own.Union(own.SelectMany(ContentOf)).ToList());
        foreach (var group in groups)
        {
            if (RefusalOfGroup(connection, group, cancellationToken) is { } refusal)
            {
                return refusal;
            }
        }

        PlainSqlite.Run(connection, "PRAGMA writable_schema = RESET");
        return PlainSqlite.Texts(connection, SchemaFault.Find(SchemaAddition.Everything)) is [var fault, ..]
            ? Refuse(FailureCode.BadRequest, SchemaFault.Explain(fault))
            : null;

        IEnumerable<Definition> ContentOf(Definition table) =>
            VirtualTableDefinition.Parse(table.Sql).Content is { } name ? tables[name] : [];
    }

    /// <summary>
    /// Checks definitions by the rules for clients' statements, by executing them in a scratch file. The shadow tables that virtual
    /// tables create there replace the definitions in the file, because wrong ones could make the virtual table fail.
    /// </summary>
    private Failure? RefusalOfGroup(SqliteConnection connection, List<Definition> schema, CancellationToken cancellationToken)
    {
        var scratch = _path + ".schema";
        DatabaseFile.Delete(scratch);
        try
        {
            using (var writer = DatabaseWriter.Open(scratch, new() { Extensions = _extensions }, foreignKeys: false))
            {
                // SQLite reads the schema again after each write, so there are only two writes.
                var virtualTables = schema.Where(o => o.IsVirtual).ToList();
                var owners = virtualTables.ConvertAll(v => (v.Name, Definition: VirtualTableDefinition.Parse(v.Sql)));

                // An FTS4 table can take its columns from an ordinary table or a view. Otherwise views wait for the second write, in which
                // they can be compiled, and so do tables that may be shadow tables.
                var views = schema.FindAll(o => o.Type == "view");
                var contents = owners.Where(v => v.Definition.Module == "fts4").Select(v => v.Definition.Content);
                var needsViews = views.Exists(view => contents.Contains(view.Name, StringComparer.OrdinalIgnoreCase));
                List<Definition> tables =
                [
                    .. schema.Where(o => o is { Type: "table", IsVirtual: false } && !MayBeShadow(o)),
                    .. needsViews ? views : [],
                    .. virtualTables,
                ];
                writer.Begin(new(1, 0, 0));
                if (RefusalOf(writer, tables, 0, cancellationToken) is { } refusal)
                {
                    return refusal;
                }

                var rest = schema.FindAll(o =>
                    !(o.IsVirtual || (o.Type == "view" && needsViews) || (o.Type == "table" && writer.HasTable(o.Name)))
                );
                if (RefusalOf(writer, rest, 1, cancellationToken) is { } other)
                {
                    return other;
                }

                writer.Commit();

                bool MayBeShadow(Definition table) => owners.Exists(v => v.Definition.MayOwn(v.Name, table.Name, table.Sql));
            }

            PlainSqlite.Attach(connection, scratch, "scratch");
            if (PlainSqlite.Texts(connection, FindOtherColumns) is [var table, ..])
            {
                return Refuse(
                    FailureCode.BadRequest,
                    $"The table {SqlName.Quote(table)} does not have the columns that its virtual table requires."
                );
            }

            PlainSqlite.Run(
                connection,
                "UPDATE main.sqlite_master AS f SET sql = s.sql FROM scratch.sqlite_master AS s WHERE s.type = "
                    + "f.type AND s.name = f.name AND s.sql <> f.sql"
            );
            PlainSqlite.Run(connection, "DETACH scratch");
            return null;
        }
        finally
        {
            DatabaseFile.Delete(scratch);
        }
    }

    /// <summary>Executes definitions as one write. For a backup, failing definitions are skipped, and stay unchanged in the file.</summary>
    private Failure? RefusalOf(DatabaseWriter writer, List<Definition> schema, int ordinal, CancellationToken cancellationToken)
    {
        while (schema.Count > 0)
        {
            var command = new WriteCommand
            {
                IsTransaction = true,
                Statements = [.. schema.Select(o => new Statement(o.Sql, StatementParameters.None))],
            };
            WriteRights rights = new(MayChangeSchema: true) { Interruption = cancellationToken };
            var outcome = writer.Execute(command, ordinal, rights, Timeout.InfiniteTimeSpan);
            cancellationToken.ThrowIfCancellationRequested();
            if (outcome is not WriteOutcome.Failed { Failure: var failure })
            {
                break;
            }

            var failed = schema[failure.StatementIndex ?? 0];
            var lacksModule = failed.IsVirtual && failure.Code == FailureCode.Forbidden;
            if (_backup is null || failed.IsReserved || lacksModule || writer.TransactionLost)
            {
                return Refuse(
                    FailureCode.BadRequest,
                    $"The {failed.Type} {SqlName.Quote(failed.Name)} is not supported: {failure.Detail.TrimEnd('.')}."
                );
            }

            schema.Remove(failed);
        }

        return null;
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

    /// <summary>After the highest possible rowid, SQLite chooses random ones, which would differ between the replicas.</summary>
    private static Failure? RefusalOfRowids(SqliteConnection connection)
    {
        foreach (var table in PlainSqlite.Texts(connection, "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0"))
        {
            var (name, literal) = (SqlName.Quote(table), SqlName.Literal(table));

            // Only tables WITHOUT ROWID are also indexes. If columns hide all names of the rowid, a primary key may be another one.
            if (PlainSqlite.Texts(connection, $"SELECT name FROM temp.pragma_index_info({literal}, 'main')").Count > 0)
            {
                continue;
            }

            var columns = $"SELECT name FROM temp.pragma_table_xinfo({literal}, 'main')";
            var keyIndex = $"SELECT 1 FROM temp.pragma_index_list({literal}, 'main') WHERE origin = 'pk'";
            var rowid = SqlName.FindRowid(PlainSqlite.Texts(connection, columns))
                ?? PlainSqlite
                    .Texts(connection, $"{columns} WHERE pk = 1 AND NOT EXISTS ({keyIndex})")
                    .Select(SqlName.Quote)
                    .FirstOrDefault();
            if (rowid is not null && PlainSqlite.Texts(connection, $"SELECT '' FROM {name} WHERE {rowid} = {long.MaxValue}").Count > 0)
            {
                return Refuse(FailureCode.BadRequest, $"The table {name} has a row with the reserved rowid {long.MaxValue}.");
            }
        }

        return null;
    }

    /// <summary>All user-defined objects, each after those that it depends on.</summary>
    private static List<Definition> Schema(SqliteConnection connection)
    {
        const string Query = """
            SELECT type, name, sql, rootpage = 0 FROM sqlite_master WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
            ORDER BY CASE type WHEN 'table' THEN 0 WHEN 'index' THEN 1 WHEN 'view' THEN 2 ELSE 3 END, rowid
            """;
        return
        [
            .. PlainSqlite.Read(connection, Query, row => new Definition(
                row.GetString(0),
                row.GetString(1),
                row.GetString(2),
                IsVirtual: row.GetString(0) == "table" && row.GetBoolean(3)
            )),
        ];
    }

    private static IEnumerable<string> NamesOf(SqliteConnection connection) => Schema(connection).Select(o => o.Name);

    private static Failure RefuseIrregular(string name) =>
        Refuse(
            FailureCode.BadRequest,
            $"The row of {SqlName.Quote(name)} in sqlite_master was not written by SQLite, so the object cannot be copied. Correct the row."
        );

    private static Failure Refuse(FailureCode code, string reason) => new(code, $"{reason} Nothing was changed.");

    /// <param name="Type"><c>table</c>, <c>index</c>, <c>view</c> or <c>trigger</c>.</param>
    /// <param name="Sql">The statement that creates it.</param>
    /// <param name="IsVirtual">Whether it is a virtual table, which may create shadow tables.</param>
    private sealed record Definition(string Type, string Name, string Sql, bool IsVirtual)
    {
        public bool IsDeclaredVirtual => new SqlTokens(Sql) is var tokens && tokens.TakeKeyword("CREATE") && tokens.IsKeyword("VIRTUAL");

        public bool IsReserved => Name.StartsWith(InternalSchema.Prefix, StringComparison.OrdinalIgnoreCase);
    }
}
