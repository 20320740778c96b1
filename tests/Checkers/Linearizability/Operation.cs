namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>An operation in a history.</summary>
/// <param name="Client">The client, for reports.</param>
/// <param name="Call">The call with its result, if known.</param>
/// <param name="Outcome">The outcome as known to the client.</param>
/// <param name="Invoked">Time of the request, from a clock shared by all clients.</param>
/// <param name="Returned">Time of the response or timeout; ignored if the outcome is unknown.</param>
internal sealed record Operation<TCall>(string Client, TCall Call, Outcome Outcome, long Invoked, long Returned);
