namespace DistDb.Tests.Checkers.Serializability;

/// <summary>Types of anomalies. The names with G are from Adya's thesis "Weak Consistency" (1999).</summary>
internal enum AnomalyKind
{
    /// <summary>A read returned an element that no transaction appended.</summary>
    GarbageRead,

    /// <summary>A read returned an element twice.</summary>
    Duplicate,

    /// <summary>G1a: a read returned an element of a transaction that was rolled back.</summary>
    AbortedRead,

    /// <summary>G1b: a read returned a list that existed only within another transaction.</summary>
    IntermediateRead,

    /// <summary>A read does not end with its transaction's earlier appends, or includes later ones.</summary>
    Internal,

    /// <summary>No sequence of appends explains all reads of a list.</summary>
    IncompatibleOrder,

    /// <summary>A cycle of write dependencies.</summary>
    G0,

    /// <summary>A cycle of write and read dependencies.</summary>
    G1c,

    /// <summary>A cycle with one anti-dependency, such as a lost update or read skew.</summary>
    GSingle,

    /// <summary>A cycle with several anti-dependencies, such as write skew.</summary>
    G2,

    /// <summary>The history is serializable, but only against real-time order: a stale read, or a lost write.</summary>
    RealTime,
}
