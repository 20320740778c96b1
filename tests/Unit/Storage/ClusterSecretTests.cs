using System.Text;
using DistDb.Node.Storage;
using Microsoft.Extensions.Logging.Abstractions;

namespace DistDb.Tests.Unit.Storage;

public sealed class ClusterSecretTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-secret-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(" the secret of the cluster\n", "the secret of the cluster")]
    [InlineData("a secret with\r\ntwo lines\r\n", "a secret with\r\ntwo lines")]
    [InlineData("accept this as the secret", "accept this as the secret")]
    [InlineData("the secret of the cluster\r\naccept the secret of tomorrow\r\n", "the secret of the cluster|the secret of tomorrow")]
    public void Only_marked_lines_are_further_secrets(string text, string secrets) =>
        string.Join('|', ClusterSecret.Parse(text, "the test").Select(Encoding.UTF8.GetString)).Should().Be(secrets);

    [Fact]
    public void Only_a_complete_and_valid_file_is_loaded()
    {
        var initial = ClusterSecret.ReadOrCreate(_folder.FullName);
        var path = ClusterSecret.PathIn(_folder.FullName);
        using var store = new ClusterSecretStore(initial, path, NullLogger<ClusterSecretStore>.Instance);

        File.Delete(path);
        store.Check();
        File.WriteAllText(path, "the secret of the cluster\naccept short");
        store.Check();
        store.Check();
        File.WriteAllText(path, "the secret of the cluster");
        store.Check();
        store.Current.Should().BeSameAs(initial);

        store.Check();
        store.Current.Select(Encoding.UTF8.GetString).Should().Equal("the secret of the cluster");
    }

    [Fact]
    [Trait("Suite", "extended")]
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
                return Convert.ToHexString(ClusterSecret.ReadOrCreate(folder.FullName)[0]);
            }
        }
    }
}
