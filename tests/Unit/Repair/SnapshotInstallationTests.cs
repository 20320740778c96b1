using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Storage;

namespace DistDb.Tests.Unit.Repair;

/// <summary>A crash at each step of a snapshot installation. After the next start, the database and the log must match.</summary>
public sealed class SnapshotInstallationTests : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("distdb-install-");
    private readonly NodeFolder _folder;
    private readonly ReceivedSnapshot _snapshot;
    private RaftStorage _log;

    public SnapshotInstallationTests()
    {
        SqliteLibrary.Initialize();
        _folder = new(_data.FullName, new(0));
        _log = RaftStorage.Open(_folder.RaftLogPath, _folder.Node, new());
        _log.Append(new(new(2), null), [.. Enumerable.Range(1, 8).Select(i => new Entry(new(i), new(1), EntryKind.Command, new byte[10]))]);
        CreateDatabase(DatabasePath, 3);
        _snapshot = new(Path.Combine(_folder.SnapshotPath, "incoming-1"), new(6), new(2)) { Membership = Membership.OfVoters([new(0)]) };
        Directory.CreateDirectory(_snapshot.Folder);
        CreateDatabase(_snapshot.Path, 6);
    }

    private string DatabasePath => _folder.DatabasePath(DatabaseName.Cluster);

    public void Dispose()
    {
        _log.Dispose();
        _data.Delete(recursive: true);
    }

    [Fact]
    public void A_received_snapshot_is_not_installed_without_a_marker()
    {
        Restart().Should().BeFalse();
        Place().Should().Be((3L, 0L, 8L));
    }

    [Theory]
    [InlineData(0)] // the marker has been written
    [InlineData(1)] // the old databases have been moved
    [InlineData(2)] // the databases have been replaced
    [InlineData(3)] // the log starts after the snapshot
    public void An_interrupted_snapshot_installation_is_completed(int steps)
    {
        SnapshotInstallation.Begin(_folder, _snapshot);
        if (steps == 1)
        {
            Array.ForEach(Directory.GetFiles(_folder.DatabasesPath), File.Delete);
        }

        if (steps >= 2)
        {
            DatabaseFile.ReplaceFolder(_folder.DatabasesPath, _snapshot.Folder);
        }

        if (steps >= 3)
        {
            _log.InstallBase(_snapshot.Index, _snapshot.Term, _snapshot.Membership);
        }

        Restart().Should().BeTrue();
        Place().Should().Be((6L, 6L, 6L));
        CheckpointFile.Read(_folder.DatabasesPath).Index.Should().Be(6);
        Directory.GetFileSystemEntries(_folder.SnapshotPath).Should().BeEmpty();
        Restart().Should().BeFalse();
        Place().Should().Be((6L, 6L, 6L));
    }

    [Theory]
    [InlineData(2, 0)] // the log has the entry before them, so it keeps its own beginning
    [InlineData(5, 5)] // the log has another entry there
    public void The_entries_of_a_snapshot_are_in_the_log_after_a_crash_at_any_step(long after, long logBase)
    {
        using (var sender = RaftStorage.Open(Path.Combine(_data.FullName, "sender.log"), new(1), new()))
        {
            sender.Append(
                null,
                [.. Enumerable.Range(1, 6).Select(i => new Entry(new(i), new(i < 4 ? 1 : 2), EntryKind.Command, new byte[i * 200_000]))]
            );
            File.WriteAllBytes(_snapshot.EntriesPath, [.. SnapshotEntries.Encode(sender, new(after), new(6)).SelectMany(p => p.ToArray())]);
            new FileInfo(_snapshot.EntriesPath).Length.Should().Be(SnapshotEntries.CountBytes(sender, new(after), new(6)));
        }

        SnapshotInstallation.Begin(_folder, _snapshot);
        var files = Directory.GetFiles(_folder.SnapshotPath).ToDictionary(path => path, File.ReadAllBytes);

        for (var crash = 0; crash < 2; crash++)
        {
            Restart().Should().BeTrue();

            Place().Should().Be((6L, logBase, 6L));
            _log.Read(new(6), new(6), int.MaxValue).Select(e => (e.Term.Value, e.Data.Length)).Should().Equal((2L, 1_200_000));
            Directory.GetFileSystemEntries(_folder.SnapshotPath).Should().BeEmpty();

            // As if the node had crashed just before it deleted the marker.
            files.ToList().ForEach(file => File.WriteAllBytes(file.Key, file.Value));
        }
    }

    [Fact]
    public void An_outdated_installation_marker_has_no_effect()
    {
        SnapshotInstallation.Begin(_folder, _snapshot);
        DatabaseFile.ReplaceFolder(_folder.DatabasesPath, _snapshot.Folder);
        _log.InstallBase(_snapshot.Index, _snapshot.Term, _snapshot.Membership);
        _log.Append(null, [.. Enumerable.Range(7, 4).Select(i => new Entry(new(i), new(2), EntryKind.Command, new byte[10]))]);
        AdvanceDatabase(DatabasePath, 9);
        _log.Trim(new(8), 0, long.MaxValue);

        Restart();

        Place().Should().Be((9L, 8L, 10L));
    }

    private static void CreateDatabase(string path, long index) => AdvanceDatabase(path, index);

    private static void AdvanceDatabase(string path, long index)
    {
        using var database = DatabaseWriter.Open(path, new());
        while (database.AppliedIndex < index)
        {
            database.Begin(new(database.AppliedIndex + 1, 0, 0));
            database.Cluster!.SetId(Guid.NewGuid());
            database.Commit();
        }
    }

    /// <summary>Reopens the log and returns whether an installation had to be completed.</summary>
    private bool Restart()
    {
        _log.Dispose();
        _log = RaftStorage.Open(_folder.RaftLogPath, _folder.Node, new());
        var wasInterrupted = File.Exists(Path.Combine(_folder.SnapshotPath, "installing"));
        SnapshotInstallation.Recover(_folder, _log);
        return wasInterrupted;
    }

    /// <summary>The database's applied index, and the first and last index of the log.</summary>
    private (long Database, long LogBase, long LogLast) Place()
    {
        using var database = DatabaseWriter.Open(DatabasePath, new());
        return (database.AppliedIndex, _log.BaseIndex.Value, _log.LastIndex.Value);
    }
}
