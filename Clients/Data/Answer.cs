using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>A node's complete response.</summary>
/// <param name="Results">The results of its statements, if the request had a list of them.</param>
/// <param name="Index">The log index that it reflects.</param>
/// <param name="Counters">The connection's new counters; null if they are unchanged.</param>
/// <param name="IsTentative">Whether it is the result of an offline write that is not committed.</param>
internal sealed record Answer(IReadOnlyList<StatementResult> Results, long Index, SessionCounters? Counters, bool IsTentative);
