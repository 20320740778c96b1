using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>Compares a replica that adds many entries to its query history at once with one that adds each entry alone.</summary>
public sealed class HistoryRecordingTests : IDisposable
{
    private const string History = "history_query";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-history-");
    private readonly List<(EntryContext Context, WriteBatch Batch)> _log = [];
    private readonly DatabaseSet _immediate;
    private DatabaseSet _delayed;
    private HistorySettings _settings = new(1000, 100_000, new Dictionary<int, string>());

    public HistoryRecordingTests()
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

        Record();

        ExpectEqualContent();
    }

    /// <summary>An entry deletes at most 2,000 rows. Below that, one deletion is enough for all delayed entries.</summary>
    [Theory]
    [InlineData(4500, 100_000, Traits = ["Suite", "large"])]
    [InlineData(2510, 100_000)]
    [InlineData(2511, 100_000)]
    [InlineData(2512, 100_000)]
    [InlineData(10, 100_000, Traits = ["Suite", "large"])]
    [InlineData(10_000, 5, Traits = ["Suite", "large"])]
    [InlineData(10_000, 52)]
    public void Rows_of_a_large_history_do_not_depend_on_the_delay(int rowsMax, long ageMaxMs)
    {
        _settings = _settings with { RowsMax = 10_000 };
        for (var i = 0; i < 45; i++)
        {
            Write(new() { Statements = [TestDatabase.Sql("DELETE FROM t")] }, count: 100);
        }

        Record();
        _settings = _settings with { RowsMax = rowsMax, AgeMaxMs = ageMaxMs };
        Insert(10);
        Record();
        ExpectEqualContent();

        // The earlier entries have the stricter limit.
        _settings = _settings with { RowsMax = rowsMax - 5 };
        Insert(3);
        _settings = _settings with { RowsMax = rowsMax + 5 };
        Insert(3);
        Record();
        ExpectEqualContent();
    }

    [Fact]
    public void Snapshots_have_the_rows_up_to_their_entry()
    {
        Insert(3);
        using var first = _delayed.Pin(_log.Count, _ => true)!;
        Insert(2);
        using var second = _delayed.Pin(_log.Count, _ => true)!;
        Insert(2);

        Record();

        foreach (var snapshot in new[] { first, second })
        {
            snapshot.Complete();
            snapshot.Open(History).Digest().Tables.Single(t => t.Name == "queries").RowCount.Should().Be(snapshot.Index);
        }

        ExpectEqualContent();
    }

    [Fact]
    public void Checkpoints_put_the_rows_into_the_file()
    {
        Insert(3);
        Record();

        _delayed.Checkpoint();

        DatabaseFile.ReadPosition(_delayed.PathOf(History)).Index.Should().Be(_log.Count);
    }

    [Fact]
    public void Operations_are_recorded_also_if_their_file_skips_them_after_a_crash()
    {
        Insert(3);
        Write(new() { Operation = new CreateDatabaseOperation("books", IfNotExists: false) });
        _delayed.Dispose();
        DatabaseFile.Delete(DatabaseFile.PathIn(_delayed.Folder, History));

        _delayed = OpenDelayed();
        Replay();
        Record();

        ExpectEqualContent();
    }

    [Fact]
    public void Rows_survive_the_rollback_of_an_open_entry()
    {
        Insert(3);
        var entry = _delayed.Begin("main", new(_log.Count + 1, TestDatabase.StartMs, 0))!;

        Record();
        entry.Rollback();

        ExpectEqualContent();
    }

    [Fact]
    public void Rows_that_a_crash_lost_are_created_from_the_log()
    {
        Insert(5);
        _delayed.Dispose();

        _delayed = OpenDelayed();
        (_delayed.PositionOf(History), _delayed.PositionOf("main")).Should().Be((0, 6));
        Replay();
        Record();

        ExpectEqualContent();
    }

    [Fact]
    public void Rows_are_not_repeated_if_a_crash_lost_other_files()
    {
        Insert(5);
        Record();
        _delayed.Dispose();
        DatabaseFile.Delete(_delayed.PathOf("main"));

        _delayed = OpenDelayed();
        Insert(2);
        Record();

        ExpectEqualContent();
    }

    private DatabaseSet OpenDelayed()
    {
        var databases = new DatabaseSet(Path.Combine(_folder.FullName, "delayed"), new());
        databases.Open(0, mayRenewHistory: true);
        return databases;
    }

    private void ExpectEqualContent() => _delayed.Tables().Should().Equal(_immediate.Tables());

    /// <summary>Includes the entries that the history has, as after a start.</summary>
    private void Record() => _delayed.History.Record(_log.Select(e => (e.Context.Index, e.Batch)));

    private void Insert(int count)
    {
        for (var i = 0; i < count; i++)
        {
            Write(new() { Statements = [TestDatabase.Sql($"INSERT INTO t VALUES ({i})")] });
        }
    }

    private void Write(WriteCommand command, int count = 1)
    {
        command = command with { Client = "127.0.0.1" };
        var context = new EntryContext(_log.Count + 1, TestDatabase.StartMs + _log.Count, 0);
        var batch = _immediate.Lead(context, [.. Enumerable.Repeat(command, count)]).Batch! with { History = _settings };
        _immediate.History.Record([(context.Index, batch)]);
        _log.Add((context, batch));
        Replay();
    }

    private void Replay() => _log.ForEach(e => _delayed.Replay(e.Context, e.Batch));
}
