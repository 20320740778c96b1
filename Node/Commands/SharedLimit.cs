namespace DistDb.Node.Commands;

/// <summary>
/// A limit that all clients share. A token may use half of what the others leave, so it cannot use everything up. Its first request only
/// has to fit. Clients without a share, such as admins, may use all of it. Thread safe.
/// </summary>
/// <param name="max">The limit, in any unit.</param>
internal sealed class SharedLimit(long max)
{
    /// <summary>Completes the name of a limit in an error.</summary>
    public const string OrShare = "or this token's share of it";

    // Also the lock for itself.
    private readonly Dictionary<string, long> _takenByShare = [];
    private long _taken;

    /// <summary>The amount in use.</summary>
    public long Taken => Interlocked.Read(ref _taken);

    /// <summary>The share of a client: its <see cref="Caller.TokenId"/>, or null for admins.</summary>
    public static string? ShareOf(string? token, TokenRole role) => role == TokenRole.Admin ? null : token;

    /// <summary>The rule, for callers that count themselves.</summary>
    /// <param name="taken">The amount that all use.</param>
    /// <param name="own">The part of it that the share uses; 0 without a share.</param>
    public static bool Allows(long max, long taken, long own, long amount) => max - taken - amount >= (own == 0 ? 0 : own + amount);

    /// <summary>Takes an amount until <see cref="GiveBack"/>. Returns false if it exceeds the limit or the share.</summary>
    /// <param name="share">See <see cref="ShareOf"/>.</param>
    /// <param name="amount">How much, from 0.</param>
    /// <param name="spare">A part of the limit that this amount must leave to other uses.</param>
    public bool TryTake(string? share, long amount = 1, long spare = 0)
    {
        if (amount == 0)
        {
            return true;
        }

        if (share is null)
        {
            return TryAdd(own: 0, amount, spare);
        }

        lock (_takenByShare)
        {
            var own = _takenByShare.GetValueOrDefault(share);
            if (!TryAdd(own, amount, spare))
            {
                return false;
            }

            _takenByShare[share] = own + amount;
            return true;
        }
    }

    /// <summary>Returns an amount that the share has taken.</summary>
    public void GiveBack(string? share, long amount = 1)
    {
        Interlocked.Add(ref _taken, -amount);
        if (share is not null && amount > 0)
        {
            lock (_takenByShare)
            {
                if ((_takenByShare[share] -= amount) == 0)
                {
                    _takenByShare.Remove(share);
                }
            }
        }
    }

    private bool TryAdd(long own, long amount, long spare)
    {
        if (Allows(max - spare, Interlocked.Add(ref _taken, amount) - amount, own, amount))
        {
            return true;
        }

        Interlocked.Add(ref _taken, -amount);
        return false;
    }
}
