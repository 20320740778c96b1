namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>The outcome of an operation as known to its client.</summary>
internal enum Outcome
{
    /// <summary>The operation took effect between its invocation and its return, and its result is known.</summary>
    Done,

    /// <summary>The operation did not take effect and never will.</summary>
    NotDone,

    /// <summary>The operation may have taken effect at any time after its invocation, may still do so, or never.</summary>
    Unknown,
}
