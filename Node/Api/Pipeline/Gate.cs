using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Limits how many requests do something at the same time, with a share for each token. Thread safe.</summary>
/// <param name="countMax">The maximum number, at least 1.</param>
/// <param name="refusal">The error for further requests.</param>
internal sealed class Gate(int countMax, string refusal)
{
    private readonly SharedLimit _limit = new(countMax);

    public int Count => (int)_limit.Taken;

    /// <summary>The maximum number.</summary>
    public int CountMax { get; } = countMax;

    /// <summary>Counts a request until the result is disposed.</summary>
    /// <exception cref="RequestRejectedException">The maximum or the client's share is reached.</exception>
    public Slot Enter(HttpContext context) => Enter(ClientAccess.Of(context).Share);

    /// <inheritdoc cref="Enter(HttpContext)"/>
    /// <param name="share">See <see cref="SharedLimit.ShareOf"/>.</param>
    public Slot Enter(string? share) =>
        _limit.TryTake(share) ? new(_limit, share) : throw new RequestRejectedException(FailureCode.Overloaded, refusal);

    /// <summary>A counted request. Dispose it exactly once.</summary>
    public readonly struct Slot(SharedLimit limit, string? share) : IDisposable
    {
        public void Dispose() => limit.GiveBack(share);
    }
}
