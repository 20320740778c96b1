namespace DistDb.Node.Commands;

/// <summary>A table or view that an offline write may use, as it was when the write was accepted.</summary>
/// <param name="Name">Its name, in any case.</param>
/// <param name="Hash">Covers the parts of its definition on which the write's meaning depends.</param>
internal sealed record UsedTable(string Name, ulong Hash);
