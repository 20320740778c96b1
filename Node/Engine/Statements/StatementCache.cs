using System.Diagnostics.CodeAnalysis;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Vectors;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Compiles clients' statements and caches the last ones. Compiling takes several times as long as executing a simple statement.
/// </summary>
internal sealed unsafe class StatementCache(Connection connection, int capacity) : IDisposable
{
    /// <summary>
    /// Longer statements, in characters, are not cached. They are usually unique (dumps, bulk inserts) and need much memory.
    /// </summary>
    private const int CachedLengthMax = 16 * 1024;

    /// <summary>Statements that are larger than this when compiled, because of their views and triggers, are not cached either.</summary>
    private const int CachedBytesMax = 512 * 1024;

    /// <summary>The cache holds fewer statements if their average size exceeds this. Most statements need a fifth of it.</summary>
    private const int AverageBytesMax = 16 * 1024;

    private readonly Dictionary<string, LinkedListNode<(string Sql, PreparedStatement Statement, long Bytes)>> _bySql = new(
        StringComparer.Ordinal
    );
    private readonly LinkedList<(string Sql, PreparedStatement Statement, long Bytes)> _recent = new();
    private readonly OpenedTables _openedTables = new(connection);
    private long _bytes;

    /// <summary>Returns the compiled statement. Call <see cref="PreparedStatement.Release"/> after use.</summary>
    /// <returns>False and the reason if the text is not a single, allowed statement.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public bool TryGet(string sql, [NotNullWhen(true)] out PreparedStatement? statement, [NotNullWhen(false)] out Failure? failure)
    {
        connection.Limit.BeginStatement();
        if (_bySql.TryGetValue(sql, out var node) && node.Value.Statement.IsForReplay && !connection.Authorizer.IsReplaying)
        {
            // The log of an earlier release may contain a statement that is refused now.
            Forget(node);
        }
        else if (node is not null)
        {
            if (node != _recent.First)
            {
                _recent.Remove(node);
                _recent.AddFirst(node);
            }

            statement = node.Value.Statement;
            failure = null;
            return true;
        }

        if (!TryPrepare(sql, out statement, out failure))
        {
            return false;
        }

        if (statement.IsKept)
        {
            long bytes = connection.Sqlite.MemoryOf(statement.Handle);
            while (_bySql.Count == capacity || (_bySql.Count > 0 && _bytes + bytes > (long)capacity * AverageBytesMax))
            {
                Forget(_recent.Last!);
            }

            _bySql.Add(sql, _recent.AddFirst((sql, statement, bytes)));
            _bytes += bytes;
        }

        return true;
    }

    /// <summary>Removes all statements, because their kind may depend on the previous schema. None may be in use.</summary>
    public void Clear() => Clear(SchemaAddition.Everything);

    /// <inheritdoc cref="Clear()"/>
    /// <param name="changed">The rows of the schema that have changed, or null.</param>
    public void Clear(SchemaAddition? changed)
    {
        foreach (var (_, statement, _) in _recent)
        {
            statement.Dispose();
        }

        _recent.Clear();
        _bySql.Clear();
        _bytes = 0;
        if (changed is { } rows)
        {
            _openedTables.Forget(rows);
        }
    }

    public void Dispose() => Clear();

    private void Forget(LinkedListNode<(string Sql, PreparedStatement Statement, long Bytes)> node)
    {
        _bytes -= node.Value.Bytes;
        _recent.Remove(node);
        _bySql.Remove(node.Value.Sql);
        node.Value.Statement.Dispose();
    }

    private bool TryPrepare(string sql, [NotNullWhen(true)] out PreparedStatement? statement, [NotNullWhen(false)] out Failure? failure)
    {
        statement = null;
        var original = sql;
        if (sql.Contains('\0'))
        {
            failure = new(FailureCode.BadRequest, "The SQL text contains a NUL character; send the text as a parameter.");
            return false;
        }

        if (TransactionControl.FindSyntaxError(sql) is { } invalid)
        {
            failure = SqliteErrors.Rejected(invalid);
            return false;
        }

        if (sql is not [>= 'A' and <= 'z', ..])
        {
            // SQLite skips empty statements, so the rules for a first keyword must not overlook ";VACUUM".
            sql = sql[new SqlTokens(sql).SkipSemicolons().PreviousEnd..];
        }

        var setsSameValue = false;
        IReadOnlyList<SchemaListing.Replacement> replacements = [];
        var pragma = Pragma.Parse(sql);
        if (pragma is not null)
        {
            failure = PragmaRules.Apply(pragma, connection, ref sql, out setsSameValue);
            if (failure is not null)
            {
                return false;
            }
        }
        else
        {
            sql = SchemaListing.Hide(VectorSearch.KeepAsOuterLoop(sql), connection, out replacements);
        }

        var authorizer = connection.Authorizer;
        var code = Compile(sql, setsSameValue, out var handle, out var kind, out var rest);
        var isRefusedDrop = code != Sqlite3.Ok && authorizer.Refusal is not null && new SqlTokens(sql).IsKeyword("DROP");
        if (isRefusedDrop)
        {
            OpenDroppedTable(sql);
        }

        if (isRefusedDrop || (code == Sqlite3.Ok && authorizer.MayHaveOpenedVirtualTable))
        {
            // Now the table is open, so the authorizer sees only the client's statement. Otherwise its decision would depend on what this
            // connection has done before, and a replica could refuse a write that the leader has accepted.
            _ = connection.Sqlite.sqlite3_finalize(handle);
            code = Compile(sql, setsSameValue, out handle, out kind, out rest);
        }

        var isVacuum = kind == StatementKind.Schema && new SqlTokens(sql).IsKeyword(StatementSummary.Vacuum.Operation);
        failure =
            connection.Limit.Exceeded is { } exceeded ? exceeded
            : code != Sqlite3.Ok ? SqlAdvice.Complete(SqliteErrors.ToFailure(connection, code), connection, sql)
            : handle == 0 ? new(FailureCode.BadRequest, "The SQL text contains no statement.")
            : rest.Length > 0 && !new SqlTokens(rest).SkipSemicolons().AtEnd
                ? new(
                    FailureCode.BadRequest,
                    "The SQL text contains more than one statement; send them in \"transaction\", which executes all or none of them."
                )
            : authorizer.Refusal is { } refusal ? new(FailureCode.Forbidden, refusal)
            : isVacuum && new SqlTokens(sql).SkipPast("INTO")
                ? new(FailureCode.Forbidden, "VACUUM INTO is not available; copy the database with a backup instead.")
            : null;
        if (failure is not null || (failure = CheckOpenedTables(sql, handle)) is not null)
        {
            _ = connection.Sqlite.sqlite3_finalize(handle);
            return false;
        }

        // SQLite compiles VACUUM without asking the authorizer. It changes no rows, and this node executes it itself.
        kind =
            isVacuum ? StatementKind.RowWrite
            : kind == StatementKind.Schema && TemporarySchema.IsDrop(sql) ? StatementKind.TemporarySchema
            : kind;
        var summary = isVacuum ? StatementSummary.Vacuum : authorizer.Summarize(kind);

        // The rules for a PRAGMA depend on the current settings, and SQLite compiles it for each execution anyway.
        var expires = pragma is not null || replacements.Any(replacement => replacement.Expires);
        var isKept = !expires && sql.Length <= CachedLengthMax && connection.Sqlite.MemoryOf(handle) <= CachedBytesMax;
        statement = new(connection.Sqlite, handle, kind, summary, isKept)
        {
            Sql = original,
            Replacements = replacements,
            Context = authorizer.Context,
            IsForReplay = authorizer.IsReplaying,
            WrittenTables = [.. authorizer.WrittenTables.Distinct()],
        };
        return true;
    }

    /// <summary>
    /// Compiles a DROP as a replica would, without checking its reads. SQLite first opens the table, and FTS4 may then compile a query of
    /// content that a write cannot read. That query never runs.
    /// </summary>
    private void OpenDroppedTable(string sql)
    {
        var wasReplaying = connection.Authorizer.IsReplaying;
        connection.Authorizer.IsReplaying = true;
        _ = Compile(sql, maySetPragma: false, out var handle, out _, out _);
        connection.Authorizer.IsReplaying = wasReplaying;
        _ = connection.Sqlite.sqlite3_finalize(handle);
    }

    /// <param name="handle">The compiled statement. It is finalized if this method throws.</param>
    private Failure? CheckOpenedTables(string sql, nint handle)
    {
        connection.Limit.Arm();
        try
        {
            return connection.Authorizer.IsReplaying ? null : _openedTables.Check(sql);
        }
        catch
        {
            _ = connection.Sqlite.sqlite3_finalize(handle);
            throw;
        }
        finally
        {
            connection.Limit.Disarm();
        }
    }

    /// <param name="rest">The text after the first statement.</param>
    /// <returns>SQLite's result code.</returns>
    private int Compile(string sql, bool maySetPragma, out nint handle, out StatementKind kind, out string rest)
    {
        var (authorizer, bytes) = (connection.Authorizer, Encoding.UTF8.GetBytes(sql + "\0"));
        fixed (byte* text = bytes)
        {
            authorizer.Bypass = false;
            authorizer.BeginPrepare(sql, maySetPragma);
            connection.Limit.Arm();
            var code = connection.Sqlite.Prepare(
                connection.Handle,
                text,
                bytes.Length,
                Sqlite3.PreparePersistent,
                out handle,
                out var tail
            );
            connection.Limit.Disarm();
            kind = authorizer.EndPrepare(
                handle != 0 && connection.Sqlite.sqlite3_stmt_readonly(handle) != 0,
                connection.Sqlite.sqlite3_stmt_isexplain(handle)
            );
            authorizer.Bypass = true;
            rest = code != Sqlite3.Ok ? "" : Encoding.UTF8.GetString(bytes.AsSpan((int)(tail - text)..^1));
            return code;
        }
    }
}
