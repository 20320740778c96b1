using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>A user's quota is exceeded, which the free space of the disk does not show. The node treats it as a full disk.</summary>
public sealed class DiskQuotaTests : IAsyncLifetime
{
    /// <summary>While the file QUOTA exists, files whose paths match its pattern can neither be created nor grow.</summary>
    private const string Source = """
        #define _GNU_SOURCE
        #include <errno.h>
        #include <fnmatch.h>
        #include <linux/fcntl.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <sys/syscall.h>
        #include <unistd.h>

        static int is_limited(const char *path) {
          char pattern[256] = {0};
          int quota = syscall(SYS_openat, AT_FDCWD, getenv("QUOTA"), O_RDONLY);
          if (quota < 0) return 0;
          int matches = read(quota, pattern, sizeof pattern - 1) > 0 && fnmatch(pattern, path, 0) == 0;
          close(quota);
          if (matches) dprintf(2, "Over quota: %s\n", path);
          return matches;
        }

        ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t offset) {
          char link[64], path[4096] = {0};
          off64_t at = lseek64(file, 0, SEEK_CUR), end = lseek64(file, 0, SEEK_END);
          lseek64(file, at, SEEK_SET);
          sprintf(link, "/proc/self/fd/%d", file);
          if (offset + (off64_t)count > end && readlink(link, path, sizeof path - 1) > 0 && is_limited(path)) return errno = EDQUOT, -1;
          return syscall(SYS_pwrite64, file, bytes, count, offset);
        }

        ssize_t pwrite(int file, const void *bytes, size_t count, off_t offset) { return pwrite64(file, bytes, count, offset); }

        int open64(const char *path, int flags, int mode) {
          if ((flags & O_CREAT) && access(path, F_OK) != 0 && is_limited(path)) return errno = EDQUOT, -1;
          return syscall(SYS_openat, AT_FDCWD, path, flags, mode);
        }

        int open(const char *path, int flags, int mode) { return open64(path, flags, mode); }
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-quota-");

    private string Library => Path.Combine(_folder.FullName, "quota.so");

    private string Quota => Path.Combine(_folder.FullName, "quota");

    public async ValueTask InitializeAsync() => await CCompiler.CompileLibraryAsync(Source, Library);

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return ValueTask.CompletedTask;
    }

    [Theory]
    [InlineData("*/node-0/*", "INSERT INTO t VALUES (randomblob(12000000))")]
    [InlineData("*/node-0/*", "INSERT INTO t VALUES (?)")]
    [InlineData("*/node-0/*", "CREATE DATABASE shop")]
    [InlineData("*/main.db-wal", "INSERT INTO t VALUES (randomblob(100000))")]
    public async Task A_node_survives_an_exceeded_quota_and_resumes(string pattern, string sql)
    {
        await using var cluster = ProcessCluster.Create(
            0,
            _ => [],
            _ => new Dictionary<string, string> { ["LD_PRELOAD"] = Library, ["QUOTA"] = Quota }
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var node = cluster.Master;
        (await node.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        await File.WriteAllTextAsync(Quota, pattern);

        // A write that the log has accepted waits for room instead of failing.
        var write = node.ExecAsync(sql, sql.Contains('?') ? [new string('x', 12_000_000)] : []);
        await Wait.ForAsync(() => node.Log.Should().Contain("Over quota"));
        await Wait.ForAsync(() => (write.IsCompleted || node.Log.Split("Over quota").Length > 10).Should().BeTrue());
        File.Delete(Quota);

        (await write).Code.Should().BeOneOf(null, "disk_full", "outcome_unknown");
        await cluster.WaitUntilAsync("writes work again", async () => (await node.ExecAsync("INSERT INTO t VALUES (1)")).IsOk);
        (await node.StopAsync()).Should().Be(0);
    }
}
