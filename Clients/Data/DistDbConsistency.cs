namespace DistDb.Data;

/// <summary>Consistency of reads outside of transactions.</summary>
public enum DistDbConsistency
{
    /// <summary>
    /// Reads the current node's data. It includes at least the process's own writes and everything that the process has read before.
    /// </summary>
    Local = 0,

    /// <summary>Linearizable: includes every write that any client had completed before the read was sent.</summary>
    Strong = 1,

    /// <summary>
    /// Like <see cref="Strong"/>, but a busy node answers without asking other nodes. That relies on clocks: none may run a quarter faster
    /// than another.
    /// </summary>
    Leased = 2,
}
