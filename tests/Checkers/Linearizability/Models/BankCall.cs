namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>A call to a bank, with its result.</summary>
internal abstract record BankCall
{
    /// <param name="From">The account to debit.</param>
    /// <param name="To">The account to credit; a different one.</param>
    /// <param name="Amount">The amount.</param>
    /// <param name="Accepted">False if rejected because of insufficient funds; null if unknown.</param>
    public sealed record Transfer(int From, int To, long Amount, bool? Accepted) : BankCall;

    /// <param name="Balances">The balances of all accounts.</param>
    public sealed record Read(IReadOnlyList<long> Balances) : BankCall
    {
        public override string ToString() => $"Read [{string.Join(' ', Balances)}]";
    }
}
