using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>Files that follow the log independently of each other.</summary>
public sealed partial class DatabaseSetTests
{
    private const string ManyRows =
        "INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 3000) SELECT random() FROM c";

    [Theory]
    [InlineData(1, 10_000_000)]
    [InlineData(500, 10_000_000)]
    [InlineData(1, 50_000)]
    public void Renumbered_entry_has_the_same_content_as_its_replay(int distance, long changesBytesMax)
    {
        _changesBytesMax = changesBytesMax;
        Log("main", "CREATE TABLE t(a)");
        Log("main", "INSERT INTO t VALUES (0)", key: "earlier");
        var entry = EntryAt(3 + distance);
        WriteCommand[] commands = [Command("main", ManyRows, "first"), Command("main", ManyRows), Command("main", ManyRows, "last")];

        _log.Add((entry, _set.Lead(entry, commands, assumedIndex: 3).Batch!));

        using var replica = OpenReplica();
        _log.ForEach(e => replica.Replay(e.Stamp, e.Batch));
        replica.Tables().Should().Equal(_set.Tables());
        Rows("main").Should().Be(9001);
        Once(commands[0]).Should().BeOfType<WriteOutcome.Duplicate>().Which.Index.Should().Be(entry.Index);
        Once("main", "INSERT INTO t VALUES (0)", "earlier").Should().BeOfType<WriteOutcome.Duplicate>().Which.Index.Should().Be(2);
        if (changesBytesMax > 1_000_000)
        {
            Stored("main", "SELECT count(*) FROM _distdb_changes").Should().BeGreaterThan(3, "pieces were stored before the end");
        }
    }

    [Fact]
    public void Change_feed_of_a_database_begins_when_it_is_created_or_loaded()
    {
        const string Floor = "SELECT floor FROM _distdb_changes_state";
        _changesBytesMax = 100_000;
        Create("a");
        Drop("a");
        Create("a");
        Do("a", "CREATE TABLE t(a)");
        Do("main", "CREATE TABLE t(a)");
        Stored("a", Floor).Should().Be(3, "a client of the dropped database must begin again");
        Stored("main", Floor).Should().Be(0, "it has always existed");

        foreach (var name in (string[])["a", "b"])
        {
            Load(name, "CREATE TABLE t(a)");
            var loaded = _set.FindLastIndex();
            Do(name, "INSERT INTO t VALUES (1)");
            Stored(name, Floor).Should().Be(loaded);
        }
    }

    [Fact]
    public void File_that_lacks_an_entry_rejects_the_next_one()
    {
        Do("main", "CREATE TABLE t(a)", "DELETE FROM t", "DELETE FROM t");
        using var replica = OpenReplica();
        replica.Replay(_log[0].Stamp, _log[0].Batch);

        var error = replica.Invoking(r => r.Replay(_log[2].Stamp, _log[2].Batch)).Should().Throw<ReplayMismatchException>().Which;

        error.Message.Should().Contain("Entry 3 follows entry 2 on the leader, but entry 1 on this node");
        (error.Entry, replica.PositionOf("main")).Should().Be((3, 1));
        _log.ForEach(e => replica.Replay(e.Stamp, e.Batch));
        replica.Tables().Should().Equal(_set.Tables());
    }

    [Fact]
    public void Snapshot_has_its_entry_although_one_lane_is_behind_and_others_pass_it()
    {
        foreach (var name in (string[])["slow", "fast", "dropped", "again"])
        {
            Create(name);
            Do(name, "CREATE TABLE t AS SELECT random() AS a");
        }

        var common = _log.Count;
        Do("slow", "INSERT INTO t VALUES (1)");
        Create("early");
        Do("fast", "INSERT INTO t VALUES (2)");
        Do("slow", "INSERT INTO t VALUES (3)");
        var (index, timeMs, names, wanted) = (_log.Count, _set.LastTimeMs, _set.Files, Digests());
        Do("fast", "INSERT INTO t VALUES (4)");
        Create("late");
        Drop("dropped");
        Drop("again");
        LogOperation(new CreateDatabaseOperation("again", false, ForeignKeys: false));
        Load("main", "CREATE TABLE t(a)");
        Do("slow", "INSERT INTO t VALUES (5)");
        using var replica = OpenReplica();
        _log[..common].ForEach(e => replica.Replay(e.Stamp, e.Batch));

        using var pin = replica.Pin(index, _ => true)!;
        _log[common..].FindAll(e => e.Batch.Scope.Lane != "slow").ForEach(e => replica.Replay(e.Stamp, e.Batch));
        _log[common..index].ForEach(e => replica.Replay(e.Stamp, e.Batch));
        pin.Complete();
        replica.Replay(_log[^1].Stamp, _log[^1].Batch);

        pin.Names.Should().Equal(names);
        pin.WithoutForeignKeys.Should().BeEmpty();
        pin.TimeMs.Should().Be(timeMs);
        pin.Digest().Select(Content).Should().Equal(wanted);
        replica.Tables().Should().Equal(_set.Tables());
        replica.Pin(index, _ => true).Should().BeNull("the list of databases is past that entry");
    }

    [Fact]
    public async Task Threads_write_different_databases_while_few_are_open_and_others_read()
    {
        const int Rounds = 8;
        var names = CreateMany(24);
        var index = _set.FindLastIndex();
        var before = Digests();
        using var pin = _set.PinNow();

        var writing = Task.WhenAll(names.Chunk(6).Select(own => Run(() => Write(own))));
        await Task.WhenAll(writing, Run(() => Read(1)), Run(() => Read(2)), Run(Sync), Run(Compare));

        names.Select(name => Rows(name)).Should().AllBeEquivalentTo(1L + Rounds);
        pin.Dispose();
        Array.ForEach(names, _ => _set.CloseExcess());
        _set.OpenCount.Should().BeLessThanOrEqualTo(8, "no lease is left");

        static Task Run(Action action) => Task.Factory.StartNew(action, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        void Write(string[] own)
        {
            foreach (var name in Enumerable.Repeat(own, Rounds).SelectMany(round => round))
            {
                WriteCommand insert = new() { Database = name, Statements = [TestDatabase.Sql("INSERT INTO t VALUES (2)")] };
                _set.Lead(EntryAt(Interlocked.Increment(ref index)), [insert]).Batch.Should().NotBeNull();
            }
        }

        void Read(int seed)
        {
            var (random, seen) = (new Random(seed), new Dictionary<string, long>());
            while (!writing.IsCompleted)
            {
                var name = names[random.Next(names.Length)];
                var rows = Rows(name);
                rows.Should().BeGreaterThanOrEqualTo(seen.GetValueOrDefault(name, 1));
                seen[name] = rows;
            }
        }

        void Sync()
        {
            for (var i = 0; !writing.IsCompleted; i++)
            {
                _set.Sync(names[i % names.Length], hasLane: false);
            }
        }

        void Compare()
        {
            foreach (var (i, name) in pin.Names.Index())
            {
                Content(pin.Open(name).Digest()).Should().Be(before[i]);
                pin.Release(name);
            }
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Replay_repairs_a_power_failure_in_which_each_file_loses_other_commits(int seed)
    {
        var random = new Random(seed);
        _changesBytesMax = 100_000;

        // The states that a power failure can leave of each file: the one on disk, and all later ones.
        Dictionary<string, List<Dictionary<string, byte[]>>> states = [];
        NoteStates([.. _set.Files]);
        Step(Command("main", "CREATE TABLE t(a)"));
        for (var i = 0; i < 60; i++)
        {
            var name = random.GetItems(["main", "a", "b", "c"], 1)[0];
            if (!_set.Names.Contains(name))
            {
                Step(new() { Operation = new CreateDatabaseOperation(name, false) }, name);
                Step(Command(name, "CREATE TABLE t(a)"));
            }
            else if (name != "main" && random.Next(8) == 0)
            {
                Step(new() { Operation = new DropDatabaseOperation(name, false) }, Cluster);
            }
            else if (random.Next(25) == 0)
            {
                Step(new() { Operation = Stage(name, "CREATE TABLE t(a)") }, Cluster, name);
            }
            else
            {
                Step(Command(name, "INSERT INTO t VALUES (random())", $"key {i}"));
            }

            if (i == 20)
            {
                _set.Checkpoint(hasLanes: seed % 2 == 0);
                NoteStates([.. _set.Files]);
            }
        }

        var (wanted, files, checkpoint) = (Digests(), _set.Files, CheckpointFile.Read(_set.Folder));
        for (var round = 0; round < 4; round++)
        {
            _set.Dispose();
            foreach (var name in files)
            {
                DatabaseFile.Delete(PathOf(name));
                foreach (var (path, content) in states[name][random.Next(states[name].Count)])
                {
                    File.WriteAllBytes(path, content);
                }
            }

            _set = Open(checkpoint.Index);
            _set.OpenedIndex.Should().Be(checkpoint.Index);
            Replay();
            Digests().Should().Equal(wanted);
            _folder.GetFiles("*.db").Select(file => Path.GetFileNameWithoutExtension(file.Name)).Should().BeEquivalentTo(files);
        }

        void Step(WriteCommand command, params string[] synced)
        {
            Log(command with { Client = "10.0.0.1" });
            NoteStates(synced, command.Lane, History);
        }

        void NoteStates(string[] synced, params string[] changed)
        {
            Array.ForEach(synced, name => states[name] = []);
            foreach (var name in synced.Union(changed))
            {
                states[name].Add(new[] { PathOf(name), PathOf(name) + "-wal" }.Where(File.Exists).ToDictionary(p => p, File.ReadAllBytes));
            }
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Missing_or_outdated_checkpoint_makes_the_replay_begin_earlier(bool isMissing)
    {
        CreateMany(2);
        var old = Save();
        Do("tenant000", "INSERT INTO t VALUES (random())");
        Drop("tenant001");
        Create("b");
        _set.Checkpoint();
        var (wanted, timeMs) = (Digests(), _set.LastTimeMs);
        _set.Dispose();
        Restore(old, []);
        if (isMissing)
        {
            File.Delete(Path.Combine(_folder.FullName, CheckpointFile.Name));
        }

        _set = Open();

        (_set.OpenedIndex, _set.LastTimeMs).Should().Be((isMissing ? 0 : old.Index, timeMs));
        Replay();
        Digests().Should().Equal(wanted);
    }

    [Fact]
    public void Large_write_is_synced_while_it_is_executed_and_stops_if_that_fails()
    {
        Do("main", "CREATE TABLE t(a)");
        var insert = Command("main", $"INSERT INTO t VALUES (zeroblob({1 << 20}))");
        var many = insert with { Statements = [.. Enumerable.Repeat(insert.Statements[0], 80)], IsTransaction = true };
        using var fault = DiskFault.Arm(PathOf("main") + "-wal", FaultyCall.Sync);

        this.Invoking(_ => Try(many)).Should().Throw<StorageFailedException>();

        fault.Count.Should().Be(1);
    }

    [Theory]
    [InlineData("")]
    [InlineData("\0\0\0\0")]
    [InlineData("-1 0\n")]
    [InlineData("2 0\n2\n")]
    [InlineData("2 0\nx main\n")]
    public void Damaged_checkpoint_is_replaced_by_the_start_of_the_log_unless_the_files_are_older(string content)
    {
        Create("a");
        var index = _set.Checkpoint();
        _set.Dispose();
        File.WriteAllText(Path.Combine(_folder.FullName, CheckpointFile.Name), content);

        using (var older = Open(baseIndex: index + 1))
        {
            older.OpenedIndex.Should().Be(0);
        }

        _set = Open(baseIndex: index);
        _set.OpenedIndex.Should().Be(index);
    }

    [Theory]
    [InlineData(Cluster)]
    [InlineData("main")]
    [InlineData(History)]
    public void File_that_is_older_than_the_checkpoint_is_reported_as_damage(string name)
    {
        var old = Save();
        Create("a");
        Log(Command("main", "CREATE TABLE t(a)") with { Client = "10.0.0.1" });
        var checkpoint = Save().Checkpoint;
        _set.Dispose();
        Restore(old with { Checkpoint = checkpoint }, [name]);

        var error = this.Invoking(_ => Open()).Should().Throw<StorageFailedException>().WithMessage("*does not contain entry*").Which;

        (error.IsDamage, error.Path).Should().Be((true, PathOf(name)));
        OpenFiles.CountWithPrefix(_folder.FullName).Should().Be(0);
    }

    [Fact]
    public async Task Readers_do_not_prevent_a_checkpoint()
    {
        Do("main", "CREATE TABLE t(a)");
        using var pin = _set.PinNow(["main"]);
        Do("main", "INSERT INTO t VALUES (1)");

        _set.Checkpoint();

        CheckpointFile.Read(_set.Folder).Positions["main"].Should().Be(2);
        (await ReadAsync("main", "SELECT count(*) FROM t")).Should().Be(1);
    }

    [Fact]
    public void Interrupted_replay_leaves_no_trace_and_can_be_repeated()
    {
        const string Endless = "INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c WHERE n < 0";
        _changesBytesMax = 1_000_000;
        Log("main", "CREATE TABLE t(a)");
        Log("main", ManyRows, key: "once");
        using var replica = OpenReplica();
        replica.Replay(_log[0].Stamp, _log[0].Batch);
        var before = replica.Tables();
        var entry = replica.Begin("main", _log[1].Stamp)!;
        entry.Replay(_log[1].Batch);
        using var interruption = new CancellationTokenSource(TimeSpan.FromMilliseconds(50));

        entry
            .Invoking(e => e.Replay(new(Command("main", Endless), default), 1, collectRows: false, interruption.Token))
            .Should()
            .Throw<OperationCanceledException>();
        entry.Rollback();

        replica.Tables().Should().Equal(before);
        replica.Replay(_log[1].Stamp, _log[1].Batch);
        replica.Tables().Should().Equal(_set.Tables());
    }

    private DatabaseSet OpenReplica() => Open(folder: Path.Combine(_folder.FullName, "replica"));

    /// <summary>Reads a number from an internal table.</summary>
    private long Stored(string database, string sql)
    {
        using var connection = Connection.OpenReader(PathOf(database));
        using var statement = connection.CreateInternal(sql);
        statement.Step().Should().BeTrue();
        return statement.Integer(0);
    }
}
