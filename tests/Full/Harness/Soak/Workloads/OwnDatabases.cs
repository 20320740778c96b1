using System.Globalization;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Harness.Soak.Clients;

namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>
/// Creates a separate database for each object and drops it with the object. A few names are reused, so that remains of a dropped database
/// would make the creation of tables in the next one fail.
/// </summary>
/// <param name="name">Prefix of the names.</param>
/// <param name="context">The state shared by all clients.</param>
internal sealed class OwnDatabases(string name, SoakContext context) : IDatabaseProvider
{
    private int _count;

    public int ArchivedMax => context.Options.DatabasesPerLane;

    public async Task<string> MoveInAsync(SoakClient client, long key, IReadOnlyList<string> schema)
    {
        // Two additional names: for the database in use, and for one that is about to be dropped.
        var database = string.Create(CultureInfo.InvariantCulture, $"{name}-{_count++ % (ArchivedMax + 2)}");
        await ChangeAsync(client, $"CREATE DATABASE \"{database}\"", "main", "create database");
        context.Created(database);
        foreach (var sql in schema)
        {
            await ChangeAsync(client, sql, database, "create table or index");
        }

        return database;
    }

    public async Task MoveOutAsync(SoakClient client, SoakObject old, SqlRequest removal)
    {
        if (context.Options.Sabotage != SoakSabotage.SkippedDrops)
        {
            await ChangeAsync(client, $"DROP DATABASE \"{old.Database}\"", "main", "drop database");
        }

        context.Dropped(old.Database);
        if (await client.FindDatabaseAsync(old.Database, context.Findings.Any))
        {
            context.Findings.Add(FindingKind.WrongDatabases, $"{old.Database} was dropped, and can be read.");
        }
    }

    /// <summary>Executes a statement on the current master. Retries until successful.</summary>
    private async Task ChangeAsync(SoakClient client, string sql, string database, string operation)
    {
        var request = new SqlRequest(false, (sql, [])) { Database = database, IsSchema = true };
        var id = string.Create(CultureInfo.InvariantCulture, $"schema-{context.NextNumber()}");
        for (var node = 0; ; node = node == 0 ? client.DrawNode() : 0)
        {
            var fate = (await client.WriteAsync(node, request, id)).Outcome;
            context.Statistics.Count(operation, fate);
            if (fate == Outcome.Done)
            {
                return;
            }

            context.Findings.Any.ThrowIfCancellationRequested();
        }
    }
}
