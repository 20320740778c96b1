using DistDb.Node.Database.Files;
using DistDb.Node.Engine;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Checks that ids age no faster than time passes. A client would notice that only when an id expires, which takes more writes than a run
/// has.
/// </summary>
internal static class IdAgeChecker
{
    /// <summary>Each jump of the clocks may count as a minute, and a run has fewer jumps than this.</summary>
    private const int JumpsMax = 20;

    /// <summary>Checks the copy of a database after some time of a run. The cluster must have had lasting ids from its start.</summary>
    public static void Check(string database, string copy, TimeSpan elapsed)
    {
        using var connection = PlainSqlite.Open(copy);
        const string Query = $"SELECT ifnull(max(time_ms) - min(time_ms), 0) FROM {InternalSchema.Requests}";
        var age = TimeSpan.FromMilliseconds(PlainSqlite.Read(connection, Query, row => row.GetInt64(0)).Single());
        if (age > elapsed + TimeSpan.FromMilliseconds(JumpsMax * LogTime.LeadMaxMs))
        {
            throw new FindingException($"The oldest id of {database} has aged by {age} within {elapsed}.");
        }
    }
}
