using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>Work that must not grow with the number of databases.</summary>
public sealed partial class DatabaseSetTests
{
    [Fact]
    public void Snapshots_open_only_what_is_read_and_leave_no_files()
    {
        var names = CreateMany(40);
        _set.Dispose();
        _set = Open();
        using (var pin = _set.PinNow(names))
        {
            foreach (var name in names)
            {
                pin.Open(name).Digest().Damage.Should().BeNull();
                _set.OpenCount.Should().Be(2);
                pin.Release(name);
            }
        }

        _set.OpenCount.Should().Be(1);
        Directory.GetFiles(_set.Folder, "tenant*").Should().OnlyContain(file => file.EndsWith(".db", StringComparison.Ordinal));
    }

    [Fact]
    public void Copies_have_the_state_at_their_entry_although_all_databases_change_meanwhile()
    {
        var names = CreateMany(PinnedDatabases.OpenMax + 10);
        var wanted = Digests();
        using var copy = new DatabaseSet(Directory.CreateDirectory(_set.Folder + "-copy").FullName, new());
        using var pin = _set.PinNow();
        var hasWritten = false;

        pin.CopyTo(name =>
        {
            if (!hasWritten)
            {
                hasWritten = true;
                Drop(names[0]);
                Array.ForEach(names[1..], changed => Do(changed, "INSERT INTO t VALUES (2)"));
                Directory.GetFiles(copy.Folder, "tenant*.db").Length.Should().BeGreaterThanOrEqualTo(10, "they cannot all stay open");
            }

            return DatabaseFile.PathIn(copy.Folder, name);
        });

        copy.Open(pin.Index);
        using var copied = copy.PinNow();
        copied.Digest().Select(Content).Should().Equal(wanted);
    }

    [Fact]
    public void Writes_can_continue_between_the_steps_of_a_checkpoint()
    {
        var names = CreateMany(5);
        var index = _set.FindLastIndex();

        foreach (var name in _set.Files)
        {
            _set.Sync(name, hasLane: true);
            Do(names[0], "INSERT INTO t VALUES (2)");
        }

        _set.WriteCheckpoint(index);
        var wanted = Digests();
        _set.Dispose();
        _set = Open(index);
        _set.OpenedIndex.Should().Be(index);
        _set.FindChangedAfter(index).Should().Equal(names[0]);
        Replay();
        Digests().Should().Equal(wanted);
    }

    [Fact]
    public async Task A_start_does_not_read_synced_databases_but_their_first_use_checks_them()
    {
        var names = CreateMany(3);
        _set.Dispose();
        var old = await File.ReadAllBytesAsync(PathOf(names[0]), TestContext.Current.CancellationToken);
        _set = Open();
        Do(names[0], "INSERT INTO t VALUES (2)");
        var index = _set.Checkpoint();
        _set.Dispose();
        await File.WriteAllBytesAsync(PathOf(names[0]), old, TestContext.Current.CancellationToken);
        await File.WriteAllTextAsync(PathOf(names[1]), new string('x', 5000), TestContext.Current.CancellationToken);

        _set = Open();

        _set.OpenedIndex.Should().Be(index);
        foreach (var name in names[..2])
        {
            var error = (await _set.Awaiting(set => set.LeaseAsync(name, default)).Should().ThrowAsync<StorageFailedException>()).Which;
            (error.IsDamage, _set.NameOf(error.Path)).Should().Be((true, name));
        }

        Rows(names[2]).Should().Be(1);
    }

    private string[] CreateMany(int count)
    {
        string[] names = [.. Enumerable.Range(0, count).Select(i => $"tenant{i:000}")];
        foreach (var name in names)
        {
            Create(name);
            Do(name, "CREATE TABLE t AS SELECT 1 AS a");
        }

        return names;
    }
}
