using Dapper;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Node.Host;
using DistDb.Tests.Support;
using Microsoft.Extensions.DependencyInjection;
using static DistDb.Tests.System.Hosting.ApplicationFolder;

namespace DistDb.Tests.System.Hosting;

/// <summary>Backups and copies of the data of a node inside an application.</summary>
public sealed class EmbeddedBackupTests : IDisposable
{
    private readonly ApplicationFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("-shm")]
    public async Task The_node_keeps_its_locks_if_the_application_copies_its_files(string suffix)
    {
        using var app = _folder.Build();
        await using var connection = Connect(app);
        await connection.ExecuteAsync("CREATE TABLE notes AS SELECT 'before' AS text");
        (await connection.QueryAsync<string>("SELECT text FROM notes")).Should().Equal("before");
        var file = _folder.PathOf("data/node-0/databases/main.db");

        File.Copy(file + suffix, _folder.PathOf("copy"));

        (await SqliteProgram.RunAsync(file, "SELECT text FROM notes")).Should().Be("before\n");
        File.Exists(file + "-wal").Should().BeTrue();
        await this.Awaiting(_ => SqliteProgram.RunAsync(file, "DELETE FROM notes"))
            .Should()
            .ThrowAsync<Exception>()
            .WithMessage("*database is locked*");
        await connection.ExecuteAsync("INSERT INTO notes VALUES ('after')");
        (await connection.QueryAsync<string>("SELECT text FROM notes")).Should().Equal("before", "after");
        (await SqliteProgram.RunAsync(file, "SELECT text FROM notes")).Should().Be("before\nafter\n");
    }

    [Fact]
    public async Task An_application_makes_a_backup()
    {
        using var app = _folder.Build();
        await using var connection = Connect(app);
        await connection.ExecuteAsync("CREATE TABLE notes AS SELECT 'saved' AS text, randomblob(1000000) AS content");
        var node = app.Services.GetRequiredService<DistDbNode>();
        var folder = Directory.CreateDirectory(_folder.PathOf("backups")).FullName;
        var file = Path.Combine(folder, "main.db");

        await node.BackUpAsync(file);

        (await SqliteProgram.RunAsync(file, "PRAGMA integrity_check; SELECT text FROM notes")).Should().Be("ok\nsaved\n");
        await node.Awaiting(n => n.BackUpAsync(file)).Should().ThrowAsync<IOException>().WithMessage("*already exists*");
        (await node.Awaiting(n => n.BackUpAsync(Path.Combine(folder, "other.db"), "other")).Should().ThrowAsync<DistDbException>())
            .Which.Code.Should()
            .Be("no_such_database");
        Directory.GetFiles(folder).Should().Equal(file);
    }

    [Fact]
    public async Task A_new_node_starts_from_encrypted_scheduled_backups_and_the_archive()
    {
        var (backups, archive, key) = (_folder.PathOf("backups"), _folder.PathOf("archive"), _folder.PathOf("key"));
        await File.WriteAllTextAsync(key, new string('a', 64));
        using (var first = _folder.Build(o => (o.BackupTo, o.Archive, o.BackupKeyFile) = (backups, archive, key)))
        {
            await first.StartAsync();
            await Wait.UntilAsync("there is a backup", () =>
                Directory.Exists(backups) && Directory.GetFiles(backups, "distdb-*.list").Length > 0
            );
            await using var connection = Connect(first);
            await connection.ExecuteAsync("CREATE TABLE notes AS SELECT 'only in the archive' AS text");
            await first.StopAsync();
        }

        using var second = _folder.Build(o =>
            (o.DataFolder, o.RestoreFrom, o.Archive, o.BackupKeyFile) = (_folder.PathOf("new"), backups, archive, key)
        );
        await using var restored = Connect(second);
        await restored.OpenAsync().WaitAsync(TimeSpan.FromMinutes(2));

        second.Services.GetRequiredService<DistDbNode>().IsReady.Should().BeTrue("opening waits for the restore");
        (await restored.QueryAsync<string>("SELECT text FROM notes")).Should().Equal("only in the archive");
    }

    [Fact]
    public void The_options_of_backups_are_those_of_the_server()
    {
        var time = DateTimeOffset.UnixEpoch.AddYears(56);
        var settings = SettingsFactory.Create(
            new()
            {
                DataFolder = _folder.PathOf("data"),
                BackupTo = "s3://bucket/backups",
                BackupEvery = TimeSpan.FromMinutes(7),
                BackupKeep = 3,
                BackupKeepAge = TimeSpan.FromDays(2),
                Archive = "s3://bucket/log",
                ArchiveEvery = TimeSpan.FromSeconds(9),
                ArchivePrune = true,
                RestoreFrom = "s3://bucket/old",
                RestoreAt = time,
            }
        );

        StartupBanner
            .DescribeBackups(settings)
            .Should()
            .Contain([
                "backups     every 7 min to s3://bucket/backups; the last 3 are kept, for 2 d",
                "archive     of the log, every 9 s to s3://bucket/log; pruned with the backups",
                "restore     from s3://bucket/old to 2026-01-01T00:00:00.000Z, if the cluster is new",
            ]);
    }

    [Fact]
    public void Invalid_options_of_backups_are_explained()
    {
        Check(new() { BackupTo = "s3://" }, "BackupTo is \"s3://\"; use a directory*");
        Check(new() { BackupKeep = 0 }, "BackupKeep is 0*");
        Check(new() { BackupEvery = TimeSpan.Zero }, "BackupEvery is 0 s; it must be from 1 s to 365 d.");
        Check(new() { ArchivePrune = true }, "ArchivePrune requires BackupTo and Archive.");
        Check(new() { RestoreAt = DateTimeOffset.UnixEpoch }, "RestoreAt requires RestoreFrom and Archive.");
        Check(new() { BackupKeyFile = _folder.PathOf("missing") }, "The backup key cannot be read*");

        void Check(DistDbOptions options, string message)
        {
            options.DataFolder = _folder.PathOf("data");
            options.Invoking(SettingsFactory.Create).Should().Throw<ArgumentException>().WithMessage(message);
        }
    }
}
