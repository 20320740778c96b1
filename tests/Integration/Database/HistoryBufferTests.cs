using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>Compares a replica whose query history waits for later entries with one that commits it with each entry.</summary>
public sealed class HistoryBufferTests : IDisposable
{
    private const string History = "history_query";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-history-");
    private readonly List<(EntryContext Context, WriteBatch Batch)> _log = [];
    private readonly DatabaseSet _immediate;
    private DatabaseSet _delayed;
    private HistorySettings _settings = new(1000, 100_000, new Dictionary<int, string>());

    public HistoryBufferTests()
    {
        _immediate = new(Path.Combine(_folder.FullName, "immediate"), new());
        _immediate.Open(0);
        _delayed = OpenDelayed();
        Write(new() { Statements = [TestDatabase.Sql("CREATE TABLE t(a)")] });
    }

    public void Dispose()
    {
        _immediate.Dispose();
        _delayed.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(1000, 100_000)]
    [InlineData(3, 100_000)]
    [InlineData(1000, 2)]
    public void Rows_do_not_depend_on_the_delay(int rowsMax, long ageMaxMs)
    {
        _settings = _settings with { RowsMax = rowsMax, AgeMaxMs = ageMaxMs };
        Insert(10);

        _delayed.FlushHistory();

        ExpectEqualContent();
    }

    /// <summary>An entry deletes at most 2,000 rows. Below that, one deletion is enough for all delayed entries.</summary>
    [Theory]
    [InlineData(4500, 100_000)]
    [InlineData(2510, 100_000)]
    [InlineData(2511, 100_000)]
    [InlineData(2512, 100_000)]
    [InlineData(10, 100_000)]
    [InlineData(10_000, 5)]
    [InlineData(10_000, 52)]
    public void Rows_of_a_large_history_do_not_depend_on_the_delay(int rowsMax, long ageMaxMs)
    {
        _settings = _settings with { RowsMax = 10_000 };
        for (var i = 0; i < 45; i++)
        {
            Write(new() { Statements = [TestDatabase.Sql("DELETE FROM t")] }, count: 100);
        }

        _delayed.FlushHistory();
        _settings = _settings with { RowsMax = rowsMax, AgeMaxMs = ageMaxMs };
        Insert(10);
        _delayed.FlushHistory();
        ExpectEqualContent();

        // The earlier entries have the stricter limit.
        _settings = _settings with { RowsMax = rowsMax - 5 };
        Insert(3);
        _settings = _settings with { RowsMax = rowsMax + 5 };
        Insert(3);
        _delayed.FlushHistory();
        ExpectEqualContent();
    }

    [Fact]
    public async Task Only_readers_of_the_history_wait_for_its_rows()
    {
        Insert(3);
        using var main = await _delayed.LeaseAsync("main", default);
        using var backup = _delayed.Pin(["main"]);
        var leasing = _delayed.LeaseAsync(History, default);
        leasing.IsCompleted.Should().BeFalse();

        _delayed.FlushHistory();

        using var lease = await leasing;
        var outcome = await lease!.Readers.QueryAsync(TestDatabase.Sql("SELECT id FROM queries"), new(Timeout.InfiniteTimeSpan), default);
        outcome.Should().BeOfType<ReadOutcome.RowsRead>().Which.Rows.Rows.Should().HaveCount(4);
    }

    [Fact]
    public async Task A_reader_makes_only_the_current_rows_due()
    {
        Insert(3);
        var requestCount = 0;
        _delayed.HistoryRequested += () => requestCount++;
        _delayed.HistoryDueIn.Should().BePositive();

        var leasing = _delayed.LeaseAsync(History, default);

        requestCount.Should().Be(1);
        _delayed.HistoryDueIn.Should().Be(TimeSpan.Zero);
        _delayed.FlushHistory();
        using var lease = await leasing;
        Insert(3);
        _delayed.HistoryDueIn.Should().BePositive();
    }

    [Fact]
    public void Many_rows_are_due_at_once()
    {
        Insert(3);

        Write(new() { Statements = [TestDatabase.Sql("INSERT INTO t VALUES (1)")] }, count: HistoryBuffer.WritesMax);

        _delayed.HistoryDueIn.Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public async Task Snapshots_contain_all_rows_while_entries_continue()
    {
        _settings = _settings with { RowsMax = int.MaxValue, AgeMaxMs = int.MaxValue };
        Insert(3);

        var pinning = Task.Run(() =>
        {
            for (var i = 0; i < 40; i++)
            {
                using var snapshot = _delayed.Pin();
                snapshot.Should().NotBeNull();
                snapshot!.Open("history_query").Digest().Tables.Single(t => t.Name == "queries").RowCount.Should().Be(snapshot.Index);
            }
        });
        while (!pinning.IsCompleted)
        {
            Write(new() { Statements = [TestDatabase.Sql("DELETE FROM t")] });
        }

        await pinning;
    }

    [Fact]
    public void There_is_no_snapshot_if_rows_were_abandoned()
    {
        Insert(3);

        _delayed.AbandonHistory();

        _delayed.Pin().Should().BeNull();
    }

    [Fact]
    public void Operations_and_checkpoints_write_the_rows()
    {
        Insert(3);
        Write(new() { Operation = new CreateDatabaseOperation("books", IfNotExists: false) });
        ExpectEqualContent();

        Insert(3);
        _delayed.Checkpoint().Should().Be(_log.Count);
        DatabaseFile.ReadAppliedIndex(DatabaseFile.PathIn(_delayed.Folder, History)).Should().Be(_log.Count);
    }

    /// <summary>A verification takes its snapshot on the writing thread, which would wait for itself.</summary>
    [Fact]
    public void Operations_write_the_rows_also_if_they_are_repeated_after_a_crash()
    {
        Insert(3);
        Write(new() { Operation = new CreateDatabaseOperation("books", IfNotExists: false) });
        _delayed.Dispose();
        DatabaseFile.Delete(DatabaseFile.PathIn(_delayed.Folder, History));

        _delayed = OpenDelayed();
        Replay();

        ExpectEqualContent();
    }

    [Fact]
    public void Rows_survive_the_rollback_of_an_open_entry()
    {
        Insert(3);
        _delayed.Begin(new(_log.Count + 1, TestDatabase.StartMs, 0));

        _delayed.FlushHistory();
        _delayed.Rollback();

        ExpectEqualContent();
    }

    [Fact]
    public void Rows_that_a_crash_lost_are_created_from_the_log()
    {
        Insert(5);
        _delayed.Dispose();

        _delayed = OpenDelayed();
        (_delayed.AppliedIndex, _delayed.MainIndex).Should().Be((1, 6));
        Replay();
        _delayed.FlushHistory();

        ExpectEqualContent();
    }

    [Fact]
    public void Rows_are_not_repeated_if_a_crash_lost_other_files()
    {
        Insert(5);
        _delayed.FlushHistory();
        _delayed.Dispose();
        DatabaseFile.Delete(_delayed.MainPath);

        _delayed = OpenDelayed();
        Insert(2);
        _delayed.FlushHistory();

        ExpectEqualContent();
    }

    private static List<TableDigest> Tables(DatabaseSet databases)
    {
        using var snapshot = databases.Pin()!;
        return [.. snapshot.Digest().SelectMany(d => d.Tables)];
    }

    private DatabaseSet OpenDelayed()
    {
        var databases = new DatabaseSet(Path.Combine(_folder.FullName, "delayed"), new() { HistoryDelay = TimeSpan.FromHours(1) });
        databases.Open(0, mayRenewHistory: true);
        return databases;
    }

    private void ExpectEqualContent()
    {
        _delayed.HistoryDueIn.Should().BeNull();
        Tables(_delayed).Should().Equal(Tables(_immediate));
    }

    private void Insert(int count)
    {
        for (var i = 0; i < count; i++)
        {
            Write(new() { Statements = [TestDatabase.Sql($"INSERT INTO t VALUES ({i})")] });
        }

        _delayed.HistoryDueIn.Should().NotBeNull();
    }

    private void Write(WriteCommand command, int count = 1)
    {
        command = command with { Client = "127.0.0.1" };
        var context = new EntryContext(_log.Count + 1, TestDatabase.StartMs + _log.Count, 0);
        _immediate.Begin(context);
        var writes = Enumerable
            .Range(0, count)
            .Select(i => (WriteOutcome.Succeeded)_immediate.Execute(command, i, new(MayChangeSchema: true), Timeout.InfiniteTimeSpan))
            .Select(outcome => new LoggedWrite(command, outcome.Effect));
        var batch = new WriteBatch(context.TimeMs, context.Seed, [.. writes]) { History = _settings };
        _immediate.Commit(batch);
        _log.Add((context, batch));
        Replay();
    }

    private void Replay()
    {
        foreach (var (context, batch) in _log.Skip((int)_delayed.AppliedIndex))
        {
            _delayed.Begin(context);
            foreach (var (ordinal, write) in batch.Writes.Index())
            {
                _delayed.Replay(write, ordinal, collectRows: false);
            }

            _delayed.Commit(batch);
        }
    }
}
