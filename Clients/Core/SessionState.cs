namespace DistDb.Data.Core;

/// <summary>Whether a <see cref="SqlSession"/> has a transaction. Hrana's batons contain these values.</summary>
internal enum SessionState : byte
{
    /// <summary>It has none.</summary>
    Autocommit,

    /// <summary>It has none, but <c>ROLLBACK</c> succeeds once, because clients send that after a failed <c>COMMIT</c>.</summary>
    MayRollBack,

    /// <summary>It has an open one.</summary>
    InTransaction,

    /// <summary>
    /// Its transaction has ended against the client's will, and the client has received that error. Statements fail until the client ends
    /// the transaction or begins another. Otherwise the rest of a transfer would be committed without its first half.
    /// </summary>
    LossReported,

    /// <summary>Like <see cref="LossReported"/>, but the client does not know yet.</summary>
    Lost,
}
