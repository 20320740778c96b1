namespace DistDb.Bench.Applications;

/// <summary>The five statements of pgbench's TPC-B at scale 10, each in its own request.</summary>
internal sealed class TpcB : Application
{
    private const int Branches = 10;
    private const int Tellers = 10 * Branches;
    private const int Accounts = 100_000 * Branches;

    public override string Name => "tpcb";

    public override IReadOnlyList<string[]> Invariants =>
        [
            [
                "SELECT coalesce(sum(delta), 0) FROM history",
                "SELECT sum(balance) FROM accounts",
                "SELECT sum(balance) FROM tellers",
                "SELECT sum(balance) FROM branches",
            ],
        ];

    public override string DoneCount => "SELECT count(*) FROM history";

    public override async Task PrepareAsync(Session session)
    {
        await session.ExecuteAsync("CREATE TABLE history (teller INTEGER, branch INTEGER, account INTEGER, delta INTEGER, time TEXT)");
        foreach (var (table, count) in new[] { ("branches", Branches), ("tellers", Tellers), ("accounts", Accounts) })
        {
            await session.ExecuteAsync($"CREATE TABLE {table} (id INTEGER PRIMARY KEY, branch INTEGER, balance BIGINT, filler TEXT)");
            await session.FillAsync(table, count, $"i, i / {count / Branches}, 0, '{new string(' ', 84)}'");
        }
    }

    public override Task RunAsync(Session session, Random random)
    {
        var (account, teller, branch) = (random.Next(Accounts), random.Next(Tellers), random.Next(Branches));
        var delta = random.Next(-5000, 5001);
        return session.TransactAsync(async () =>
        {
            await session.ExecuteAsync("UPDATE accounts SET balance = balance + @p0 WHERE id = @p1", delta, account);
            await session.NumberAsync("SELECT balance FROM accounts WHERE id = @p0", account);
            await session.ExecuteAsync("UPDATE tellers SET balance = balance + @p0 WHERE id = @p1", delta, teller);
            await session.ExecuteAsync("UPDATE branches SET balance = balance + @p0 WHERE id = @p1", delta, branch);
            await session.ExecuteAsync(
                "INSERT INTO history VALUES (@p0, @p1, @p2, @p3, CURRENT_TIMESTAMP)",
                teller,
                branch,
                account,
                delta
            );
        });
    }
}
