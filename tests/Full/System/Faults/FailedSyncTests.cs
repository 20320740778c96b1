using DistDb.Tests.Support;

namespace DistDb.Tests.System.Faults;

/// <summary>
/// Real processes whose <c>fsync</c> fails. SQLite's automatic checkpoints hide this error; a simulated file would not.
/// </summary>
public sealed class FailedSyncTests : IAsyncLifetime
{
    private const int InputOutput = 5;
    private const int NoSpace = 28;

    /// <summary>Like Linux, it reports an error only once: for the first sync of a matching path while the file FAULT exists.</summary>
    private const string Source = """
        #define _GNU_SOURCE
        #include <errno.h>
        #include <fnmatch.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <sys/syscall.h>
        #include <unistd.h>

        int fsync(int file) {
          char link[64], path[4096] = {0}, pattern[256];
          int error = 0;
          FILE *fault = fopen(getenv("FAULT"), "r");
          if (fault) {
            sprintf(link, "/proc/self/fd/%d", file);
            int fails = fscanf(fault, "%d %255s", &error, pattern) == 2 && readlink(link, path, sizeof path - 1) > 0
              && fnmatch(pattern, path, 0) == 0 && unlink(getenv("FAULT")) == 0;
            fclose(fault);
            if (fails) return errno = error, -1;
          }
          return syscall(SYS_fsync, file);
        }

        int fdatasync(int file) { return fsync(file); }
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-sync-");

    private Dictionary<string, string> Faulty => new() { ["LD_PRELOAD"] = PathOf("fault.so"), ["FAULT"] = PathOf("fault") };

    public async ValueTask InitializeAsync() => await CCompiler.CompileLibraryAsync(Source, PathOf("fault.so"));

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task Backup_fails_if_its_file_or_folder_is_not_synced()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        var target = _folder.CreateSubdirectory("backups");
        foreach (var (pattern, error) in ((string, int)[])[("*.part", InputOutput), ("*.part", NoSpace), ("*/backups", InputOutput)])
        {
            target.GetFiles().Should().BeEmpty("a file that was not synced gets no final name");
            Arm(pattern, error);
            using var tool = DistDbProcess.Start(
                target.FullName,
                Faulty,
                "backup",
                "main",
                "--to",
                "main.db",
                "--url",
                $"{cluster.Master.Address}"
            );
            (await tool.WaitForExitAsync(TimeSpan.FromSeconds(60))).Should().Be(1);
            tool.Errors.Should().Contain("could not be synced to disk");
            tool.Output.Should().NotContain("Saved");
        }
    }

    [Fact]
    public async Task Scheduled_backup_that_is_not_synced_is_reported()
    {
        Arm("*/backups/*");
        await using var cluster = ProcessCluster.Create(
            0,
            _ => ["--backup-to", _folder.CreateSubdirectory("backups").FullName],
            _ => Faulty
        );
        cluster.StartAll();
        await cluster.WaitUntilAsync("the backup fails", () =>
            cluster.Logs.Contains("could not be synced to disk", StringComparison.Ordinal)
        );
    }

    [Theory]
    [InlineData("*/raft.db", "INSERT INTO t VALUES (1)")]
    [InlineData("*/main.db", "INSERT INTO t VALUES (zeroblob(25000000))")]
    public async Task Node_stops_if_its_log_or_a_checkpoint_is_not_synced(string pattern, string write)
    {
        await using var cluster = ProcessCluster.Create(0, _ => [], _ => Faulty);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        await cluster.WaitUntilAsync(
            "the verification after the start is over, so that the write gets the error",
            cluster.Master.HasVerifiedAsync
        );
        Arm(pattern);

        // The node may answer, or stop first.
        await Record.ExceptionAsync(() => cluster.Master.ExecAsync(write));
        (await cluster.Master.WaitForExitAsync()).Should().Be(1);
        cluster.Master.Log.Should().Contain(pattern[2..]).And.Contain("start the node again").And.NotContain("   at ");

        await cluster.RestartAsync(cluster.Master);
        (await cluster.Master.StrongQueryAsync("SELECT count(*) FROM t")).Rows.Should().Be("[[1]]");
    }

    [Fact]
    public async Task Node_stops_if_its_outbox_is_not_synced()
    {
        const string Write = """{"command":"exec","query":"INSERT INTO t VALUES (1)","offline":true}""";
        await using var cluster = ProcessCluster.Create(1, _ => [], _ => Faulty);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        cluster[1].Kill();
        (await cluster.Master.PostAsync(Write)).Status.Should().Be(202);
        Arm("*/outbox.db-wal");

        // The node may answer, or stop first.
        Answer? answer = null;
        await Record.ExceptionAsync(async () => answer = await cluster.Master.PostAsync(Write));

        (answer is null || answer.Code == "outcome_unknown").Should().BeTrue(answer?.Text);
        (await cluster.Master.WaitForExitAsync()).Should().Be(1);
        cluster.Master.Log.Should().Contain("outbox.db").And.Contain("start the node again").And.NotContain("   at ");
    }

    [Fact]
    public async Task Snapshot_that_is_not_synced_is_transferred_again()
    {
        await using var cluster = ProcessCluster.Create(2, _ => ["--log-tail", "10"], id => id == 2 ? Faulty : []);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await cluster[2].StopAsync();
        await cluster.WriteBeyondLogTailAsync(50, async i =>
            (await cluster.Master.ExecAsync($"CREATE TABLE t{i} (a)")).IsOk.Should().BeTrue()
        );

        Arm("*/node-2/snapshots/*/main.db");
        await cluster.RestartAsync(cluster[2]);
        await cluster.ConvergeAsync();
        await Wait.ForAsync(() => cluster[2].Log.Should().Contain("could not be synced to disk"));
    }

    private void Arm(string pattern, int error = InputOutput) => File.WriteAllText(PathOf("fault"), $"{error} {pattern}");

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);
}
