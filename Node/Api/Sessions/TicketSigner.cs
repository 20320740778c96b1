using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// Turns a <see cref="TransactionTicket"/> into a signed text, and back. The signature also covers the token, the database and the mode, so
/// a ticket is valid only for the transaction that it came from.
/// </summary>
internal static class TicketSigner
{
    /// <summary>The text for the client.</summary>
    public static string Write(StreamTokenSigner signer, TransactionTicket ticket, TransactionOptions options) =>
        signer.Sign(ticket.Encode(), ScopeOf(options));

    /// <summary>Reads the text that a client has sent with these options.</summary>
    /// <exception cref="RequestRejectedException">No node of this cluster has signed it for them.</exception>
    public static TransactionTicket Read(StreamTokenSigner signer, string text, TransactionOptions options) =>
        TransactionTicket.Decode(
            signer.Verify(text, TransactionTicket.Bytes, ScopeOf(options))
                ?? throw new RequestRejectedException(
                    FailureCode.NoSuchTransaction,
                    "The ticket belongs to another cluster, token, database or mode. Nothing was done; begin a new transaction."
                )
        );

    private static string ScopeOf(TransactionOptions options) =>
        $"ticket {options.Token?.Id} {options.Database} {(int)options.Mode} {(int)options.LockTime} {options.WithoutForeignKeys}";
}
