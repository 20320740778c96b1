using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Requests.Maintenance;

/// <summary>Tries another version of SQLite on copies of this node's databases (docs/design/upgrades.md).</summary>
internal sealed class SqliteTrial(NodeFolder folder, DatabaseSet databases, ContentPinner pinner, NodeRuntime runtime)
{
    /// <summary>Returns a sentence for each constraint that rows would violate with the library.</summary>
    public Task<List<string>> FindViolationsAsync(SqliteLibrary library)
    {
        var copies = Path.Combine(folder.TransferPath, runtime.NewGuid().ToString("n"));
        return runtime.Run(() => FindViolationsAsync(library, copies));
    }

    private async Task<List<string>> FindViolationsAsync(SqliteLibrary library, string copies)
    {
        Directory.CreateDirectory(copies);
        try
        {
            RecomputeReport report = new();
            foreach (var name in databases.Names.Except(databases.Missing.All.Keys))
            {
                using var content = await pinner.PinAsync(name, LogIndex.Zero, CancellationToken.None);
                if (content is { Names.Count: 1 })
                {
                    report.Add(name, content.Open(name).RecomputeCopy(library, databases.Extensions, DatabaseFile.PathIn(copies, name)));
                }
            }

            return report.Violations;
        }
        finally
        {
            FileRemoval.DeleteFolder(copies);
        }
    }
}
