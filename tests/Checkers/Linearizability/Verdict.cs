namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>The checker's verdict.</summary>
internal enum Verdict
{
    /// <summary>An order of the operations explains all results.</summary>
    Linearizable,

    /// <summary>No order of the operations explains all results.</summary>
    Violated,

    /// <summary>The search was aborted without a result.</summary>
    Undecided,
}
