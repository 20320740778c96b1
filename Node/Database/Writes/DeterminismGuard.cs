using System.Buffers;
using DistDb.Node.Commands;
using DistDb.Node.Database.Native;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Refuses the statements whose results would differ between replicas in ways that SQLite's authorizer cannot see. Only the leader refuses
/// them, because the log of an earlier release may contain such a statement.
/// </summary>
internal sealed class DeterminismGuard(Connection connection, WriterSchema schema)
{
    private const string Sequences = "sqlite_sequence";

    private const string FindSequences = $"""
        SELECT 'main' FROM main.sqlite_master WHERE name = '{Sequences}'
        UNION ALL SELECT 'temp' FROM sqlite_temp_master WHERE name = '{Sequences}'
        """;

    private static readonly SearchValues<string> _joinsByName = SearchValues.Create(
        ["USING", "NATURAL"],
        StringComparison.OrdinalIgnoreCase
    );

    // Whether sqlite_sequence has ever had a very high rowid; null until the first write. It stays true, because a rollback can bring the
    // row back.
    private bool? _hasHighSequence;

    /// <summary>Must be called before a statement runs.</summary>
    /// <param name="statement">The statement, with its references.</param>
    /// <param name="prepared">Its compiled form.</param>
    /// <param name="mode">A replayed statement is never refused.</param>
    /// <returns>Why it is refused, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public Failure? Begin(Statement statement, PreparedStatement prepared, ExecutionMode mode)
    {
        Fts5.HasShownReadCount = false;
        _hasHighSequence ??= HasSequenceFrom(long.MaxValue / 2);
        if (mode == ExecutionMode.Replay)
        {
            return null;
        }

        if (!schema.VirtualTables.IsEmpty)
        {
            // SQLite does not tell the authorizer about the columns of a join by name.
            var mayJoinByName = prepared.SelectsIndirectly || statement.Sql.AsSpan().ContainsAny(_joinsByName);
            foreach (var table in schema.VirtualTables.Fts5Tables.Where(table => mayJoinByName || prepared.SearchedTables.Contains(table)))
            {
                connection.Fts5!.Watch(connection, table);
            }
        }

        return RandomColumnNames.FindUsed(connection, statement) is { } name
            ? new(
                FailureCode.Forbidden,
                $"The column name \"{name}\" is not available in writes: SQLite has chosen its number at random, so each replica has "
                    + "another one. Give the columns of the view unique names."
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

    private bool HasSequenceFrom(long rowid) =>
        connection
            .ReadTexts(FindSequences)
            .Exists(name =>
                connection.ReadTexts(FormattableString.Invariant($"SELECT 1 FROM {name}.{Sequences} WHERE rowid >= {rowid} LIMIT 1")).Count
                > 0
            );
}
