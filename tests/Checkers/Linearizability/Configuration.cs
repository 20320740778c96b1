namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>A possible explanation of the history up to some time.</summary>
/// <param name="State">The object's state.</param>
/// <param name="Linearized">Bit mask by slot: the pending operations that have taken effect.</param>
internal readonly record struct Configuration<TState>(TState State, ulong Linearized);
