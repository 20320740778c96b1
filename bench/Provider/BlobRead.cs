using System.Security.Cryptography;
using DistDb.Bench.Applications;

namespace DistDb.Bench.Provider;

/// <summary>Reads 100 blobs of 100 kB with one query. They are random, because PostgreSQL would compress others.</summary>
internal sealed class BlobRead : Application
{
    private const int BlobCount = 100;
    private const int BlobBytes = 100_000;

    private readonly Lazy<byte[][]> _blobs = new(() =>
        [.. Enumerable.Range(0, BlobCount).Select(_ => RandomNumberGenerator.GetBytes(BlobBytes))]
    );

    public override string Name => "blobs";

    public override async Task PrepareAsync(Session session)
    {
        await session.ExecuteAsync($"CREATE TABLE blobs (id INTEGER PRIMARY KEY, content {session.Target.BlobType})");
        foreach (var (id, blob) in _blobs.Value.Index())
        {
            await session.ExecuteAsync("INSERT INTO blobs VALUES (@p0, @p1)", id, blob);
        }
    }

    public override async Task RunAsync(Session session, Random random)
    {
        await using var command = await session.CommandAsync("SELECT content FROM blobs ORDER BY id");
        await using var reader = await command.ExecuteReaderAsync();
        foreach (var (id, blob) in _blobs.Value.Index())
        {
            if (!await reader.ReadAsync() || !reader.GetFieldValue<byte[]>(0).SequenceEqual(blob))
            {
                throw session.Target.WrongAnswer($"blob {id} is missing or differs");
            }
        }

        if (await reader.ReadAsync())
        {
            throw session.Target.WrongAnswer($"there are more than {BlobCount} blobs");
        }
    }
}
