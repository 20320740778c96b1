namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>A call to a register, with its result.</summary>
internal abstract record RegisterCall
{
    public sealed record Read(long Value) : RegisterCall;

    public sealed record Write(long Value) : RegisterCall;

    /// <summary>Compare-and-set.</summary>
    /// <param name="From">The expected value.</param>
    /// <param name="To">The new value.</param>
    /// <param name="Succeeded">The result; null if unknown.</param>
    public sealed record Cas(long From, long To, bool? Succeeded) : RegisterCall;
}
