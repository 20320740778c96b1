using DistDb.Bench.Applications;

namespace DistDb.Bench.Provider;

/// <summary>Reads one row by its key.</summary>
internal sealed class KeyRead : Application
{
    public override string Name => "key";

    public override Task PrepareAsync(Session session) => Item.CreateTableAsync(session, "key_items", Item.FewCount);

    public override async Task RunAsync(Session session, Random random)
    {
        var id = random.Next(Item.FewCount) + 1;
        await using var command = await session.CommandAsync($"SELECT {Item.Columns} FROM key_items WHERE id = @p0", id);
        await using var reader = await command.ExecuteReaderAsync();
        Item.Check(await reader.ReadAsync() ? Item.Read(reader) : null, id, session.Target);
    }
}
