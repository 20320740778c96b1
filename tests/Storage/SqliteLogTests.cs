using System.Diagnostics;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Storage;

/// <summary>Logs in the previous format. <see cref="Cluster.UpgradeTests"/> uses one that an earlier release has written.</summary>
public sealed class SqliteLogTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-old-log-");
    private readonly string _expected;

    public SqliteLogTests()
    {
        using (var log = Open())
        {
            log.InstallBase(new(10), new(1), Membership.OfVoters([new(1), new(2)]));
            log.AppendAsNewCluster(
                Guid.NewGuid(),
                new(new(1), new NodeId(2)),
                [.. Enumerable.Range(0, 3).Select(i => new Entry(new(11 + i), new(1), EntryKind.Command, new byte[i * 200_000]))]
            );
            _expected = log.Describe();
        }

        RaftStorage.Downgrade(FilePath, new(1));
    }

    private string FilePath => Path.Combine(_folder.FullName, "raft.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void A_downgrade_and_an_upgrade_keep_everything()
    {
        SqliteLog.HasFormat(FilePath).Should().BeTrue();
        File.WriteAllText(FilePath + ".draft", "of an interrupted conversion");

        using var log = Open();

        log.Describe().Should().Be(_expected);
        SqliteLog.HasFormat(FilePath).Should().BeFalse();
        _folder.GetFiles().Should().ContainSingle();
    }

    [Fact]
    public void An_upgrade_after_a_crash_includes_the_write_ahead_log()
    {
        var crashed = _folder.CreateSubdirectory("crashed");
        using (var connection = new SqliteConnection($"Data Source={FilePath};Pooling=False"))
        {
            connection.Open();
            using var command = new SqliteCommand("PRAGMA journal_mode = WAL; DELETE FROM entries WHERE idx = 13", connection);
            command.ExecuteNonQuery();
            Array.ForEach(_folder.GetFiles(), f => f.CopyTo(Path.Combine(crashed.FullName, f.Name)));
        }

        using var log = RaftStorage.Open(Path.Combine(crashed.FullName, "raft.db"), new(1), new());

        log.LastIndex.Value.Should().Be(12);
        crashed.GetFiles().Should().ContainSingle();
    }

    [Theory]
    [InlineData("UPDATE entries SET data = 'x' WHERE idx = 12", "entry")]
    [InlineData("UPDATE entries SET term = 2 WHERE idx = 13", "entry")]
    [InlineData("UPDATE entries SET kind = 1 WHERE idx = 11", "entry")]
    [InlineData("UPDATE entries SET term = 'many' WHERE idx = 11", "entry")]
    [InlineData("UPDATE base SET idx = 1", "start position")]
    [InlineData("DELETE FROM base", "start position")]
    [InlineData("UPDATE hard_state SET term = 9", "term and vote")]
    [InlineData("UPDATE hard_state SET voted_for = NULL", "term and vote")]
    [InlineData("DELETE FROM hard_state", "term and vote")]
    [InlineData("UPDATE meta SET value = '77' WHERE key = 'log_id'", "log id")]
    [InlineData("DELETE FROM meta WHERE key = 'held_back'", "held back")]
    [InlineData("ALTER TABLE entries RENAME TO entriez", "tables")]
    [InlineData("DROP TABLE entries", "tables")]
    [InlineData("DELETE FROM entries WHERE idx = 11", "begins after entry 10")]
    [InlineData("DELETE FROM entries WHERE idx = 12", "follows entry 11")]
    public void Modified_log_files_are_reported_as_damaged(string damage, string what)
    {
        Tamper(damage);
        ShouldBeRejected($"*{FilePath}*damaged*{what}*Nothing was changed*--rebuild*");
    }

    [Fact]
    public void The_write_ahead_log_of_a_missing_file_is_kept_until_a_downgrade()
    {
        File.Delete(FilePath);
        File.WriteAllText(FilePath + "-wal", "the newest entries");

        Open().Dispose();
        File.ReadAllText(FilePath + "-wal").Should().Be("the newest entries");

        RaftStorage.Downgrade(FilePath, new(1));
        _folder.GetFiles().Should().ContainSingle();
    }

    [Fact]
    public void A_second_downgrade_does_not_write()
    {
        File.SetLastWriteTimeUtc(FilePath, DateTime.UnixEpoch);
        RaftStorage.Downgrade(FilePath, new(1));
        File.GetLastWriteTimeUtc(FilePath).Should().Be(DateTime.UnixEpoch);
    }

    [Fact]
    public void A_conversion_keeps_the_owner()
    {
        if (Environment.IsPrivilegedProcess)
        {
            Run("chown", "1234:5678");
        }

        var owner = Run("stat", "--format=%u:%g");
        Open().Dispose();
        RaftStorage.Downgrade(FilePath, new(1));
        Run("stat", "--format=%u:%g").Should().Be(owner);

        string Run(string program, string argument)
        {
            using var process = Process.Start(new ProcessStartInfo(program, [argument, FilePath]) { RedirectStandardOutput = true })!;
            return process.StandardOutput.ReadToEnd();
        }
    }

    [Fact]
    public void Older_formats_are_rejected()
    {
        Tamper("UPDATE meta SET value = '1' WHERE key = 'format'");
        ShouldBeRejected("*has format 1*only format 2*");
    }

    [Fact]
    public void Logs_of_other_nodes_are_not_converted() => ShouldBeRejected("*belongs to node 1, not to node 2*", node: 2);

    [Fact]
    public void An_empty_database_file_is_opened_as_a_new_log()
    {
        File.Delete(FilePath);
        Tamper("PRAGMA journal_mode = WAL");

        using var log = Open();

        (log.LastIndex, log.IsHeldBack).Should().Be((LogIndex.Zero, true));
    }

    private void ShouldBeRejected(string message, int node = 1)
    {
        var before = File.ReadAllBytes(FilePath);
        this.Invoking(_ => Open(node)).Should().Throw<RaftStorageException>().WithMessage(message);
        File.ReadAllBytes(FilePath).SequenceEqual(before).Should().BeTrue("nothing was changed");
        _folder.GetFiles().Should().ContainSingle();
    }

    private RaftStorage Open(int node = 1) => RaftStorage.Open(FilePath, new(node), new());

    private void Tamper(string sql)
    {
        using var connection = new SqliteConnection($"Data Source={FilePath};Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        command.ExecuteNonQuery();
    }
}
