namespace DistDb.Data.Calls;

/// <summary>When a client gives up a <see cref="CallConnection"/>.</summary>
/// <param name="SilenceMax">How long it waits for the handshake, or for any frame. A node sends one each second while it has calls.</param>
/// <param name="MessageBytesMax">The longest message that it accepts.</param>
internal sealed record ConnectionLimits(TimeSpan SilenceMax, int MessageBytesMax = int.MaxValue)
{
    /// <summary>The <see cref="SilenceMax"/> if there is another node to try.</summary>
    public static TimeSpan FailoverSilence { get; } = TimeSpan.FromSeconds(4);

    /// <summary>
    /// The <see cref="SilenceMax"/> for a single address. Giving up ends transactions, so it should outlast a pause of the node. But the
    /// address may be a load balancer's, so half of the default command timeout remains for another connection.
    /// </summary>
    public static TimeSpan SingleServerSilence { get; } = TimeSpan.FromSeconds(15);
}
