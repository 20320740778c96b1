namespace DistDb.Bench.Applications;

/// <summary>How DistDb's interactive transactions begin. PostgreSQL always uses READ COMMITTED.</summary>
internal enum BeginMode
{
    /// <summary><c>BeginTransaction()</c> with <c>Transaction Mode=Concurrent</c> in the connection string.</summary>
    Concurrent,

    /// <summary><c>BeginTransaction(deferred: true)</c>.</summary>
    Deferred,

    /// <summary><c>BeginTransaction()</c> with default settings.</summary>
    Immediate,
}
