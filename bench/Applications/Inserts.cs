using DistDb.Tools;

namespace DistDb.Bench.Applications;

/// <summary>Single inserts without a transaction.</summary>
/// <param name="hasPausingClient">Whether a further client updates another table, and pauses before each commit.</param>
internal sealed class Inserts(bool hasPausingClient) : Application
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);
    private static readonly string _value = new('v', 100);

    public override string Name => hasPausingClient ? "pause" : "insert";

    public override string DoneCount => $"SELECT count(*) FROM {Name}_rows";

    public override async Task PrepareAsync(Session session)
    {
        await session.ExecuteAsync($"CREATE TABLE {Name}_rows (number INTEGER, value TEXT)");
        if (hasPausingClient)
        {
            await session.ExecuteAsync("CREATE TABLE pauses (done BIGINT)");
            await session.ExecuteAsync("INSERT INTO pauses VALUES (0)");
        }
    }

    public override Task RunAsync(Session session, Random random) =>
        session.RepeatAsync(() => session.ExecuteAsync($"INSERT INTO {Name}_rows VALUES (@p0, @p1)", random.Next(), _value));

    public override async Task DisturbAsync(Session session, CancellationToken end)
    {
        if (!hasPausingClient)
        {
            return;
        }

        var expected = await session.NumberAsync("SELECT done FROM pauses");
        for (; !end.IsCancellationRequested; expected++)
        {
            await session.TransactAsync(async () =>
            {
                await session.ExecuteAsync("UPDATE pauses SET done = done + 1");
                await Task.Delay(_pause, CancellationToken.None);
            });
        }

        if (await session.NumberAsync("SELECT done FROM pauses") is var done && done != expected)
        {
            throw new ToolException($"{session.Target.Name} counted {done} transactions with a pause, not {expected}.", ExitCode.Failure);
        }
    }
}
