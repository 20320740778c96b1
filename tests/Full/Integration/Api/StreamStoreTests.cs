using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Scenarios;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Api;

/// <summary>Each token has a share of the limits of Hrana's streams.</summary>
public sealed class StreamStoreTests
{
    private const int StreamsMax = 4;

    private static readonly StoredToken _greedy = new("greedy", TokenRole.Read, [], 0, null, new byte[32]);
    private static readonly StoredToken _other = new("other", TokenRole.Read, [], 0, null, Enumerable.Repeat((byte)1, 32).ToArray());

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Token_with_the_most_streams_loses_its_own(bool hasLostTransactions)
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        using var store = new StreamStore(cluster[0].Transactions.Limits, StreamsMax);
        using var earlier = Open(_other);
        store.Keep(earlier);
        List<HranaStream> greedy = [];
        while (greedy.Count < 2 * StreamsMax)
        {
            var stream = Open(_greedy);
            greedy.Add(stream);
            if (hasLostTransactions)
            {
                // The node ends the transaction because it does not know the token. A timeout has the same effect.
                (await ExecuteAsync(stream, "BEGIN", client: "127.0.0.1")).Should().BeNull();
                await cluster.UntilAsync(() => !stream.HasLiveTransaction, "the transaction is lost");
            }

            store.Keep(stream);
        }

        using var later = Open(_other);
        store.Keep(later);

        IsKept(store, earlier).Should().BeTrue();
        IsKept(store, later).Should().BeTrue();
        greedy.Count(s => IsKept(store, s)).Should().Be(StreamsMax - 2);

        HranaStream Open(StoredToken token) => new(cluster[0].CreateHranaBackend(), store, DatabaseName.Main, token, Baton.Initial);
    }

    [Scenario]
    public async Task Stream_with_a_live_transaction_is_kept()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        using var store = new StreamStore(cluster[0].Transactions.Limits, streamsMax: 1);
        using var busy = new HranaStream(cluster[0].CreateHranaBackend(), store, DatabaseName.Main, _greedy, Baton.Initial);
        using var idle = new HranaStream(cluster[0].CreateHranaBackend(), store, DatabaseName.Main, _greedy, Baton.Initial);
        (await ExecuteAsync(busy, "BEGIN")).Should().BeNull();

        store.Keep(busy);
        store.Keep(idle);

        IsKept(store, busy).Should().BeTrue();
        IsKept(store, idle).Should().BeFalse();
    }

    [Scenario]
    public async Task Token_cannot_use_all_space_for_stored_sql()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        using var store = new StreamStore(cluster[0].Transactions.Limits, storedCharsMax: 80);
        using (var first = Open(_greedy))
        using (var second = Open(_greedy))
        using (var other = Open(_other))
        {
            Fill(first).Should().Be(5);
            Fill(second).Should().Be(0, "the share belongs to the token");
            Fill(other).Should().Be(2);
        }

        store.StoredChars.Taken.Should().Be(0);

        HranaStream Open(StoredToken token) => new(cluster[0].CreateHranaBackend(), store, DatabaseName.Main, token, Baton.Initial);

        static int Fill(HranaStream stream) => Enumerable.Range(0, 20).Count(id => stream.StoreSql(id, "SELECT 1") is null);
    }

    [Scenario]
    public async Task Token_with_many_ended_transactions_loses_its_oldest()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        using var store = new TransactionStore(cluster[0].Transactions.Limits, endedMax: 3);
        KeptTransaction[] all = [.. new[] { _other, _greedy, _greedy, _greedy, _greedy }.Select(Keep)];
        using var open = all[1].Transaction;
        foreach (var ended in all.Where(t => t.Transaction != open))
        {
            ended.Transaction.Dispose();
        }

        store.Sweep();

        all.Select(t => store.Find(t.Id) is not null).Should().Equal(true, true, false, true, true);

        KeptTransaction Keep(StoredToken token, int order)
        {
            KeptTransaction transaction = new(cluster[0].Transactions.Open(new() { Token = token }, out _)!);
            transaction.UsedAtMs += 1000 * order;
            store.Keep(transaction);
            return transaction;
        }
    }

    private static bool IsKept(StreamStore store, HranaStream stream) => store.Take(new(default, stream.Id, stream.Sequence)) is not null;

    private static async Task<HranaFailure?> ExecuteAsync(HranaStream stream, string sql, string client = ClientAddress.Application)
    {
        using var memory = new MemoryBudget(1 << 20).Open();

        // A strong read would wait, and the HTTP layer continues on the thread pool, outside of the simulation.
        var request = new HranaRequest(new(stream.Token), client, null, memory, CancellationToken.None) { Consistency = default };
        return (await stream.ExecuteAsync(new HranaStatement(ScenarioCluster.Sql(sql), WantRows: true), request)).Failure;
    }
}
