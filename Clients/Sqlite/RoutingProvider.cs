using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Sqlite.Files;
using SQLitePCL;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>
/// SQLite's C interface as SQLitePCLRaw calls it (docs/design/dotnet.md). Each function passes the handle of a replicated file to its
/// <see cref="ReplicatedConnection"/>, <see cref="ReplicatedStatement"/> or <see cref="ReplicatedBlob"/>, and any other to the local
/// library. What only a file can do throws <see cref="NotSupportedException"/>. Thread safe.
/// </summary>
/// <param name="local">The real library.</param>
[SuppressMessage("Performance", "CA1852", Justification = "It needs virtual methods for newer versions of its interface.")]
internal class RoutingProvider(ISQLite3Provider local) : ISQLite3Provider
{
    private const string Main = "main";

    // The source of each running backup of a replicated file.
    private readonly ConcurrentDictionary<nint, LocalCopy> _copies = [];
    private ImmutableStack<FileRoute> _routes = [];

    /// <summary>Adds a route, which takes precedence over the earlier ones.</summary>
    public void AddRoute(FileRoute route) => ImmutableInterlocked.Push(ref _routes, route);

    // Connections.

    public int sqlite3_open(utf8z filename, out nint db) =>
        Open(filename, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, default, out db) ?? local.sqlite3_open(filename, out db);

    public int sqlite3_open_v2(utf8z filename, out nint db, int flags, utf8z vfs) =>
        Open(filename, flags, vfs, out db) ?? local.sqlite3_open_v2(filename, out db, flags & ~LocalDatabase.Unrouted, vfs);

    // SQLitePCLRaw forgets the handle even if sqlite3_close refuses because of open statements, so both functions close it.
    public int sqlite3_close(nint db) => Close(db) ?? local.sqlite3_close(db);

    public int sqlite3_close_v2(nint db) => Close(db) ?? local.sqlite3_close_v2(db);

    public void sqlite3_interrupt(sqlite3 db) => Route(db, connection => connection.Interrupt(), () => local.sqlite3_interrupt(db));

    public int sqlite3_db_readonly(sqlite3 db, utf8z dbName) =>
        Of(db) is not { } connection ? local.sqlite3_db_readonly(db, dbName)
        : IsMain(dbName) ? Convert.ToInt32(connection.Request.IsReadOnly)
        : -1;

    public utf8z sqlite3_db_filename(sqlite3 db, utf8z att) =>
        Of(db) is { } connection ? Utf8(IsMain(att) ? connection.Request.ReportedPath : null) : local.sqlite3_db_filename(db, att);

    public utf8z sqlite3_errmsg(sqlite3 db) => Of(db) is { } connection ? Utf8(connection.ErrorMessage) : local.sqlite3_errmsg(db);

    public int sqlite3_errcode(sqlite3 db) => Of(db)?.Code ?? local.sqlite3_errcode(db);

    public int sqlite3_extended_errcode(sqlite3 db) => Of(db)?.ExtendedCode ?? local.sqlite3_extended_errcode(db);

    public int sqlite3_extended_result_codes(sqlite3 db, int onoff) =>
        Of(db) is { } connection
            ? connection.Call(() => connection.UsesExtendedCodes = onoff != 0)
            : local.sqlite3_extended_result_codes(db, onoff);

    public long sqlite3_last_insert_rowid(sqlite3 db) => Of(db)?.LastInsertRowid ?? local.sqlite3_last_insert_rowid(db);

    public int sqlite3_changes(sqlite3 db) => (int?)Of(db)?.Changes ?? local.sqlite3_changes(db);

    public int sqlite3_total_changes(sqlite3 db) => (int?)Of(db)?.TotalChanges ?? local.sqlite3_total_changes(db);

    public int sqlite3_get_autocommit(sqlite3 db) => Flag(Of(db)?.IsAutocommit) ?? local.sqlite3_get_autocommit(db);

    public int sqlite3_busy_timeout(sqlite3 db, int ms) =>
        Of(db) is { } connection
            ? connection.Call(() => connection.BusyTimeout = TimeSpan.FromMilliseconds(ms))
            : local.sqlite3_busy_timeout(db, ms);

    public nint sqlite3_next_stmt(sqlite3 db, nint stmt) =>
        Of(db) is { } connection
            ? connection.Statements.FirstOrDefault(s => s.Handle > stmt)?.Handle ?? 0
            : local.sqlite3_next_stmt(db, stmt);

    public int sqlite3_table_column_metadata(
        sqlite3 db,
        utf8z dbName,
        utf8z tblName,
        utf8z colName,
        out utf8z dataType,
        out utf8z collSeq,
        out int notNull,
        out int primaryKey,
        out int autoInc
    )
    {
        if (Of(db) is not { } connection)
        {
            return local.sqlite3_table_column_metadata(
                db,
                dbName,
                tblName,
                colName,
                out dataType,
                out collSeq,
                out notNull,
                out primaryKey,
                out autoInc
            );
        }

        var (schema, table, name) = (dbName.utf8_to_string(), tblName.utf8_to_string(), colName.utf8_to_string());
        ColumnDescription? column = null;
        var code = connection.Call(() => column = connection.DescribeColumn(schema, table, name));
        dataType = Utf8(column?.DeclaredType);
        collSeq = Utf8(column?.Collation);
        (notNull, primaryKey, autoInc) = (Flag(column?.IsNotNull) ?? 0, Flag(column?.IsKey) ?? 0, Flag(column?.IsAutoincrement) ?? 0);
        return code;
    }

    public int sqlite3_exec(sqlite3 db, utf8z sql, delegate_exec? callback, object user_data, out nint errMsg)
    {
        if (Of(db) is not { } connection)
        {
            return local.sqlite3_exec(db, sql, callback, user_data, out errMsg);
        }

        var code = SQLITE_OK;
        for (ReadOnlySpan<byte> rest = Encoding.UTF8.GetBytes(sql.utf8_to_string() ?? ""); code == SQLITE_OK && rest is [not 0, ..]; )
        {
            code = Prepare(connection, rest, out var handle, out rest);
            if (Handles.Find<ReplicatedStatement>(handle) is { } statement)
            {
                code = RunToEnd(statement, callback, user_data);
            }
        }

        // The caller frees the message with sqlite3_free, and SQLitePCLRaw 2.1 has no sqlite3_malloc. An odd address marks it as ours.
        errMsg = code == SQLITE_OK ? 0 : Marshal.StringToCoTaskMemUTF8($" {connection.ErrorMessage}") + 1;
        return code;
    }

    // Settings. Nodes take care of checkpoints, and an extension fails when it is loaded.

    public int sqlite3_wal_autocheckpoint(sqlite3 db, int n) => Of(db) is null ? local.sqlite3_wal_autocheckpoint(db, n) : SQLITE_OK;

    public int sqlite3_wal_checkpoint(sqlite3 db, utf8z dbName) => Of(db) is null ? local.sqlite3_wal_checkpoint(db, dbName) : SQLITE_OK;

    public int sqlite3_wal_checkpoint_v2(sqlite3 db, utf8z dbName, int eMode, out int logSize, out int framesCheckPointed)
    {
        (logSize, framesCheckPointed) = (0, 0);
        return Of(db) is null ? local.sqlite3_wal_checkpoint_v2(db, dbName, eMode, out logSize, out framesCheckPointed) : SQLITE_OK;
    }

    public int sqlite3_enable_load_extension(sqlite3 db, int enable) =>
        Of(db) is null ? local.sqlite3_enable_load_extension(db, enable) : SQLITE_OK;

    public int sqlite3_db_config(sqlite3 db, int op, int val, out int result)
    {
        result = Flag(Of(db)?.Configure(op, val)) ?? -1;
        return result >= 0 ? SQLITE_OK : FileOf(db).sqlite3_db_config(db, op, val, out result);
    }

    public int sqlite3_load_extension(sqlite3 db, utf8z zFile, utf8z zProc, out utf8z pzErrMsg)
    {
        if (Of(db) is not { } connection)
        {
            return local.sqlite3_load_extension(db, zFile, zProc, out pzErrMsg);
        }

        var error = ResultCodes.Unsupported(
            "An application cannot load an extension into DistDb. Start the nodes with --extensions instead."
        );
        pzErrMsg = Utf8(error.Message);
        return connection.Fail(error);
    }

    // The application's callbacks.

    public int sqlite3_create_collation(sqlite3 db, byte[] name, object v, delegate_collation func) =>
        Define(db, name, arity: null, func, v) ?? local.sqlite3_create_collation(db, name, v, func);

    public int sqlite3_create_function(sqlite3 db, byte[] name, int nArg, int flags, object v, delegate_function_scalar func) =>
        Define(db, name, nArg, func, v) ?? local.sqlite3_create_function(db, name, nArg, flags, v, func);

    public int sqlite3_create_function(
        sqlite3 db,
        byte[] name,
        int nArg,
        int flags,
        object v,
        delegate_function_aggregate_step func_step,
        delegate_function_aggregate_final func_final
    ) => Define(db, name, nArg, func_step, v) ?? local.sqlite3_create_function(db, name, nArg, flags, v, func_step, func_final);

    public void sqlite3_rollback_hook(sqlite3 db, delegate_rollback? func, object v) =>
        Route(
            db,
            connection => connection.RollbackHook = func is null ? null : () => func(v),
            () => local.sqlite3_rollback_hook(db, func, v)
        );

    public void sqlite3_commit_hook(sqlite3 db, delegate_commit func, object v) =>
        SetHook(db, func, () => local.sqlite3_commit_hook(db, func, v), isOnlyForWrites: true);

    public void sqlite3_update_hook(sqlite3 db, delegate_update func, object v) =>
        SetHook(db, func, () => local.sqlite3_update_hook(db, func, v), isOnlyForWrites: true);

    public void sqlite3_trace(sqlite3 db, delegate_trace func, object v) => SetHook(db, func, () => local.sqlite3_trace(db, func, v));

    public void sqlite3_profile(sqlite3 db, delegate_profile func, object v) => SetHook(db, func, () => local.sqlite3_profile(db, func, v));

    public void sqlite3_progress_handler(sqlite3 db, int instructions, delegate_progress func, object v) =>
        SetHook(db, instructions > 0 ? func : null, () => local.sqlite3_progress_handler(db, instructions, func, v));

    public int sqlite3_set_authorizer(sqlite3 db, delegate_authorizer authorizer, object user_data)
    {
        var code = SQLITE_OK;
        SetHook(db, authorizer, () => code = local.sqlite3_set_authorizer(db, authorizer, user_data));
        return code;
    }

    // Statements.

    public int sqlite3_prepare_v2(sqlite3 db, ReadOnlySpan<byte> sql, out nint stmt, out ReadOnlySpan<byte> remain) =>
        Of(db) is { } connection ? Prepare(connection, sql, out stmt, out remain) : local.sqlite3_prepare_v2(db, sql, out stmt, out remain);

    public int sqlite3_prepare_v3(sqlite3 db, ReadOnlySpan<byte> sql, uint flags, out nint stmt, out ReadOnlySpan<byte> remain) =>
        Of(db) is { } connection
            ? Prepare(connection, sql, out stmt, out remain)
            : local.sqlite3_prepare_v3(db, sql, flags, out stmt, out remain);

    [Obsolete("As in the interface.")]
    public int sqlite3_prepare_v2(sqlite3 db, utf8z sql, out nint stmt, out utf8z remain) =>
        Of(db) is { } connection ? Prepare(connection, sql, out stmt, out remain) : local.sqlite3_prepare_v2(db, sql, out stmt, out remain);

    [Obsolete("As in the interface.")]
    public int sqlite3_prepare_v3(sqlite3 db, utf8z sql, uint flags, out nint stmt, out utf8z remain) =>
        Of(db) is { } connection
            ? Prepare(connection, sql, out stmt, out remain)
            : local.sqlite3_prepare_v3(db, sql, flags, out stmt, out remain);

    public int sqlite3_step(sqlite3_stmt stmt) => Of(stmt)?.Step() ?? local.sqlite3_step(stmt);

    public int sqlite3_reset(sqlite3_stmt stmt) => Of(stmt)?.Reset() ?? local.sqlite3_reset(stmt);

    public int sqlite3_finalize(nint stmt) => Handles.Find<ReplicatedStatement>(stmt)?.Close() ?? local.sqlite3_finalize(stmt);

    public utf8z sqlite3_sql(sqlite3_stmt stmt) => Of(stmt) is { } statement ? Utf8(statement.Text) : local.sqlite3_sql(stmt);

    public nint sqlite3_db_handle(nint stmt) => Handles.Find<ReplicatedStatement>(stmt)?.Connection.Handle ?? local.sqlite3_db_handle(stmt);

    public int sqlite3_stmt_isexplain(sqlite3_stmt stmt) => Of(stmt)?.ExplainKind ?? local.sqlite3_stmt_isexplain(stmt);

    public int sqlite3_stmt_busy(sqlite3_stmt stmt) => Flag(Of(stmt)?.IsBusy) ?? local.sqlite3_stmt_busy(stmt);

    public int sqlite3_stmt_readonly(sqlite3_stmt stmt) => Flag(Of(stmt)?.OnlyReads) ?? local.sqlite3_stmt_readonly(stmt);

    // Parameters.

    public int sqlite3_bind_parameter_count(sqlite3_stmt stmt) =>
        Of(stmt)?.ParameterNames.Count ?? local.sqlite3_bind_parameter_count(stmt);

    public int sqlite3_bind_parameter_index(sqlite3_stmt stmt, utf8z strName) =>
        Of(stmt)?.NumberOf(strName.utf8_to_string() ?? "") ?? local.sqlite3_bind_parameter_index(stmt, strName);

    public utf8z sqlite3_bind_parameter_name(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement
            ? Utf8(statement.ParameterNames.ElementAtOrDefault(index - 1))
            : local.sqlite3_bind_parameter_name(stmt, index);

    public int sqlite3_clear_bindings(sqlite3_stmt stmt) => Of(stmt)?.ClearBindings() ?? local.sqlite3_clear_bindings(stmt);

    public int sqlite3_bind_null(sqlite3_stmt stmt, int index) =>
        Of(stmt)?.Bind(index, SqlValue.Null) ?? local.sqlite3_bind_null(stmt, index);

    public int sqlite3_bind_int(sqlite3_stmt stmt, int index, int val) => sqlite3_bind_int64(stmt, index, val);

    public int sqlite3_bind_int64(sqlite3_stmt stmt, int index, long val) =>
        Of(stmt)?.Bind(index, SqlValue.From(val)) ?? local.sqlite3_bind_int64(stmt, index, val);

    public int sqlite3_bind_double(sqlite3_stmt stmt, int index, double val) =>
        Of(stmt)?.Bind(index, SqlValue.From(val)) ?? local.sqlite3_bind_double(stmt, index, val);

    public int sqlite3_bind_blob(sqlite3_stmt stmt, int index, ReadOnlySpan<byte> blob) =>
        Of(stmt)?.Bind(index, SqlValue.From(blob.ToArray())) ?? local.sqlite3_bind_blob(stmt, index, blob);

    public int sqlite3_bind_zeroblob(sqlite3_stmt stmt, int index, int size) =>
        Of(stmt)?.Bind(index, SqlValue.From(new byte[Math.Max(size, 0)])) ?? local.sqlite3_bind_zeroblob(stmt, index, size);

    public int sqlite3_bind_text(sqlite3_stmt stmt, int index, ReadOnlySpan<byte> text) =>
        Of(stmt)?.Bind(index, SqlValue.From(Encoding.UTF8.GetString(text))) ?? local.sqlite3_bind_text(stmt, index, text);

    public int sqlite3_bind_text(sqlite3_stmt stmt, int index, utf8z text) =>
        Of(stmt)?.Bind(index, text.utf8_to_string() is { } value ? SqlValue.From(value) : SqlValue.Null)
        ?? local.sqlite3_bind_text(stmt, index, text);

    public int sqlite3_bind_text16(sqlite3_stmt stmt, int index, ReadOnlySpan<char> text) =>
        Of(stmt) is null
            ? local.sqlite3_bind_text16(stmt, index, text)
            : sqlite3_bind_text(stmt, index, Encoding.UTF8.GetBytes(text.ToArray()));

    // Columns.

    public int sqlite3_column_count(sqlite3_stmt stmt) => Of(stmt)?.ColumnNames.Count ?? local.sqlite3_column_count(stmt);

    public int sqlite3_data_count(sqlite3_stmt stmt) =>
        Of(stmt) is { } statement ? statement.Row?.Length ?? 0 : local.sqlite3_data_count(stmt);

    public utf8z sqlite3_column_name(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? Utf8(statement.NameAt(index)) : local.sqlite3_column_name(stmt, index);

    public utf8z sqlite3_column_decltype(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? Utf8(statement.DescribeColumn(index)?.DeclaredType) : local.sqlite3_column_decltype(stmt, index);

    public utf8z sqlite3_column_database_name(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement
            ? Utf8(statement.DescribeColumn(index)?.Table is null ? null : Main)
            : local.sqlite3_column_database_name(stmt, index);

    public utf8z sqlite3_column_table_name(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? Utf8(statement.DescribeColumn(index)?.Table) : local.sqlite3_column_table_name(stmt, index);

    public utf8z sqlite3_column_origin_name(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? Utf8(statement.DescribeColumn(index)?.Column) : local.sqlite3_column_origin_name(stmt, index);

    public int sqlite3_column_type(sqlite3_stmt stmt, int index) =>
        Of(stmt)?.ValueAt(index).Kind switch
        {
            null => local.sqlite3_column_type(stmt, index),
            SqlValueKind.Integer => SQLITE_INTEGER,
            SqlValueKind.Real => SQLITE_FLOAT,
            SqlValueKind.Text => SQLITE_TEXT,
            SqlValueKind.Blob => SQLITE_BLOB,
            _ => SQLITE_NULL,
        };

    public int sqlite3_column_int(sqlite3_stmt stmt, int index) => (int)sqlite3_column_int64(stmt, index);

    public long sqlite3_column_int64(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? ValueAs(statement, index, FieldValue.ToInteger) : local.sqlite3_column_int64(stmt, index);

    public double sqlite3_column_double(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? ValueAs(statement, index, FieldValue.ToReal) : local.sqlite3_column_double(stmt, index);

    public utf8z sqlite3_column_text(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? Utf8(ValueAs(statement, index, FieldValue.ToText)) : local.sqlite3_column_text(stmt, index);

    public ReadOnlySpan<byte> sqlite3_column_blob(sqlite3_stmt stmt, int index) =>
        Of(stmt) is { } statement ? ValueAs(statement, index, FieldValue.ToBytes) : local.sqlite3_column_blob(stmt, index);

    public int sqlite3_column_bytes(sqlite3_stmt stmt, int index) =>
        Of(stmt) is null ? local.sqlite3_column_bytes(stmt, index) : sqlite3_column_blob(stmt, index).Length;

    // Blobs.

    public int sqlite3_blob_open(sqlite3 db, utf8z db_utf8, utf8z table_utf8, utf8z col_utf8, long rowid, int flags, out sqlite3_blob blob)
    {
        if (Of(db) is not { } connection)
        {
            return local.sqlite3_blob_open(db, db_utf8, table_utf8, col_utf8, rowid, flags, out blob);
        }

        var (handle, isMain, table, column) = (
            blob = CreateEmptyBlob(),
            IsMain(db_utf8),
            table_utf8.utf8_to_string(),
            col_utf8.utf8_to_string()
        );
        return connection.Call(() =>
        {
            ReplicatedBlob opened = isMain
                ? new(connection, table, column, rowid, flags != 0)
                : throw ResultCodes.SqlError($"no such table: {table}");
            Marshal.InitHandle(handle, Handles.Add(opened));
        });
    }

    public int sqlite3_blob_reopen(sqlite3_blob blob, long rowid) =>
        Of(blob) is { } open
            ? open.Connection.Call(() => Handles.Replace(blob.DangerousGetHandle(), open.Reopen(rowid)))
            : local.sqlite3_blob_reopen(blob, rowid);

    public int sqlite3_blob_bytes(sqlite3_blob blob) => Of(blob)?.Length ?? local.sqlite3_blob_bytes(blob);

    public int sqlite3_blob_read(sqlite3_blob blob, Span<byte> b, int offset)
    {
        if (Of(blob) is not { } open)
        {
            return local.sqlite3_blob_read(blob, b, offset);
        }

        var (count, bytes) = (b.Length, Memory<byte>.Empty);
        var code = open.Connection.Call(() => bytes = open.Slice(offset, count));
        bytes.Span.CopyTo(b);
        return code;
    }

    public int sqlite3_blob_write(sqlite3_blob blob, ReadOnlySpan<byte> b, int offset) =>
        Of(blob) is { } open && b.ToArray() is var bytes
            ? open.Connection.Call(() => open.Write(offset, bytes))
            : local.sqlite3_blob_write(blob, b, offset);

    public int sqlite3_blob_close(nint blob)
    {
        if (Handles.Find<ReplicatedBlob>(blob) is null)
        {
            return local.sqlite3_blob_close(blob);
        }

        Handles.Remove(blob);
        return SQLITE_OK;
    }

    // Backups. A failed download throws, because callers would look for its message in the target's connection.

    public sqlite3_backup sqlite3_backup_init(sqlite3 destDb, utf8z destName, sqlite3 sourceDb, utf8z sourceName)
    {
        var library = FileOf(destDb);
        var copy = Of(sourceDb)?.Download();
        var backup = library.sqlite3_backup_init(destDb, destName, copy?.Database.Handle ?? sourceDb, sourceName);
        if (copy is not null && (backup.IsInvalid || !_copies.TryAdd(backup.DangerousGetHandle(), copy)))
        {
            copy.Dispose();
        }

        return backup;
    }

    public int sqlite3_backup_finish(nint backup)
    {
        using var copy = _copies.TryRemove(backup, out var found) ? found : null;
        return local.sqlite3_backup_finish(backup);
    }

    // What only a file can do.

    public int sqlite3_snapshot_get(sqlite3 db, utf8z schema, out nint snap) => FileOf(db).sqlite3_snapshot_get(db, schema, out snap);

    public int sqlite3_snapshot_open(sqlite3 db, utf8z schema, sqlite3_snapshot snap) => FileOf(db).sqlite3_snapshot_open(db, schema, snap);

    public int sqlite3_snapshot_recover(sqlite3 db, utf8z name) => FileOf(db).sqlite3_snapshot_recover(db, name);

    public int sqlite3_key(sqlite3 db, ReadOnlySpan<byte> key) => FileOf(db).sqlite3_key(db, key);

    public int sqlite3_key_v2(sqlite3 db, utf8z dbname, ReadOnlySpan<byte> key) => FileOf(db).sqlite3_key_v2(db, dbname, key);

    public int sqlite3_rekey(sqlite3 db, ReadOnlySpan<byte> key) => FileOf(db).sqlite3_rekey(db, key);

    public int sqlite3_rekey_v2(sqlite3 db, utf8z dbname, ReadOnlySpan<byte> key) => FileOf(db).sqlite3_rekey_v2(db, dbname, key);

    public int sqlite3_limit(sqlite3 db, int id, int newVal) => FileOf(db).sqlite3_limit(db, id, newVal);

    public int sqlite3_db_config(sqlite3 db, int op, utf8z val) => FileOf(db).sqlite3_db_config(db, op, val);

    public int sqlite3_db_config(sqlite3 db, int op, nint ptr, int int0, int int1) => FileOf(db).sqlite3_db_config(db, op, ptr, int0, int1);

    public int sqlite3_db_status(sqlite3 db, int op, out int current, out int highest, int resetFlg) =>
        FileOf(db).sqlite3_db_status(db, op, out current, out highest, resetFlg);

    public int sqlite3_stmt_status(sqlite3_stmt stmt, int op, int resetFlg) => FileOf(stmt).sqlite3_stmt_status(stmt, op, resetFlg);

    // What never gets the handle of a replicated file.

    public string GetNativeLibraryName() => local.GetNativeLibraryName();

    public int sqlite3_enable_shared_cache(int enable) => local.sqlite3_enable_shared_cache(enable);

    public int sqlite3__vfs__delete(utf8z vfs, utf8z pathname, int syncDir) => local.sqlite3__vfs__delete(vfs, pathname, syncDir);

    public int sqlite3_threadsafe() => local.sqlite3_threadsafe();

    public utf8z sqlite3_libversion() => local.sqlite3_libversion();

    public int sqlite3_libversion_number() => local.sqlite3_libversion_number();

    public utf8z sqlite3_sourceid() => local.sqlite3_sourceid();

    public long sqlite3_memory_used() => local.sqlite3_memory_used();

    public long sqlite3_memory_highwater(int resetFlag) => local.sqlite3_memory_highwater(resetFlag);

    public long sqlite3_soft_heap_limit64(long n) => local.sqlite3_soft_heap_limit64(n);

    public long sqlite3_hard_heap_limit64(long n) => local.sqlite3_hard_heap_limit64(n);

    public int sqlite3_status(int op, out int current, out int highwater, int resetFlag) =>
        local.sqlite3_status(op, out current, out highwater, resetFlag);

    public utf8z sqlite3_errstr(int rc) => local.sqlite3_errstr(rc);

    public int sqlite3_snapshot_cmp(sqlite3_snapshot p1, sqlite3_snapshot p2) => local.sqlite3_snapshot_cmp(p1, p2);

    public void sqlite3_snapshot_free(nint snap) => local.sqlite3_snapshot_free(snap);

    public int sqlite3_backup_step(sqlite3_backup backup, int nPage) => local.sqlite3_backup_step(backup, nPage);

    public int sqlite3_backup_remaining(sqlite3_backup backup) => local.sqlite3_backup_remaining(backup);

    public int sqlite3_backup_pagecount(sqlite3_backup backup) => local.sqlite3_backup_pagecount(backup);

    public int sqlite3_config_log(delegate_log func, object v) => local.sqlite3_config_log(func, v);

    public void sqlite3_log(int errcode, utf8z s) => local.sqlite3_log(errcode, s);

    public void sqlite3_result_blob(nint context, ReadOnlySpan<byte> val) => local.sqlite3_result_blob(context, val);

    public void sqlite3_result_double(nint context, double val) => local.sqlite3_result_double(context, val);

    public void sqlite3_result_error(nint context, ReadOnlySpan<byte> strErr) => local.sqlite3_result_error(context, strErr);

    public void sqlite3_result_error(nint context, utf8z strErr) => local.sqlite3_result_error(context, strErr);

    public void sqlite3_result_int(nint context, int val) => local.sqlite3_result_int(context, val);

    public void sqlite3_result_int64(nint context, long val) => local.sqlite3_result_int64(context, val);

    public void sqlite3_result_null(nint context) => local.sqlite3_result_null(context);

    public void sqlite3_result_text(nint context, ReadOnlySpan<byte> val) => local.sqlite3_result_text(context, val);

    public void sqlite3_result_text(nint context, utf8z val) => local.sqlite3_result_text(context, val);

    public void sqlite3_result_zeroblob(nint context, int n) => local.sqlite3_result_zeroblob(context, n);

    public void sqlite3_result_error_toobig(nint context) => local.sqlite3_result_error_toobig(context);

    public void sqlite3_result_error_nomem(nint context) => local.sqlite3_result_error_nomem(context);

    public void sqlite3_result_error_code(nint context, int code) => local.sqlite3_result_error_code(context, code);

    public ReadOnlySpan<byte> sqlite3_value_blob(nint p) => local.sqlite3_value_blob(p);

    public int sqlite3_value_bytes(nint p) => local.sqlite3_value_bytes(p);

    public double sqlite3_value_double(nint p) => local.sqlite3_value_double(p);

    public int sqlite3_value_int(nint p) => local.sqlite3_value_int(p);

    public long sqlite3_value_int64(nint p) => local.sqlite3_value_int64(p);

    public int sqlite3_value_type(nint p) => local.sqlite3_value_type(p);

    public utf8z sqlite3_value_text(nint p) => local.sqlite3_value_text(p);

    public int sqlite3_complete(utf8z sql) => local.sqlite3_complete(sql);

    public int sqlite3_compileoption_used(utf8z sql) => local.sqlite3_compileoption_used(sql);

    public utf8z sqlite3_compileoption_get(int n) => local.sqlite3_compileoption_get(n);

    public int sqlite3_stricmp(nint p, nint q) => local.sqlite3_stricmp(p, q);

    public int sqlite3_strnicmp(nint p, nint q, int n) => local.sqlite3_strnicmp(p, q, n);

    public void sqlite3_free(nint p)
    {
        if ((p & 1) == 0)
        {
            local.sqlite3_free(p);
        }
        else
        {
            Marshal.FreeCoTaskMem(p - 1);
        }
    }

    public int sqlite3_initialize() => local.sqlite3_initialize();

    public int sqlite3_shutdown() => local.sqlite3_shutdown();

    public int sqlite3_config(int op) => local.sqlite3_config(op);

    public int sqlite3_config(int op, int val) => local.sqlite3_config(op, val);

    public int sqlite3_win32_set_directory(int typ, utf8z path) => local.sqlite3_win32_set_directory(typ, path);

    public int sqlite3_keyword_count() => local.sqlite3_keyword_count();

    public int sqlite3_keyword_name(int i, out string name) => local.sqlite3_keyword_name(i, out name);

    // What newer versions of SQLitePCLRaw have added. The runtime takes a virtual method with the same signature as its implementation.

    private delegate nint Serialize(sqlite3 db, utf8z schema, out long size, int flags);

    private delegate int Deserialize(sqlite3 db, utf8z schema, nint data, long szDb, long szBuf, int flags);

    public virtual nint sqlite3_serialize(sqlite3 db, utf8z schema, out long size, int flags) =>
        Newer<Serialize>(FileOf(db))(db, schema, out size, flags);

    public virtual int sqlite3_deserialize(sqlite3 db, utf8z schema, nint data, long szDb, long szBuf, int flags) =>
        Newer<Deserialize>(FileOf(db))(db, schema, data, szDb, szBuf, flags);

    public virtual nint sqlite3_malloc(int n) => Newer<Func<int, nint>>(local)(n);

    public virtual nint sqlite3_malloc64(long n) => Newer<Func<long, nint>>(local)(n);

    private static T Newer<T>(ISQLite3Provider library, [CallerMemberName] string function = "")
        where T : Delegate => typeof(ISQLite3Provider).GetMethod(function)!.CreateDelegate<T>(library);

    private static ReplicatedConnection? Of(sqlite3 db) => Handles.Find<ReplicatedConnection>(db);

    private static ReplicatedStatement? Of(sqlite3_stmt stmt) => Handles.Find<ReplicatedStatement>(stmt);

    private static ReplicatedBlob? Of(sqlite3_blob blob) => Handles.Find<ReplicatedBlob>(blob);

    private static utf8z Utf8(string? text) => utf8z.FromString(text);

    private static int? Flag(bool? value) => value is { } known ? Convert.ToInt32(known) : null;

    private static bool IsMain(utf8z schema) => (schema.utf8_to_string() ?? Main).Equals(Main, StringComparison.OrdinalIgnoreCase);

    private static T? ValueAs<T>(ReplicatedStatement statement, int column, Func<SqlValue, T> convert) =>
        statement.ValueAt(column) is { Kind: not SqlValueKind.Null } value ? convert(value) : default;

    private static void Route(sqlite3 db, Action<ReplicatedConnection> ifReplicated, Action ifLocal)
    {
        if (Of(db) is { } connection)
        {
            ifReplicated(connection);
        }
        else
        {
            ifLocal();
        }
    }

    private static void SetHook(
        sqlite3 db,
        Delegate? callback,
        Action ifLocal,
        bool isOnlyForWrites = false,
        [CallerMemberName] string name = ""
    ) => Route(db, connection => connection.Register(callbacks => callbacks.SetHook(name, callback, isOnlyForWrites)), ifLocal);

    private static int? Define(sqlite3 db, byte[] name, int? arity, Delegate? callback, object state) =>
        Of(db)?.Register(callbacks => callbacks.Define(utf8z.FromSpan(name).utf8_to_string(), arity, callback, state));

    private static int? Close(nint db)
    {
        if (Handles.Find<ReplicatedConnection>(db) is not { } connection)
        {
            return null;
        }

        connection.Close();
        return SQLITE_OK;
    }

    private static int Prepare(ReplicatedConnection connection, utf8z sql, out nint stmt, out utf8z remain)
    {
        var code = Prepare(connection, utf8z.GetZeroTerminatedUTF8Bytes(sql.utf8_to_string() ?? "").AsSpan(), out stmt, out var rest);
        remain = utf8z.FromSpan(rest);
        return code;
    }

    /// <summary>Prepares the first statement of a script.</summary>
    private static int Prepare(ReplicatedConnection connection, ReadOnlySpan<byte> sql, out nint stmt, out ReadOnlySpan<byte> remain)
    {
        var parsed = ParsedStatement.Of(sql);
        remain = sql[parsed.ByteCount..];
        ReplicatedStatement? statement = null;
        var code = parsed.IsEmpty ? SQLITE_OK : connection.Prepare(parsed, out statement);
        stmt = statement?.Handle ?? 0;
        return code;
    }

    /// <summary>Executes a statement of <c>sqlite3_exec</c>, and finalizes it.</summary>
    private static int RunToEnd(ReplicatedStatement statement, delegate_exec? callback, object state)
    {
        try
        {
            int code;
            while ((code = statement.Step()) == SQLITE_ROW)
            {
                if (callback is not null && Report(statement, callback, state) != 0)
                {
                    return statement.Connection.Fail(ResultCodes.SqlError("query aborted", SQLITE_ABORT));
                }
            }

            return code == SQLITE_DONE ? SQLITE_OK : code;
        }
        finally
        {
            _ = statement.Close();
        }
    }

    private static int Report(ReplicatedStatement statement, delegate_exec callback, object state)
    {
        nint[] names = [.. statement.ColumnNames.Select((_, i) => Marshal.StringToCoTaskMemUTF8(statement.NameAt(i)))];
        nint[] values = [.. names.Select((_, i) => Marshal.StringToCoTaskMemUTF8(ValueAs(statement, i, FieldValue.ToText)))];
        try
        {
            return callback(state, values, names);
        }
        finally
        {
            Array.ForEach([.. names, .. values], Marshal.FreeCoTaskMem);
        }
    }

    /// <summary>Returns a blob without a handle. Only a provider of SQLitePCLRaw's own can create one, also if its call fails.</summary>
    private static sqlite3_blob CreateEmptyBlob()
    {
        _ = raw.sqlite3_open(":memory:", out var empty);
        using (empty)
        {
            _ = raw.sqlite3_blob_open(empty, Main, "none", "none", 0, 0, out var blob);
            return blob;
        }
    }

    /// <returns>The result code; null if the file is not replicated.</returns>
    private int? Open(utf8z filename, int flags, utf8z vfs, out nint db)
    {
        var (name, vfsName) = (filename.utf8_to_string(), vfs.utf8_to_string());
        var connection = OpenRequest.Parse(name, flags, vfsName) is { } request
            ? Volatile.Read(ref _routes).Select(route => route.Open(request)).FirstOrDefault(found => found is not null)
            : null;

        if (connection is null && !OpenRequest.IsOfDistDb(flags, vfsName))
        {
            OtherProviders.RequireNone(name);
        }

        // As in SQLite, the caller also gets a handle after a failure, to read the message.
        db = connection?.Handle ?? 0;
        return connection?.Code;
    }

    /// <summary>Returns the local library for one of its handles.</summary>
    /// <exception cref="NotSupportedException">The handle belongs to a replicated file.</exception>
    private ISQLite3Provider FileOf(SafeHandle handle, [CallerMemberName] string function = "") =>
        Handles.Find<object>(handle) is null
            ? local
            : throw new NotSupportedException(
                $"{function} is not available, because this file is replicated by DistDb. Nothing was done. For copies, use 'distdb "
                    + "backup' and 'distdb restore'; for settings, use PRAGMA."
            );
}
