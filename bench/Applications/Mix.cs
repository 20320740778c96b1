namespace DistDb.Bench.Applications;

/// <summary>Nine pages for each save with EF Core. Each of the ten counts as a request.</summary>
/// <param name="page">Reads a page.</param>
/// <param name="save">Saves.</param>
internal sealed class Mix(Page page, EntityRequest save) : Application
{
    public override string Name => "mix";

    public override IReadOnlyList<Application> Parts => [page, save];

    public override IReadOnlyList<string[]> Invariants => save.Invariants;

    public override string DoneCount => save.DoneCount;

    public override int OperationsPerRun => 10;

    public override Task PrepareAsync(Session session) => Task.CompletedTask;

    public override async Task RunAsync(Session session, Random random)
    {
        var saveAt = random.Next(OperationsPerRun);
        for (var i = 0; i < OperationsPerRun; i++)
        {
            await (i == saveAt ? save.RunAsync(session, random) : page.RunAsync(session, random));
        }
    }
}
