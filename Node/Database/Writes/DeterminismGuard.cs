using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Refuses the statements whose results would differ between replicas in ways that SQLite's authorizer cannot see. Only the leader refuses
/// them, because the log of an earlier release may contain such a statement.
/// </summary>
internal sealed class DeterminismGuard(Connection connection, WriterSchema schema)
{
    private const string Sequences = "sqlite_sequence";

    private const string FindSequences = $"SELECT 'main' FROM main.sqlite_master WHERE name = '{Sequences}'";

    // This opens the temporary database, which most connections never need.
    private const string FindAllSequences = $"{FindSequences} UNION ALL SELECT 'temp' FROM sqlite_temp_master WHERE name = '{Sequences}'";

    private readonly InnerQueries _innerQueries = new(connection);

    // SQLite recompiles this statement whenever the schema has changed or was discarded. Discarding the schema closes all virtual tables,
    // and some rollbacks do so without WriterSchema's knowledge.
    private readonly InternalStatement _useSchema = connection.KeepInternal("SELECT 1 FROM main.sqlite_master LIMIT 0");
    private int? _schemaGeneration;
    private int _closeCount;
    private List<string> _unwatchedTables = [];

    // Whether sqlite_sequence has ever had a very high rowid; null until the first write. It stays true, because a rollback can bring the
    // row back.
    private bool? _hasHighSequence;

    /// <summary>Must be called before a statement runs. <see cref="Release"/> must follow.</summary>
    /// <param name="statement">The statement, with its references.</param>
    /// <param name="prepared">Its compiled form.</param>
    /// <param name="mode">A replayed statement is never refused.</param>
    /// <returns>Why the statement is refused, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public Failure? Begin(Statement statement, PreparedStatement prepared, ExecutionMode mode)
    {
        Fts5.HasShownReadCount = false;
        _hasHighSequence ??= HasSequenceFrom(long.MaxValue / 2);
        if (mode == ExecutionMode.Replay)
        {
            return null;
        }

        WatchVirtualTables();
        _innerQueries.Begin(prepared);
        return RandomColumnNames.FindUsed(connection, statement) is { } name
            ? new(
                FailureCode.Forbidden,
                $"The column name \"{name}\" is not available in writes: SQLite has chosen its number at random, so the name differs "
                    + "between replicas. Give the columns of the view unique names."
            )
            : null;
    }

    /// <summary>Must be called after a statement has succeeded.</summary>
    /// <inheritdoc cref="Begin"/>
    public Failure? End(PreparedStatement prepared, ExecutionMode mode)
    {
        if (prepared.WrittenTables.Contains(Sequences))
        {
            _hasHighSequence |= HasSequenceFrom(long.MaxValue / 2);
        }

        if (mode == ExecutionMode.Replay)
        {
            return null;
        }

        if (_innerQueries.Failure is { } failure)
        {
            return failure;
        }

        if (Fts5.HasShownReadCount)
        {
            return new(
                FailureCode.Forbidden,
                "The full-text query '*reads' is not available in writes: its result differs between replicas. "
                    + "Send it with command \"query\"."
            );
        }

        // SQLite adds rows to this table itself, without reporting them to any hook.
        return _hasHighSequence == true && prepared.Kind != StatementKind.Read && HasSequenceFrom(long.MaxValue)
            ? new(
                FailureCode.Forbidden,
                $"The rowid {long.MaxValue} is not available in {Sequences}: SQLite would choose all later rowids at random. Nothing was "
                    + $"changed; give the rows of {Sequences} smaller rowids."
            )
            : null;
    }

    /// <summary>Must be called after a statement, regardless of its outcome.</summary>
    public void Release() => _innerQueries.End();

    /// <summary>Watches all FTS5 tables, because a statement can reach any of them through another virtual table.</summary>
    private void WatchVirtualTables()
    {
        _useSchema.Run();
        var isOtherSchema = _schemaGeneration != _useSchema.RecompileCount;
        if (isOtherSchema)
        {
            _innerQueries.Forget();
        }

        if (isOtherSchema || _closeCount != schema.CloseCount)
        {
            _unwatchedTables = [.. schema.VirtualTables.Fts5Tables];
            (_schemaGeneration, _closeCount) = (_useSchema.RecompileCount, schema.CloseCount);
        }

        if (_unwatchedTables.Count > 0)
        {
            _unwatchedTables = _unwatchedTables.FindAll(table => !connection.Fts5!.Watch(connection, table));
        }
    }

    private bool HasSequenceFrom(long rowid) =>
        connection
            .ReadTexts(connection.HasUsedTemporaryTables ? FindAllSequences : FindSequences)
            .Exists(name =>
                connection.ReadTexts(FormattableString.Invariant($"SELECT 1 FROM {name}.{Sequences} WHERE rowid >= {rowid} LIMIT 1")).Count
                > 0
            );
}
