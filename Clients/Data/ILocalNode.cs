using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>A node in this process. It executes most queries directly, without a request.</summary>
internal interface ILocalNode
{
    /// <summary>Starts the node if necessary, and waits for that without a time limit.</summary>
    /// <returns>The version of its SQLite.</returns>
    Task<string> OpenAsync(CancellationToken cancellation);

    /// <summary>Executes a query whose result is small.</summary>
    /// <param name="database">The database.</param>
    /// <param name="statement">The query.</param>
    /// <param name="counters">The counters of its connection.</param>
    /// <param name="isStrong">Whether it must see every write that was acknowledged before it.</param>
    /// <param name="isTentative">Whether it also sees the outbox, unless it is strong.</param>
    /// <param name="minIndex">The log entry that the node must have applied.</param>
    /// <param name="timeout">The time limit.</param>
    /// <param name="cancellation">Cancels the query.</param>
    /// <returns>The result and the log index that it reflects. Null if the query must be sent as a request: because it failed, returns many
    /// rows, or writes.</returns>
    ValueTask<(StatementResult Result, long Index)?> TryQueryAsync(
        string database,
        BoundStatement statement,
        SessionCounters counters,
        bool isStrong,
        bool isTentative,
        long minIndex,
        TimeSpan timeout,
        CancellationToken cancellation
    );
}
