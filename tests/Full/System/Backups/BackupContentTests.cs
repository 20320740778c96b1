using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using static DistDb.Tests.System.Backups.ExtendedNode;

namespace DistDb.Tests.System.Backups;

/// <summary>Whatever a database can contain, its backup restores.</summary>
public sealed class BackupContentTests(ExtendedNode shared) : IClassFixture<ExtendedNode>, IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-backup-content-");
    private readonly string _database = $"d{Guid.NewGuid():n}";

    public static TheoryData<string> Scripts => [.. OddContent.Scripts.Keys];

    private ProcessNode Node => shared.Node;

    private string File => Path.Combine(_folder.FullName, "backup.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(Scripts))]
    public async Task Backup_restores_the_same_content(string script)
    {
        await BackUpAsync(script);
        var expected = await OddContent.ReadAsync(Node, _database);

        foreach (var target in (string[])[_database, _database + "-copy"])
        {
            await RunToolAsync(Node, "restore", target, "--from", File, "--replace");

            (await OddContent.ReadAsync(Node, target)).Should().Equal(expected);
            await OddContent.RunAsync(Node, target, "CREATE TABLE afterwards(a) && INSERT INTO afterwards VALUES (1)");
        }

        (await Node.VerifyAsync(repair: false)).Json.GetProperty("outcome").GetString().Should().Be("equal");
    }

    [Theory]
    [InlineData("parent key is not unique", "*foreign keys of the table \"ch\" cannot be checked*mismatch*")]
    [InlineData("parent row is missing", "*The table \"cr\" has 1 row whose foreign key refers to a missing row of \"pr\"*")]
    [InlineData("CHECK fails for the stored row", "*The table \"j\" has invalid rows*CHECK*")]
    [InlineData("generated column fails", "*malformed JSON*")]
    public async Task Invalid_rows_and_keys_are_reported(string script, string warning)
    {
        await BackUpAsync(script);

        (await RunToolAsync(Node, "restore", _database, "--from", File, "--replace")).Should().Match(warning);
    }

    [Fact]
    public async Task Other_setting_for_foreign_keys_is_reported()
    {
        await BackUpAsync("parent row is missing", "WITH foreign_keys = off");

        (await RunToolAsync(Node, "restore", _database + "-copy", "--from", File)).Should().BeEmpty();
        (await RunToolAsync(Node, "restore", "main", "--from", File, "--replace")).Should().Contain("still enforces foreign keys");
    }

    [Theory]
    [InlineData("CREATE VIEW _distdb_state AS SELECT 1", "reserved")]
    [InlineData("CREATE TABLE t(a REFERENCES _distdb_state)", "reserved")]
    [InlineData("CREATE VIRTUAL TABLE f USING fts5(a); CREATE INDEX i ON f_data(block)", "reserved")]
    [InlineData(
        "PRAGMA writable_schema = ON; INSERT INTO sqlite_master VALUES ('table', 't', 't', 0, 'CREATE VIRTUAL TABLE t USING m')",
        "module"
    )]
    [InlineData("CREATE TABLE t(a); PRAGMA writable_schema = ON; DELETE FROM sqlite_master WHERE name = 't'", "damage")]
    public async Task Changed_backups_that_could_stop_a_node_are_rejected(string change, string reason)
    {
        await BackUpAsync("parent key is not unique");
        using (var connection = PlainSqlite.Open(File))
        {
            PlainSqlite.Run(connection, change);
        }

        var result = await FakeCluster.RunToolAsync("restore", _database, "--from", File, "--replace", "--url", $"{Node.Address}");

        result.Error.Should().Contain(reason).And.Contain("Nothing was changed");
    }

    private async Task BackUpAsync(string script, string options = "")
    {
        await ChangeAsync(Node, $"CREATE DATABASE {_database} {options}");
        foreach (var step in OddContent.Scripts[script])
        {
            await OddContent.RunAsync(Node, _database, step);
        }

        await RunToolAsync(Node, "backup", _database, "--to", File);
    }
}
