namespace DistDb.Tests.Support;

/// <summary>A temporary fault of a link.</summary>
internal abstract record LinkFaultKind
{
    /// <summary>Breaks existing connections and prevents new ones.</summary>
    public sealed record Cut : LinkFaultKind;

    /// <summary>Keeps connections open but transfers nothing until the fault ends, like packet loss.</summary>
    public sealed record Stalled : LinkFaultKind;

    /// <summary>Delays all data.</summary>
    /// <param name="Delay">The latency.</param>
    /// <param name="BytesPerSecond">The bandwidth in each direction, shared by all connections.</param>
    public sealed record Slow(TimeSpan Delay, int BytesPerSecond) : LinkFaultKind;

    /// <summary>Forwards requests, but breaks the connection when a reply arrives.</summary>
    public sealed record LosesReplies : LinkFaultKind;

    /// <summary>Like <see cref="LosesReplies"/>, but only for the next reply.</summary>
    public sealed record LosesNextReply : LinkFaultKind;
}
