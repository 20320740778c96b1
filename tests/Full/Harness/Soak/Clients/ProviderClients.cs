using System.Collections.Concurrent;
using System.Data;
using Dapper;
using DistDb.Data;

namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>
/// Uses the ADO.NET provider during the faults, with several callers on each of its connections: single writes, transactions, bulk copies
/// and large results. Checks that what it reports is true, and that callers read their own writes.
/// </summary>
internal sealed class ProviderClients(SoakContext context)
{
    /// <summary>The clients' database.</summary>
    public const string Database = "provider";

    private const int CallersPerCluster = 4;
    private const int RowsPerWrite = 2;

    private static readonly TimeSpan _rest = TimeSpan.FromMilliseconds(40);

    // By number. True if the provider has reported success, false if it has reported that nothing was done.
    private readonly ConcurrentDictionary<long, bool> _outcomes = [];
    private int _unknownCount;

    /// <summary>Creates their table. It has no key, so that a write can be applied twice.</summary>
    public static IReadOnlyList<string> Schema { get; } =
    ["CREATE TABLE items (number, filler)", "CREATE INDEX by_number ON items (number)"];

    /// <summary>Runs until cancelled. Half of the callers use links that lose replies.</summary>
    public Task RunAsync(CancellationToken end) =>
        Task.WhenAll(
            Enumerable
                .Range(0, 2 * CallersPerCluster)
                .Select(caller => Task.Run(() => UseAsync(caller % 2 == 0, end), CancellationToken.None))
        );

    /// <summary>Checks all writes. There must be no faults.</summary>
    public async Task CheckAsync()
    {
        await using var connection = new DistDbConnection($"{SettingsOf(isLossy: false)};Consistency=strong;Command Timeout=120");
        var counts = (await connection.QueryAsync<long>("SELECT number FROM items")).CountBy(number => number).ToDictionary();
        Report(
            FindingKind.Doubled,
            "applied twice or in part",
            counts.Where(count => count.Value != RowsPerWrite).Select(count => count.Key)
        );
        Report(FindingKind.Lost, "lost", _outcomes.Where(o => o.Value && !counts.ContainsKey(o.Key)).Select(o => o.Key));
        Report(
            FindingKind.Phantom,
            "applied after an error",
            _outcomes.Where(o => !o.Value && counts.ContainsKey(o.Key)).Select(o => o.Key)
        );
        context.Arena.Log(
            $"{counts.Count} writes of the provider were applied; {_outcomes.Count(o => !o.Value)} have failed, "
                + $"{_unknownCount} with an unknown outcome"
        );
    }

    private static async Task WriteAsync(DistDbConnection connection, long number)
    {
        // Some need several frames.
        var row = new { number, filler = new byte[number % 100 == 0 ? 40_000 : 10] };
        if (number % 3 == 0)
        {
            await connection.ExecuteAsync("INSERT INTO items VALUES (@number, @filler), (@number, NULL)", row);
        }
        else if (number % 3 == 1)
        {
            using var rows = new DataTable { Columns = { { "number", typeof(long) } }, Rows = { number, number } };
            using var copy = new DistDbBulkCopy(connection) { DestinationTableName = "items" };
            await copy.WriteToServerAsync(rows);
        }
        else
        {
            await using var transaction = await connection.BeginTransactionAsync(DistDbTransactionMode.Concurrent);
            await connection.ExecuteAsync("INSERT INTO items VALUES (@number, @filler)", row);
            await connection.ExecuteAsync("INSERT INTO items VALUES (@number, NULL)", row);
            await transaction.CommitAsync();
        }
    }

    private string SettingsOf(bool isLossy)
    {
        var servers = Enumerable
            .Range(0, context.Arena.NodeCount)
            .Select(node => $"http://127.0.0.1:{context.Arena.PortOf(node, isLossy)}");
        return $"Servers={string.Join(',', servers)};Database={Database};Command Timeout=15";
    }

    private async Task UseAsync(bool isLossy, CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            var number = context.NextNumber();
            try
            {
                await using var connection = new DistDbConnection(SettingsOf(isLossy));
                await connection.OpenAsync(CancellationToken.None);
                await WriteAsync(connection, number);
                _outcomes[number] = true;
                await ReadAsync(connection, number);
            }
            catch (DistDbException e)
            {
                _ = e.Outcome == DistDbOutcome.NotDone ? _outcomes.TryAdd(number, false) : Interlocked.Increment(ref _unknownCount) > 0;
                if (e is { IsTransient: false, Outcome: DistDbOutcome.NotDone } or { Code: "internal" })
                {
                    context.Findings.Add(FindingKind.Unexpected, $"The provider has failed with {e.Code}: {e.Message}");
                }
            }

            await Task.Delay(_rest, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ReadAsync(DistDbConnection connection, long number)
    {
        // Now and then a result that is streamed.
        var rows = await connection.QueryAsync<(long Number, byte[] Filler)>(
            "SELECT number, zeroblob(@size) FROM items WHERE number = @number",
            new { number, size = number % 50 == 0 ? 400_000 : 1 }
        );
        if (rows.Count(row => row.Number == number) != RowsPerWrite)
        {
            context.Findings.Add(FindingKind.LocalRead, $"A caller of the provider does not read its own write {number}.");
        }
    }

    private void Report(FindingKind kind, string what, IEnumerable<long> numbers)
    {
        if (numbers.Order().ToList() is [_, ..] found)
        {
            context.Findings.Add(kind, $"{found.Count} writes of the provider were {what}: {string.Join(", ", found.Take(20))}");
        }
    }
}
