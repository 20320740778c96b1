using DistDb.Bench.Applications;

namespace DistDb.Bench.Provider;

/// <summary>Reads all values of 100,000 rows with one query.</summary>
internal sealed class LargeResult : Application
{
    public override string Name => "rows";

    public override Task PrepareAsync(Session session) => Item.CreateTableAsync(session, "many_items", Item.ManyCount);

    public override async Task RunAsync(Session session, Random random)
    {
        // ORDER BY would make PostgreSQL use the index, which is slower. Both systems return this table in the order of its inserts.
        await using var command = await session.CommandAsync($"SELECT {Item.Columns} FROM many_items");
        await using var reader = await command.ExecuteReaderAsync();
        for (var id = 1; id <= Item.ManyCount; id++)
        {
            Item.Check(await reader.ReadAsync() ? Item.Read(reader) : null, id, session.Target);
        }

        if (await reader.ReadAsync())
        {
            throw session.Target.WrongAnswer($"there are more than {Item.ManyCount} rows");
        }
    }
}
