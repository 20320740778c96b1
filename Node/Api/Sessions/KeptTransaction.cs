using DistDb.Data.Core;
using DistDb.Node.Requests.Transactions;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// An interactive transaction of the native API. It is kept for a while after its end, so that a client that did not receive the response
/// can ask again.
/// </summary>
internal sealed class KeptTransaction(Transaction transaction)
{
    public Guid Id { get; } = Guid.NewGuid();

    public Transaction Transaction { get; } = transaction;

    /// <summary>Held by the request that uses it.</summary>
    public SemaphoreSlim Gate { get; } = new(1);

    /// <summary>Whether a request uses it, which may take hours.</summary>
    public bool IsInUse => Gate.CurrentCount == 0;

    /// <summary>The counters after its last statement.</summary>
    public SessionCounters Counters { get; set; } = SessionCounters.Unknown;

    public long UsedAtMs { get; set; } = Environment.TickCount64;
}
