namespace DistDb.Tests.System.Data;

/// <summary>The tests of this collection run after the others, one at a time.</summary>
[CollectionDefinition(nameof(AloneInProcess), DisableParallelization = true)]
public sealed class AloneInProcess;
