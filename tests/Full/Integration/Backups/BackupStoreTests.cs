using DistDb.Node.Backups;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Machine.Disk;

namespace DistDb.Tests.Integration.Backups;

/// <summary>Lists that share objects (docs/design/backups.md).</summary>
public sealed class BackupStoreTests : IDisposable
{
    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-backup-store-");
    private readonly Guid _cluster = Guid.NewGuid();
    private readonly SortedDictionary<string, (long Creation, long Position, long Copy)> _databases = new()
    {
        ["idle"] = (1, 2, 0),
        ["shop"] = (3, 4, 0),
    };
    private readonly List<string> _written = [];
    private DateTimeOffset _now = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private long _index = 10;
    private string _sqlite = "3.1";
    private BackupKeys? _keys;
    private string? _failing;
    private int _node;
    private TimeSpan _period = TimeSpan.FromDays(36500);

    // Runs before each change of the target.
    private Func<Task> _beforeChange = () => Task.CompletedTask;

    private BackupFolder Target => new(Path.Combine(_place.FullName, "backups"), _keys);

    private BackupStore Store =>
        new(new WatchedTarget(Target, () => _beforeChange()), _keys, _node, name => _databases[name].Copy, _place.FullName)
        {
            IsMember = node => node == _node,
        };

    public void Dispose() => _place.Delete(recursive: true);

    [Theory]
    [InlineData("nothing", "")]
    [InlineData("write", "shop")]
    [InlineData("creation", "shop")]
    [InlineData("repair", "shop")]
    [InlineData("loss", "shop")]
    [InlineData("week", "idle shop")]
    [InlineData("sqlite", "idle shop")]
    [InlineData("key", "idle shop")]
    [InlineData("removed node", "idle shop")]
    public async Task Object_is_written_again_only_for_a_reason(string reason, string written)
    {
        var first = await BackUpAsync();
        _databases["shop"] = (reason == "creation" ? _index + 1 : 3, reason == "write" ? 9 : 4, reason == "repair" ? 9 : 0);
        (_now, _sqlite) = (_now.AddDays(reason == "week" ? 7 : 0), reason == "sqlite" ? "3.2" : _sqlite);
        _node = reason == "removed node" ? 1 : 0;
        await Target.DeleteAsync(reason == "loss" ? [first.Databases[1].Object!.Name] : [], default);
        await File.WriteAllTextAsync(Path.Combine(_place.FullName, "key"), new string('1', 64));
        _keys = reason == "key" ? BackupKeys.Read(Path.Combine(_place.FullName, "key"), allowsUnencrypted: true) : null;

        var second = await BackUpAsync();

        string.Join(' ', _written.Order()).Should().Be(written);
        (await Target.ListObjectsAsync(default)).Keys.Should().BeEquivalentTo(second.Objects).And.NotContainMatch("*shop*");
        await RequireCompleteAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Database_that_fails_keeps_its_own_last_object_but_never_that_of_an_earlier_tenant(bool isNew)
    {
        var first = await BackUpAsync();
        (_failing, _databases["shop"], _databases["idle"]) = ("shop", (isNew ? _index + 1 : 3, _index + 1, 0), (1, _index + 1, 0));

        await BackUpAsync();
        var third = await BackUpAsync();

        third.Databases[0].Should().Match<ListedDatabase>(idle => idle.Gap == null && idle.Position > 2);
        third.Databases[1].Object.Should().Be(isNew ? null : first.Databases[1].Object);
        third.OldestIndex.Should().Be(first.Point.Index);
        await RequireCompleteAsync();
    }

    [Theory]
    [InlineData("idle", "flipped", 24)]
    [InlineData("idle", "truncated", 1)]
    [InlineData("tokens.json", "flipped", 24)]
    public async Task Damaged_object_is_found_within_the_period_and_stored_again(string owner, string fault, int backupsMax)
    {
        _period = TimeSpan.FromSeconds(24);
        var list = await BackUpAsync();
        var bad = list.Contents.Single(content => content.Owner == owner).Object.Name;
        var content = await File.ReadAllBytesAsync(Path.Combine(Target.Name, bad));
        content[0] ^= 1;
        await File.WriteAllBytesAsync(Path.Combine(Target.Name, bad), fault == "flipped" ? content : content[1..]);

        for (var count = 0; list.Objects.Contains(bad); count++)
        {
            count.Should().BeLessThan(backupsMax);
            list = await BackUpAsync();
        }

        list.Damaged.Should().ContainSingle().Which.Should().Match<DamagedObject>(one => one.Object == bad && one.Owner == owner);
        await RequireCompleteAsync();
    }

    [Fact]
    public async Task Database_that_fails_does_not_inherit_a_damaged_object()
    {
        var first = await BackUpAsync();
        await File.AppendAllTextAsync(Path.Combine(Target.Name, first.Databases[1].Object!.Name), "damage");
        _failing = "shop";

        (await BackUpAsync()).Databases[1].Should().Match<ListedDatabase>(shop => shop.Object == null && shop.Gap != null);
    }

    [Fact]
    public async Task Database_that_does_not_fit_into_the_target_fails_alone()
    {
        await BackUpAsync();
        (_databases["idle"], _databases["shop"]) = ((1, 8, 0), (3, 9, 0));
        var count = 0;
        _beforeChange = () => Interlocked.Increment(ref count) == 1 ? throw new DiskFullException("Full.", default, 0) : Task.CompletedTask;

        (await BackUpAsync()).Databases.Should().ContainSingle(database => database.Gap != null);

        await RequireCompleteAsync();
    }

    /// <summary>A paused node loses its lock on an object store, so another one makes and prunes backups before it goes on.</summary>
    [Theory]
    [InlineData("killed")]
    [InlineData("paused")]
    public async Task Every_list_stays_complete_if_a_node_fails_before_any_change(string fault)
    {
        for (var (step, count) = (1, 1); step <= count; step++)
        {
            _beforeChange = () => Task.CompletedTask;
            var whole = await BackUpAsync();
            (await Target.ListObjectsAsync(default)).Keys.Should().BeEquivalentTo(whole.Objects, "the next backup removes what was left");
            (count, _databases["shop"]) = (0, (3, ++_index, 0));
            _beforeChange = async () =>
            {
                if (++count == step)
                {
                    (_beforeChange, _databases["idle"], count) = (() => Task.CompletedTask, (1, ++_index, 0), step + 1);
                    _ = fault == "killed" ? throw new OperationCanceledException() : await BackUpAsync();
                }
            };

            (await Record.ExceptionAsync(BackUpAsync) is null or OperationCanceledException or IOException).Should().BeTrue();

            await RequireCompleteAsync();
        }
    }

    [Fact]
    public async Task List_that_cannot_be_read_stops_the_deletion_of_objects()
    {
        var first = await BackUpAsync();
        var path = Directory.GetFiles(Target.Name, "*.list").Single();
        var text = await File.ReadAllTextAsync(path);
        await File.WriteAllTextAsync(path, text.Replace("shop", "shoq"));

        await Store
            .Awaiting(store => store.PruneAsync(BackupName.Of(first.Point).Timeline, default))
            .Should()
            .ThrowAsync<InvalidDataException>()
            .WithMessage("*damaged*");
    }

    /// <summary>Makes a backup, and deletes all earlier ones.</summary>
    private async Task<BackupList> BackUpAsync()
    {
        await Target.PrepareAsync(default);
        (_index, _now) = (_index + 1, _now.AddSeconds(1));
        _written.Clear();
        var versions = _databases.Select(one => new DatabaseVersion(
            new(one.Key, _index, 0, _cluster, true, _sqlite),
            one.Value.Creation,
            one.Value.Position,
            one.Value.Copy
        ));
        var snapshot = new FakeSnapshot([.. versions])
        {
            OnWrite = name => _written.Add(name == _failing ? throw new IOException() : name),
        };
        var name = BackupName.Of(snapshot.Databases[0].Backup) with { MadeAt = _now, IsList = true };
        var earlier = await Target.ListAsync(default);
        var previous = earlier is [.., var last] ? await Store.ReadAsync(last, isTrusted: true, default) : null;
        var damaged = previous is null ? [] : await Store.FindDamageAsync(previous, earlier[^1].MadeAt, _now, _period, [], default);
        var (list, _) = await Store.WriteListAsync(
            snapshot,
            name,
            previous,
            (_now, damaged),
            _place.CreateSubdirectory($"{_index}").FullName,
            mayPostpone: false,
            default
        );
        await new WatchedTarget(Target, () => _beforeChange()).DeleteAsync(earlier.Select(old => $"{old}"), default);
        await Store.PruneAsync(name.Timeline, default);
        return list;
    }

    private async Task RequireCompleteAsync()
    {
        var names = await Target.ListAsync(default);
        names.Should().NotBeEmpty();
        foreach (var name in names)
        {
            var list = await Store.ReadAsync(name, isTrusted: true, default);
            (await Target.ListObjectsAsync(default)).Keys.Should().Contain(list.Objects);
            foreach (var database in list.Databases.Where(database => database.Object is not null))
            {
                var path = Path.Combine(_place.FullName, $"{Guid.NewGuid()}");
                await database.Object!.SaveAsync(Target, path, _keys, default);
                (await File.ReadAllTextAsync(path)).Should().Be($"content of {database.Name} at {database.Position}");
            }
        }
    }

    private sealed class WatchedTarget(IBackupTarget inner, Func<Task> beforeChange) : IBackupTarget
    {
        public string Name => inner.Name;

        public Task PrepareAsync(CancellationToken cancellationToken) => inner.PrepareAsync(cancellationToken);

        public Task<IReadOnlyList<BackupName>> ListAsync(CancellationToken cancellationToken) => inner.ListAsync(cancellationToken);

        public Task<IAsyncDisposable?> TryEnterAsync(CancellationToken cancellationToken) => inner.TryEnterAsync(cancellationToken);

        public Task<Dictionary<string, long?>> ListObjectsAsync(CancellationToken cancellationToken) =>
            inner.ListObjectsAsync(cancellationToken);

        public Task<string?> FetchAsync(string name, string download, CancellationToken cancellationToken) =>
            inner.FetchAsync(name, download, cancellationToken);

        public async Task<long> WriteAsync(string name, long bytes, Func<Stream, Task> write, CancellationToken cancellationToken)
        {
            await beforeChange();
            return await inner.WriteAsync(name, bytes, write, cancellationToken);
        }

        public async Task DeleteAsync(IEnumerable<string> names, CancellationToken cancellationToken)
        {
            foreach (var name in names)
            {
                await beforeChange();
                await inner.DeleteAsync([name], cancellationToken);
            }
        }
    }
}
