using System.Data;
using System.Diagnostics;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Checkers.Serializability;
using DistDb.Tests.Support;
using Npgsql;

namespace DistDb.Tests.System.Harness;

/// <summary>Tests the checker on a database whose anomalies are well known.</summary>
[Trait("Suite", "large")]
public sealed class SerializabilityOnPostgresTests(ITestOutputHelper output)
{
    private const int ClientCount = 6;
    private const int KeyCount = 6;
    private const int TransactionsPerClient = 50;

    private long _lastNumber;

    [Fact]
    public async Task Read_committed_has_cycles_with_anti_dependencies_and_no_other_anomalies()
    {
        await using var server = await StartAsync();
        HashSet<AnomalyKind> found = [];
        await Wait.UntilAsync("the checker has found G-single and G2", async () =>
        {
            var anomalies = SerializabilityChecker.Check(await RecordAsync(server, IsolationLevel.ReadCommitted));
            output.WriteLine(string.Join('\n', anomalies));
            found.UnionWith(anomalies.Select(anomaly => anomaly.Kind));
            return found.IsSupersetOf([AnomalyKind.GSingle, AnomalyKind.G2]);
        });
        found.Should().BeEquivalentTo([AnomalyKind.GSingle, AnomalyKind.G2]);
    }

    [Fact]
    public async Task Serializable_has_no_anomalies()
    {
        await using var server = await StartAsync();
        HashSet<Outcome> outcomes = [];
        await Wait.UntilAsync("transactions have conflicted", async () =>
        {
            var history = await RecordAsync(server, IsolationLevel.Serializable);
            SerializabilityChecker.Check(history).Should().BeEmpty();
            outcomes.UnionWith(history.Select(transaction => transaction.Outcome));
            return outcomes.IsSupersetOf([Outcome.Done, Outcome.NotDone]);
        });
    }

    private static async Task<PostgresServer> StartAsync()
    {
        var server = await PostgresServer.StartAsync();
        await using var create = server.Source.CreateCommand(ListSql.Schema);
        await create.ExecuteNonQueryAsync();
        return server;
    }

    private static async Task<Operation<ListTransaction>> RunAsync(PostgresServer server, IsolationLevel level, ListStep[] plan, int client)
    {
        var invoked = Stopwatch.GetTimestamp();
        var outcome = Outcome.Done;
        List<ListStep> steps = [];
        await using var connection = await server.Source.OpenConnectionAsync();
        await using var transaction = await connection.BeginTransactionAsync(level);
        try
        {
            foreach (var step in plan)
            {
                await using var command = new NpgsqlCommand(ListSql.Of(step), connection, transaction);
                steps.Add(await command.ExecuteScalarAsync() is string column ? ListSql.Parse(step.Key, column) : step);
            }

            await transaction.CommitAsync();
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.SerializationFailure or PostgresErrorCodes.DeadlockDetected)
        {
            outcome = Outcome.NotDone;
        }

        // PostgreSQL does not promise real-time order.
        return new($"client {client}", new(steps) { IsStrict = false }, outcome, invoked, Stopwatch.GetTimestamp());
    }

    /// <summary>Runs random transactions on new lists.</summary>
    private async Task<Operation<ListTransaction>[]> RecordAsync(PostgresServer server, IsolationLevel level)
    {
        long[] keys = [.. Enumerable.Range(0, KeyCount).Select(_ => NextNumber())];
        var history = new Operation<ListTransaction>[ClientCount * TransactionsPerClient];
        await Task.WhenAll(
            Enumerable
                .Range(0, ClientCount)
                .Select(async client =>
                {
                    var random = new Random(TestSize.Seed + (int)keys[0] + client);
                    for (var i = client; i < history.Length; i += ClientCount)
                    {
                        history[i] = await RunAsync(server, level, ListSql.Draw(random, keys, 0.4, NextNumber), client);
                    }
                })
        );
        return history;
    }

    private long NextNumber() => Interlocked.Increment(ref _lastNumber);
}
