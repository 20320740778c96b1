using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

public sealed class IdempotencyTests : IDisposable
{
    private static readonly long _dayMs = (long)TimeSpan.FromHours(24).TotalMilliseconds;

    private readonly TestDatabase _database = new();

    public IdempotencyTests() => _database.Do("CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)");

    public void Dispose() => _database.Dispose();

    [Fact]
    public void Retried_write_is_applied_once_and_returns_the_first_result()
    {
        var first = Execute("k", "INSERT INTO t(a) VALUES (1) RETURNING id, a").Should().BeOfType<WriteOutcome.Succeeded>().Subject;
        var index = _database.Writer.AppliedIndex;
        _database.Restart();
        var again = Execute("k", "INSERT INTO t(a) VALUES (1) RETURNING id, a").Should().BeOfType<WriteOutcome.Duplicate>().Subject;
        again.Index.Should().Be(index);
        again.Results.Single().Should().Be(first.Results.Single() with { Rows = again.Results.Single().Rows });
        again.Results.Single().Rows!.Columns.Should().Equal("id", "a");
        again.Results.Single().Rows!.Types.Should().Equal("INTEGER", "INTEGER");
        again.Results.Single().Rows!.Rows.Single().Should().Equal(first.Results.Single().Rows!.Rows.Single());
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(1);
    }

    [Fact]
    public void Duplicate_write_in_the_same_entry_is_detected()
    {
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());
        var command = _database.Command(Sql("INSERT INTO t(a) VALUES (1)"), "k");
        writer.Execute(command, 0, new(false), Timeout.InfiniteTimeSpan).Should().BeOfType<WriteOutcome.Succeeded>();
        writer
            .Execute(command, 1, new(false), Timeout.InfiniteTimeSpan)
            .Should()
            .BeOfType<WriteOutcome.Duplicate>()
            .Subject.Index.Should()
            .Be(writer.AppliedIndex + 1);
        writer.Commit();
    }

    [Fact]
    public void Idempotency_keys_cannot_be_reused_for_a_different_write()
    {
        Execute("k", "INSERT INTO t(a) VALUES (1)").Should().BeOfType<WriteOutcome.Succeeded>();
        var failure = Execute("k", "INSERT INTO t(a) VALUES (2)").Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;
        failure.Code.Should().Be(FailureCode.IdReused);
        Execute("K", "INSERT INTO t(a) VALUES (2)").Should().BeOfType<WriteOutcome.Succeeded>();
        _database
            .Execute(_database.Command(Sql("INSERT INTO t(a) VALUES (?)", SqlValue.From(1)), "p"))
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Subject.Failure.Code.Should()
            .Be(FailureCode.Constraint);
    }

    [Fact]
    public void Key_can_be_reused_after_a_failed_write()
    {
        _database.Do("INSERT INTO t(a) VALUES (1)");
        Execute("k", "INSERT INTO t(a) VALUES (1)").Should().BeOfType<WriteOutcome.Failed>();
        Execute("k", "INSERT INTO t(a) VALUES (5)").Should().BeOfType<WriteOutcome.Succeeded>();
    }

    [Fact]
    public void Keys_expire_after_one_day_of_log_time()
    {
        Execute("k", "INSERT INTO t(a) VALUES (1)", StartMs).Should().BeOfType<WriteOutcome.Succeeded>();
        Execute("k", "INSERT INTO t(a) VALUES (1)", StartMs + _dayMs).Should().BeOfType<WriteOutcome.Duplicate>();
        Execute("k", "INSERT INTO t(a) VALUES (9)", StartMs + _dayMs + 1).Should().BeOfType<WriteOutcome.Succeeded>();
        Execute("k", "INSERT INTO t(a) VALUES (9)", StartMs + _dayMs + 2).Should().BeOfType<WriteOutcome.Duplicate>();
    }

    [Fact]
    public void Expired_keys_are_deleted_from_the_file()
    {
        for (var i = 0; i < 200; i++)
        {
            Execute($"old-{i}", $"INSERT INTO t(a) VALUES ({i})", StartMs + i);
        }

        Duplicate().Should().Be(200);
        for (var i = 0; i < 4; i++)
        {
            Execute($"new-{i}", $"INSERT INTO t(a) VALUES (-{i + 1})", StartMs + (2 * _dayMs) + i);
        }

        Duplicate().Should().Be(4);
    }

    [Fact]
    public void Entries_of_release_07_delete_the_oldest_keys_at_the_count_limit()
    {
        using var ledger = new SmallLedger(countMax: 3, bytesMax: 1000, ProtocolVersion.Release07);
        for (var i = 0; i < 5; i++)
        {
            ledger.Store($"k{i}", timeMs: StartMs + i, resultBytes: 10);
        }

        ledger.Keys.Should().Equal("k2", "k3", "k4");
        ledger.Totals.Should().Be((3, 3 * 12));
        ledger.Store("k3", StartMs + _dayMs + 4, 10);
        ledger.Keys.Should().Equal("k4", "k3");
        ledger.Totals.Should().Be((2, 2 * 12));
    }

    [Fact]
    public void Entries_of_release_07_delete_the_oldest_keys_at_the_size_limit()
    {
        using var ledger = new SmallLedger(countMax: 1000, bytesMax: 100, ProtocolVersion.Release07);
        for (var i = 0; i < 8; i++)
        {
            ledger.Store($"k{i}", StartMs + i, resultBytes: 10);
        }

        ledger.Totals.Should().Be((8, 96));
        ledger.Store("ä", StartMs + 8, resultBytes: 38);
        ledger.Keys.Should().Equal("k3", "k4", "k5", "k6", "k7", "ä");
        ledger.Totals.Should().Be((6, 100));
        ledger.Store("huge", StartMs + 9, resultBytes: 300);
        ledger.Keys.Should().Equal(["huge"], "the newest is kept, however large");
    }

    [Fact]
    public void Size_limit_forgets_the_oldest_results_but_no_key()
    {
        const string Insert = "INSERT INTO t(a) VALUES (NULL) RETURNING zeroblob(1000)";
        foreach (var i in Enumerable.Range(0, 20))
        {
            Write(i).Should().BeOfType<WriteOutcome.Succeeded>();
        }

        var resultCounts = Enumerable.Range(0, 20).Select(i => Write(i).Should().BeOfType<WriteOutcome.Duplicate>().Subject.Results.Count);
        resultCounts.Should().Equal([.. Enumerable.Repeat(0, 15), .. Enumerable.Repeat(1, 5)]);
        Totals().Should().Be((20, Read($"SELECT sum({InternalSchema.RequestBytes}) FROM _distdb_requests WHERE key <> ''")));
        CodeOf(Execute("k0", "INSERT INTO t(a) VALUES (1)")).Should().Be(FailureCode.IdReused);

        WriteOutcome Write(int i) =>
            _database.Execute(
                _database.Command(Sql(Insert), $"k{i}"),
                entry: new(_database.Writer.AppliedIndex + 1, StartMs + _database.Writer.AppliedIndex, 1, RememberedBytesMax: 4500)
            );
    }

    [Fact]
    public void Key_without_room_is_refused_until_an_older_one_expires()
    {
        var keyCount = Enumerable.Range(0, 100).TakeWhile(i => Write($"k{i}", StartMs) is WriteOutcome.Succeeded).Count();

        var refusal = Write("new", StartMs).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;
        (keyCount, refusal.Code, _database.Value("SELECT count(*) FROM t").Integer).Should().Be((11, FailureCode.DiskFull, 11));
        refusal.Detail.Should().Contain("numbered ids");
        Write("k0", StartMs).Should().BeOfType<WriteOutcome.Duplicate>();
        Write(null, StartMs).Should().BeOfType<WriteOutcome.Succeeded>();
        Enumerable.Range(1, 20).Select(i => Write(Id(i), StartMs)).ToList().Should().AllBeOfType<WriteOutcome.Succeeded>();
        Write("new", StartMs + _dayMs + 1).Should().BeOfType<WriteOutcome.Succeeded>();

        WriteOutcome Write(string? key, long timeMs) =>
            _database.Execute(
                _database.Command(Sql("INSERT INTO t(a) VALUES (NULL)"), key),
                entry: new(_database.Writer.AppliedIndex + 1, timeMs, 1, KeyBytesMax: 2000)
            );
    }

    [Fact]
    public void Keys_age_only_while_the_time_is_steady()
    {
        var (hourMs, jumpedMs) = (_dayMs / 24, StartMs + (365 * _dayMs));
        Write("old", StartMs, steadySinceMs: 0).Should().BeOfType<WriteOutcome.Succeeded>();
        Write("new", StartMs + (10 * hourMs), steadySinceMs: 0).Should().BeOfType<WriteOutcome.Succeeded>();

        Write("old", jumpedMs + (13 * hourMs), jumpedMs).Should().BeOfType<WriteOutcome.Duplicate>();
        _database.Execute(ChangePurge.Create("main", 0), entry: Entry(jumpedMs + (15 * hourMs), jumpedMs));
        Totals().Count.Should().Be(1);

        // After a restart, the hours up to the purge still count.
        var restartMs = jumpedMs + (16 * hourMs);
        Write("new", restartMs + (8 * hourMs), restartMs).Should().BeOfType<WriteOutcome.Duplicate>();
        _database.Execute(ChangePurge.Create("main", 0), entry: Entry(restartMs + (10 * hourMs), restartMs));
        (Totals(), Duplicate()).Should().Be(((0, 0), 0));

        EntryContext Entry(long timeMs, long steadySinceMs) =>
            new(_database.Writer.AppliedIndex + 1, timeMs, 1, SteadySinceMs: steadySinceMs);

        WriteOutcome Write(string key, long timeMs, long steadySinceMs) =>
            _database.Execute(_database.Command(Sql("INSERT INTO t(a) VALUES (NULL)"), key), entry: Entry(timeMs, steadySinceMs));
    }

    [Fact]
    public void Key_totals_change_only_with_committed_writes()
    {
        Execute("k", "INSERT INTO t(a) VALUES (1) RETURNING a").Should().BeOfType<WriteOutcome.Succeeded>();
        var totals = Totals();
        totals.Count.Should().Be(1);
        totals.Bytes.Should().BeGreaterThan(1);
        Execute("l", "INSERT INTO t(a) VALUES (1)").Should().BeOfType<WriteOutcome.Failed>();
        _database.Writer.Begin(_database.NextEntry());
        _database
            .Writer.Execute(_database.Command(Sql("INSERT INTO t(a) VALUES (2)"), "m"), 0, new(false), Timeout.InfiniteTimeSpan)
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();
        _database.Writer.Rollback();
        Totals().Should().Be(totals);
    }

    [Fact]
    public void Result_too_large_to_store_with_its_key_is_rejected()
    {
        var failure = Execute("k", "INSERT INTO t(a) VALUES (zeroblob(2000000)) RETURNING a")
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Subject.Failure;
        failure.Code.Should().Be(FailureCode.TooLarge);
        failure.Detail.Should().Contain("\"id\"");
        Execute("k", "INSERT INTO t(a) VALUES (zeroblob(2000000))").Should().BeOfType<WriteOutcome.Succeeded>();
    }

    [Theory]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_1", true)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_9223372036854775807", true)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_9223372036854775808", false)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_0", false)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_01", false)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_+1", false)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_1\0", false)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_1/0", false)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef_", false)]
    [InlineData("_distdb_0123456789abcdef0123456789abcdef", false)]
    [InlineData("_distdb_0123456789ABCDEF0123456789abcdef_1", false)]
    [InlineData("_DISTDB_0123456789abcdef0123456789abcdef_1", false)]
    [InlineData("_distdb_0123_1", false)]
    public void Only_the_exact_form_is_a_numbered_id(string text, bool isNumbered) =>
        (NumberedId.TryParse(text, out var id) ? id.ToString() : null).Should().Be(isNumbered ? text : null);

    [Fact]
    public void Session_has_one_row_and_repeats_only_its_last_write()
    {
        Execute(Id(2), "INSERT INTO t(a) VALUES (2)").Should().BeOfType<WriteOutcome.Succeeded>();
        Execute(Id(10), "INSERT INTO t(a) VALUES (10)").Should().BeOfType<WriteOutcome.Succeeded>();
        var index = _database.Writer.AppliedIndex;
        _database.Restart();

        var again = Execute(Id(10), "INSERT INTO t(a) VALUES (10)").Should().BeOfType<WriteOutcome.Duplicate>().Subject;
        (again.Index, again.Results.Single().LastInsertId).Should().Be((index, 2));
        CodeOf(Execute(Id(10), "INSERT INTO t(a) VALUES (11)")).Should().Be(FailureCode.IdReused);
        CodeOf(Execute(Id(2), "INSERT INTO t(a) VALUES (2)")).Should().Be(FailureCode.Conflict);
        CodeOf(Execute(Id(9), "INSERT INTO t(a) VALUES (9)")).Should().Be(FailureCode.Conflict);
        CodeOf(Execute(Id(1), "INSERT INTO t(a) VALUES (1)")).Should().Be(FailureCode.Conflict);
        (Duplicate(), _database.Value("SELECT count(*) FROM t").Integer).Should().Be((1, 2));
    }

    [Fact]
    public void Failed_write_keeps_the_last_result_of_its_session()
    {
        Execute(Id(1), "INSERT INTO t(a) VALUES (1)").Should().BeOfType<WriteOutcome.Succeeded>();
        CodeOf(Execute(Id(2), "INSERT INTO t(a) VALUES (1)")).Should().Be(FailureCode.Constraint);

        Execute(Id(1), "INSERT INTO t(a) VALUES (1)").Should().BeOfType<WriteOutcome.Duplicate>();
        Execute(Id(2), "INSERT INTO t(a) VALUES (2)").Should().BeOfType<WriteOutcome.Succeeded>();
    }

    [Fact]
    public void Other_ids_and_sessions_do_not_affect_a_session()
    {
        string[] ids = [Id(5), Id(0), Id(1)[..^1], Id(1)[..^2], new NumberedId(Guid.NewGuid(), 1).ToString()];

        ids.Select(id => Execute(id, "INSERT INTO t(a) VALUES (NULL)")).ToList().Should().AllBeOfType<WriteOutcome.Succeeded>();
        ids.Select(id => Execute(id, "INSERT INTO t(a) VALUES (NULL)")).ToList().Should().AllBeOfType<WriteOutcome.Duplicate>();
    }

    [Fact]
    public void Session_expires_one_day_after_its_last_write()
    {
        const string Insert = "INSERT INTO t(a) VALUES (NULL)";
        Execute(Id(1), Insert, StartMs).Should().BeOfType<WriteOutcome.Succeeded>();
        Execute(Id(2), Insert, StartMs + _dayMs).Should().BeOfType<WriteOutcome.Succeeded>();
        Execute(Id(2), Insert, StartMs + (2 * _dayMs)).Should().BeOfType<WriteOutcome.Duplicate>();

        Execute("k", Insert, StartMs + (2 * _dayMs) + 1).Should().BeOfType<WriteOutcome.Succeeded>();

        Duplicate().Should().Be(1);
    }

    [Fact]
    public void Totals_and_limits_follow_the_size_of_a_session()
    {
        using var ledger = new SmallLedger(countMax: 2, bytesMax: 100, ProtocolVersion.Release07);
        var keyBytes = Id(1).Length;
        ledger.Store("k", StartMs, resultBytes: 9);
        foreach (var (number, resultBytes) in (ReadOnlySpan<(int, int)>)[(1, 10), (2, 10), (30, 20), (400, 5)])
        {
            ledger.Store(Id(number), StartMs + number, resultBytes);
            ledger.Totals.Should().Be((2, 10 + keyBytes + resultBytes));
        }

        ledger.Store(Id(401), StartMs + 401, resultBytes: 50);

        ledger.Keys.Should().Equal(Id(1));
        ledger.Totals.Should().Be((1, keyBytes + 50));
    }

    [Fact]
    public void Renumbered_entry_is_reported_for_a_session()
    {
        using var ledger = new SmallLedger(countMax: 10, bytesMax: 1000);
        var (write, results) = (_database.Command(Sql("SELECT 1"), Id(2)), ResultCodec.Encode([]));
        ledger.Inner.Store(write with { IdempotencyKey = Id(1) }, new(1, StartMs, 1), results.Span);
        ledger.Inner.Store(write, new(2, StartMs, 1), results.Span);

        ledger.Inner.Renumber(new(2, StartMs, 1), 7);

        ledger.Inner.Find(write, new(8, StartMs, 1)).Should().BeOfType<WriteOutcome.Duplicate>().Which.Index.Should().Be(7);
    }

    [Fact]
    public void Session_continues_after_a_restore_but_repeats_nothing()
    {
        Execute(Id(2), "INSERT INTO t(a) VALUES (2)").Should().BeOfType<WriteOutcome.Succeeded>();
        using var restored = new SmallLedger(countMax: 10, bytesMax: 1000);
        restored.CopyFrom(_database.Path);

        CodeOf(Find(1)).Should().Be(FailureCode.Conflict);
        CodeOf(Find(2)).Should().Be(FailureCode.Conflict);
        Find(3).Should().BeNull();
        restored.Store(Id(3), StartMs, resultBytes: 5);
        restored.Totals.Should().Be((1, Id(1).Length + 5));

        WriteOutcome? Find(long number) =>
            restored.Inner.Find(_database.Command(Sql("INSERT INTO t(a) VALUES (2)"), Id(number)), new(9, StartMs, 1));
    }

    private static string Id(long number) => new NumberedId(Guid.AllBitsSet, number).ToString();

    private static FailureCode CodeOf(WriteOutcome? outcome) => outcome.Should().BeOfType<WriteOutcome.Failed>().Subject.Failure.Code;

    private WriteOutcome Execute(string key, string sql, long? timeMs = null) =>
        _database.Execute(_database.Command(Sql(sql), key), entry: new(_database.Writer.AppliedIndex + 1, timeMs ?? StartMs, 1));

    private long Duplicate() => Read("SELECT count(*) FROM _distdb_requests");

    private (long Count, long Bytes) Totals() =>
        (Read("SELECT count FROM _distdb_request_totals"), Read("SELECT bytes FROM _distdb_request_totals"));

    private long Read(string sql)
    {
        using var connection = new SqliteConnection($"Data Source={_database.Path};Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        return (long)command.ExecuteScalar()!;
    }

    /// <summary>A store with limits that are low enough for tests.</summary>
    private sealed class SmallLedger : IDisposable
    {
        private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-ledger-");
        private readonly Connection _connection;
        private readonly int _protocol;
        private long _index;

        public SmallLedger(long countMax, long bytesMax, int protocol = ProtocolVersion.Current)
        {
            _protocol = protocol;
            _connection = Connection.OpenWriter(Path.Combine(_folder.FullName, "main.db"));
            foreach (var sql in InternalSchema.Create)
            {
                _connection.RunInternal(sql);
            }

            Inner = new(_connection, countMax, bytesMax);
        }

        public IdempotencyStore Inner { get; }

        /// <summary>The keys, oldest first.</summary>
        public IReadOnlyList<string> Keys
        {
            get
            {
                using var statement = _connection.CreateInternal("SELECT key FROM _distdb_requests ORDER BY time_ms");
                List<string> keys = [];
                while (statement.Step())
                {
                    keys.Add(statement.Text(0));
                }

                return keys;
            }
        }

        public (long Count, long Bytes) Totals
        {
            get
            {
                using var statement = _connection.CreateInternal("SELECT count, bytes FROM _distdb_request_totals");
                statement.Step().Should().BeTrue();
                return (statement.Integer(0), statement.Integer(1));
            }
        }

        /// <summary>Takes over the keys of a database, as a restore does.</summary>
        public void CopyFrom(string path)
        {
            using var connection = Node.Database.Files.PlainSqlite.Open(Path.Combine(_folder.FullName, "main.db"));
            using var command = connection.CreateCommand();
            command.CommandText = $"ATTACH $path AS source; {IdempotencyStore.CopyWithoutResults}";
            command.Parameters.AddWithValue("$path", path);
            command.ExecuteNonQuery();
        }

        public void Store(string key, long timeMs, int resultBytes) =>
            Inner.Store(
                new() { Statements = [Sql("SELECT 1")], IdempotencyKey = key },
                new(++_index, timeMs, 1, Protocol: _protocol),
                new byte[resultBytes]
            );

        public void Dispose()
        {
            _connection.Dispose();
            _folder.Delete(recursive: true);
        }
    }
}
