using DistDb.Node.Storage;

namespace DistDb.Tests.Storage;

public sealed class ClusterSecretTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-secret-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task Nodes_that_start_together_get_the_same_secret()
    {
        using var start = new Barrier(8);
        for (var round = 0; round < 100; round++)
        {
            var folder = _folder.CreateSubdirectory($"{round}");

            var secrets = await Task.WhenAll(
                Enumerable.Range(0, start.ParticipantCount).Select(_ => Task.Factory.StartNew(Read, TaskCreationOptions.LongRunning))
            );

            secrets.Should().AllBe(secrets[0]);
            folder.GetFiles().Should().ContainSingle();

            string Read()
            {
                start.SignalAndWait();
                return Convert.ToHexString(ClusterSecret.ReadOrCreate(folder.FullName));
            }
        }
    }
}
