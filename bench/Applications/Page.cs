namespace DistDb.Bench.Applications;

/// <summary>A web page as code for SQLite renders it: 20 reads, each of which needs the result of the one before.</summary>
internal sealed class Page : Application
{
    private const int Rows = 10_000;
    private const int Reads = 20;
    private const int Step = 7919;

    private const string Read = "SELECT next_id, title FROM page_parts WHERE id = @p0";

    public override string Name => "page";

    public override async Task PrepareAsync(Session session)
    {
        await session.ExecuteAsync("CREATE TABLE page_parts (id INTEGER PRIMARY KEY, next_id INTEGER, title TEXT)");
        await session.FillAsync("page_parts", Rows, $"i, (i + {Step}) % {Rows}, '{new string('t', 100)}'");
    }

    public override async Task RunAsync(Session session, Random random)
    {
        var first = random.Next(Rows);
        var id = first;
        for (var i = 0; i < Reads; i++)
        {
            id = (int)await session.NumberAsync(Read, id);
        }

        if (id != (first + (Reads * Step)) % Rows)
        {
            throw session.Target.WrongAnswer($"the page from row {first} ends at row {id}");
        }
    }
}
