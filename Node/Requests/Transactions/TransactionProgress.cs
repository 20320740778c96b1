namespace DistDb.Node.Requests.Transactions;

/// <summary>
/// What a <see cref="Transaction"/> is doing, for operators, and its age, for its time limits. It is immutable, so that other threads can
/// read it.
/// </summary>
/// <param name="Sql">The current or last statement.</param>
/// <param name="Since">The timestamp at which that statement began or ended.</param>
/// <param name="Age">The transaction's age at that time.</param>
internal sealed record TransactionProgress(string Sql, bool IsRunning, long Since, TimeSpan Age)
{
    /// <summary>
    /// Whether the time that is passing now counts towards the age. Statements in the lane are counted after they finish, without their
    /// waiting time.
    /// </summary>
    /// <param name="countsStatement">Whether a running statement counts, because it holds a snapshot.</param>
    public bool IsCounting(bool countsStatement) => !IsRunning || countsStatement;

    /// <inheritdoc cref="IsCounting" path="/param"/>
    public TimeSpan AgeAt(long now, bool countsStatement, TimeProvider time) =>
        Age + (IsCounting(countsStatement) ? time.GetElapsedTime(Since, now) : TimeSpan.Zero);
}
