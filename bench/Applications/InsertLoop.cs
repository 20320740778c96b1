namespace DistDb.Bench.Applications;

/// <summary>An import as SQLite's documentation recommends it: 1,000 single inserts in one transaction. Each row counts.</summary>
internal sealed class InsertLoop : Application
{
    private static readonly string _value = new('v', 100);

    public override string Name => "loop";

    public override int OperationsPerRun => 1000;

    public override string DoneCount => $"SELECT count(*) / {OperationsPerRun} FROM loop_rows";

    public override Task PrepareAsync(Session session) => session.ExecuteAsync("CREATE TABLE loop_rows (number INTEGER, value TEXT)");

    public override Task RunAsync(Session session, Random random) =>
        session.TransactAsync(async () =>
        {
            for (var i = 0; i < OperationsPerRun; i++)
            {
                await session.ExecuteAsync("INSERT INTO loop_rows VALUES (@p0, @p1)", i, _value);
            }
        });
}
