using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>The outcome of a request.</summary>
/// <param name="WasSent">False if certainly no node received it.</param>
/// <param name="Answer">The response; null if there was none.</param>
internal sealed record Reply(bool WasSent, Answer? Answer);
