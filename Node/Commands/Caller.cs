namespace DistDb.Node.Commands;

/// <summary>Who has sent a statement.</summary>
/// <param name="Client">The client's address, or <see cref="ClientAddress.Application"/>; null for the node itself.</param>
/// <param name="Token">The name of its token, or null.</param>
internal readonly record struct Caller(string? Client, string? Token);
