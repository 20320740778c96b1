using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Limits how many requests do something at the same time. Thread safe.</summary>
/// <param name="countMax">The maximum number, at least 1.</param>
/// <param name="refusal">The error for further requests.</param>
internal abstract class Gate(int countMax, string refusal)
{
    private readonly SharedLimit _limit = new(countMax);

    /// <summary>The current number.</summary>
    public int Count => (int)_limit.Taken;

    /// <summary>The maximum number.</summary>
    public int CountMax { get; } = countMax;

    /// <summary>The error for further requests.</summary>
    public Failure Refusal { get; } = new(FailureCode.Overloaded, refusal);

    /// <summary>Enters until <see cref="Leave"/>. Returns false if the maximum or the client's share is reached.</summary>
    public bool TryEnter(HttpContext context) => _limit.TryTake(ClientAccess.Of(context).Share);

    public void Leave(HttpContext context) => _limit.GiveBack(ClientAccess.Of(context).Share);
}
