using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

/// <summary>Imports of SQLite databases that another process uses, or has left behind.</summary>
public sealed class SqliteSourceTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Rows = "CREATE TABLE t(a); INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); INSERT INTO t VALUES (3);";
    private const string Wal = $"PRAGMA journal_mode = WAL; {Rows}";

    /// <summary>More than the cache holds, so that SQLite writes uncommitted pages.</summary>
    private const string Uncommitted = "PRAGMA cache_size = 1; BEGIN; UPDATE t SET a = randomblob(200000); INSERT INTO t VALUES (4);";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-source-");
    private readonly string _database = $"d{Guid.NewGuid():n}";
    private Process? _writer;

    private ProcessNode Node => shared.Cluster.Master;

    private string Source => Path.Combine(_folder.FullName, "app #1?.db");

    public void Dispose()
    {
        Kill();
        _writer?.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(Wal, "running")]
    [InlineData(Wal + Uncommitted, "running")]
    [InlineData("PRAGMA locking_mode = EXCLUSIVE;" + Wal, "running")]
    [InlineData(Wal, "killed")]
    [InlineData(Wal + Uncommitted, "killed")]
    [InlineData(Wal, "killed, without -shm")]
    [InlineData(Wal, "ended")]
    [InlineData(Rows, "running")]
    [InlineData(Rows + Uncommitted, "killed")]
    public async Task Exactly_the_committed_rows_are_read_and_no_file_changes(string script, string state)
    {
        await WriteAsync(script);
        if (state == "ended")
        {
            _writer!.StandardInput.Close();
            await _writer.WaitForExitAsync();
        }
        else if (state != "running")
        {
            Kill();
        }

        if (state.EndsWith("-shm", StringComparison.Ordinal))
        {
            File.Delete(Source + "-shm");
        }

        var link = File.CreateSymbolicLink(Path.Combine(_folder.CreateSubdirectory("links").FullName, "link.db"), Source).FullName;
        var before = Files();

        foreach (
            var command in (string[][])
                [
                    ["import", _database, Source],
                    ["restore", _database, "--from", link, "--replace"],
                ]
        )
        {
            var result = await FakeCluster.RunToolAsync([.. command, "--url", $"{Node.Address}"]);

            (result.ExitCode, result.Error).Should().Be((ExitCode.Success, ""));
            var query = JsonSerializer.Serialize(
                new
                {
                    command = "query",
                    database = _database,
                    query = "SELECT a FROM t",
                }
            );
            (await Node.PostAsync(query)).Rows.Should().Be("[[1],[2],[3]]");
            Files().Should().Equal(before);
        }
    }

    [Fact]
    public async Task Upload_of_a_file_in_WAL_mode_is_refused_unless_it_is_said_to_be_complete()
    {
        await WriteAsync(Wal);
        Kill();

        var refusal = await UploadAsync("");

        refusal.Code.Should().Be("bad_request");
        refusal.Detail.Should().Contain("WAL mode").And.Contain("complete=true");
        (await UploadAsync("?complete=true")).IsOk.Should().BeTrue("the first upload has created no database");

        async Task<Answer> UploadAsync(string query) =>
            await Node.SendAsync(
                new(HttpMethod.Post, $"/restore/{_database}{query}")
                {
                    Content = new ByteArrayContent(await File.ReadAllBytesAsync(Source)),
                }
            );
    }

    private async Task WriteAsync(string script)
    {
        _writer = Process.Start(
            new ProcessStartInfo(Prerequisites.Program("sqlite3"), ["-bail", Source])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        await _writer.StandardInput.WriteLineAsync($"{script} SELECT 'written';");
        while (await _writer.StandardOutput.ReadLineAsync() is var line and not "written")
        {
            line.Should().NotBeNull("the script is valid");
        }
    }

    private void Kill()
    {
        _writer?.Kill();
        _writer?.WaitForExit();
    }

    private List<string> Files() =>
        [.. _folder.GetFiles().Select(f => $"{f.Name} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(f.FullName)))}").Order()];
}
