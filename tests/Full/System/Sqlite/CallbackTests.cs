using System.Text.RegularExpressions;
using Dapper;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using static SQLitePCL.raw;

namespace DistDb.Tests.System.Sqlite;

/// <summary>No function, collation or hook of an application is ignored: a statement that needs one fails, and the others work.</summary>
public sealed class CallbackTests : IClassFixture<SharedNode>, IDisposable
{
    private readonly ReplicatedFile _file;
    private readonly SqliteConnection _connection;

    public CallbackTests(SharedNode shared)
    {
        _connection = (_file = new(shared.Cluster.Nodes)).Open();
        _connection.Execute("CREATE TABLE t (a, upper); INSERT INTO t VALUES ('x', 'upper(')");
    }

    public void Dispose()
    {
        _connection.Dispose();
        _file.Dispose();
    }

    [Theory]
    [InlineData("own", "SELECT own(a) FROM t")]
    [InlineData("upper", "INSERT INTO t (a) VALUES (UPPER /* ! */ ('y'))")]
    [InlineData("upper", "SELECT \"upper\"(a) FROM t")]
    [InlineData("ef_mod", "SELECT ef_mod(-7, 3)")]
    [InlineData("like", "DELETE FROM t WHERE a LIKE 'x'")]
    [InlineData("regexp", "SELECT a FROM t WHERE a REGEXP 'x'")]
    [InlineData("current_timestamp", "UPDATE t SET a = CURRENT_TIMESTAMP")]
    public void Statement_that_calls_a_function_of_the_application_fails(string name, string sql)
    {
        _connection.CreateFunction(name, (object?[] _) => 1);

        AssertRefused(sql, $"its own function {name}()");

        _connection.ExecuteScalar("SELECT a || upper FROM t WHERE upper = 'upper('").Should().Be("xupper(");
        _connection.CreateFunction<int>(name, (Func<object?[], int>?)null);
        _connection.Execute(name == "own" ? "SELECT 1" : sql);
    }

    [Fact]
    public void Aggregates_and_collations_count_too()
    {
        _connection.CreateAggregate("total", 0, (int sum, int _) => sum);
        _connection.CreateCollation("NOCASE", string.CompareOrdinal);

        AssertRefused("SELECT total(a) FROM t", "function total()");
        AssertRefused("SELECT a FROM t ORDER BY a COLLATE 'nocase'", "collation nocase");
        _connection
            .Invoking(c => c.CreateCollation("binary", string.CompareOrdinal))
            .Should()
            .Throw<SqliteException>()
            .WithMessage("*binary*");
    }

    [Theory]
    [InlineData("VIEW", "AS SELECT lower(a) FROM t")]
    [InlineData("INDEX", "ON t (lower(a))")]
    [InlineData("TRIGGER", "AFTER INSERT ON t BEGIN UPDATE t SET a = lower(a); END")]
    [InlineData("TABLE", "(a COLLATE RTRIM)")]
    public void Replaced_function_or_collation_is_found_in_the_schema_of_another_client(string type, string definition)
    {
        _connection.CreateFunction("lower", (string text) => text);
        _connection.CreateCollation("rtrim", string.CompareOrdinal);
        _connection.Execute("INSERT INTO t (a) VALUES ('Y')");
        using var other = _file.Open();

        other.Execute($"CREATE {type} hidden {definition}");

        AssertRefused("INSERT INTO t (a) VALUES ('Z')", "\"hidden\" in the database's schema");
        _connection.Execute($"DROP {type} hidden; INSERT INTO t (a) VALUES ('Z')");
    }

    [Fact]
    public void Hooks_refuse_the_statements_that_would_call_them()
    {
        var db = _connection.Handle;
        sqlite3_update_hook(db, (object _, int _, string _, string _, long _) => { }, null);
        AssertRefused("DELETE FROM t", "sqlite3_update_hook");
        sqlite3_update_hook(db, (SQLitePCL.delegate_update?)null, null);

        sqlite3_commit_hook(db, _ => 1, null);
        AssertRefused("DELETE FROM t", "sqlite3_commit_hook");
        _connection.ExecuteScalar("SELECT count(*) FROM t").Should().Be(1L);

        _connection.Execute("BEGIN;");
        sqlite3_set_authorizer(db, (object _, int _, string _, string _, string _, string _) => SQLITE_DENY, null);
        AssertRefused("SELECT a FROM t", "sqlite3_set_authorizer");
        _connection.Execute("ROLLBACK;");
    }

    [Fact]
    public void Commit_hook_that_is_set_within_a_transaction_refuses_its_commit()
    {
        _connection.Execute("BEGIN; DELETE FROM t");
        sqlite3_commit_hook(_connection.Handle, _ => 1, null);

        AssertRefused("COMMIT", "sqlite3_commit_hook");

        _connection.ExecuteScalar("ROLLBACK; SELECT count(*) FROM t").Should().Be(1L);
    }

    [Fact]
    public void Functions_of_EF_Core_work_unless_the_application_replaces_regexp()
    {
        const string Sql = "SELECT ef_add('0.1', '0.2') FROM t WHERE a REGEXP '^x' ORDER BY '1.0' COLLATE EF_DECIMAL";
        using var context = new DbContext(new DbContextOptionsBuilder().UseSqlite(_connection).Options);
        context.Database.GetDbConnection().ExecuteScalar(Sql).Should().Be("0.3");

        _connection.CreateFunction("regexp", (string pattern, string text) => Regex.IsMatch(text, pattern, RegexOptions.IgnoreCase));

        AssertRefused(Sql, "function regexp()");
    }

    [Theory]
    [InlineData("function ef_add()", "SELECT ef_add('1', '2')")]
    [InlineData("function ef_sum()", "SELECT ef_sum(a) FROM t")]
    [InlineData("collation ef_decimal", "SELECT a FROM t ORDER BY a COLLATE EF_DECIMAL")]
    public void Replaced_function_of_EF_Core_is_refused(string replaced, string sql)
    {
        using var context = new DbContext(new DbContextOptionsBuilder().UseSqlite(_connection).Options);
        context.Database.GetDbConnection().Execute("UPDATE t SET a = '1'");
        _connection.ExecuteScalar(sql);

        Action replace = replaced switch
        {
            "function ef_add()" => () => _connection.CreateFunction("ef_add", (decimal? left, decimal? right) => left + right + 1),
            "function ef_sum()" => () => _connection.CreateAggregate("ef_sum", 1m, (decimal sum, decimal value) => sum + value),
            _ => () => _connection.CreateCollation("EF_DECIMAL", string.CompareOrdinal),
        };
        replace();

        AssertRefused(sql, replaced);
    }

    [Fact]
    public void Function_for_the_total_of_changes_is_refused()
    {
        const string Script = "CREATE TABLE u (a); CREATE TRIGGER copy AFTER INSERT ON u BEGIN INSERT INTO t (a) VALUES (1); END";
        using var plain = ReplicatedFile.Open(_file.PlainPath);
        plain.ExecuteScalar($"CREATE TABLE t (a); {Script}; INSERT INTO u VALUES (1); SELECT total_changes()").Should().Be(2L);
        _connection.Execute($"{Script}; INSERT INTO u VALUES (1)");

        _connection.Invoking(c => c.ExecuteScalar("SELECT total_changes()")).Should().Throw<SqliteException>().WithMessage("*changes()*");
    }

    [Fact]
    public void Counts_of_changed_rows_are_those_of_a_file()
    {
        using var plain = ReplicatedFile.Open(_file.PlainPath);
        const string Script =
            "CREATE TABLE n (a); INSERT INTO n VALUES (1), (2); CREATE INDEX i ON n (a); BEGIN; UPDATE n SET a = 3 WHERE a = 1; "
            + "DELETE FROM n WHERE 0; DELETE FROM n WHERE a = 2 RETURNING a; ROLLBACK; SELECT * FROM n; DROP TABLE n; "
            + "PRAGMA foreign_keys = ON; CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE); "
            + "CREATE TRIGGER twice AFTER INSERT ON p BEGIN INSERT INTO c VALUES (new.id), (new.id);END; INSERT INTO p VALUES (1), (2); "
            + "BEGIN; INSERT INTO p VALUES (3); DELETE FROM p WHERE id = 1; COMMIT; DROP TABLE p";

        Counts(_connection).Should().Equal(Counts(plain));

        static List<(int Rows, int Total)> Counts(SqliteConnection connection)
        {
            var before = sqlite3_total_changes(connection.Handle);
            return
            [
                .. Script.Split("; ").Select(sql => (connection.Execute($"{sql};"), sqlite3_total_changes(connection.Handle) - before)),
            ];
        }
    }

    [Theory]
    [InlineData("UPDATE", true)]
    [InlineData("UPDATE OF upper, \"A\"", true)]
    [InlineData("UPDATE OF upper", false)]
    [InlineData("INSERT", false)]
    public void Blob_is_not_written_if_that_would_fire_a_trigger(string fired, bool isRefused)
    {
        using var plain = ReplicatedFile.Open(_file.PlainPath);
        plain.Execute("CREATE TABLE t (a, upper); INSERT INTO t VALUES ('x', 'upper(')");
        var write = (SqliteConnection connection) =>
        {
            connection.Execute($"CREATE TRIGGER touch AFTER {fired} ON T BEGIN UPDATE t SET upper = 'fired'; END");
            using var blob = new SqliteBlob(connection, "t", "a", rowid: 1);
            blob.Write("y"u8);
        };
        write(plain);
        plain.ExecuteScalar("SELECT a || upper FROM t").Should().Be("yupper(");

        var error = Record.Exception(() => write(_connection));

        _connection.ExecuteScalar("SELECT a || upper FROM t").Should().Be(isRefused ? "xupper(" : "yupper(");
        (error?.Message.Contains("would fire the trigger \"touch\"") ?? false).Should().Be(isRefused);
    }

    [Fact]
    public void Every_function_of_EF_Core_that_nodes_have_is_accepted()
    {
        using var context = new DbContext(new DbContextOptionsBuilder().UseSqlite(_connection).Options);
        var connection = context.Database.GetDbConnection();

        var functions = connection.Query<(string, int)>("SELECT name, narg FROM pragma_function_list WHERE name GLOB 'ef_*'").ToList();

        functions.Should().HaveCountGreaterThanOrEqualTo(10);
        foreach (var (name, arity) in functions)
        {
            connection.ExecuteScalar($"SELECT {name}({string.Join(", ", Enumerable.Repeat("'1'", arity))})").Should().NotBeNull();
        }
    }

    [Fact]
    public void What_only_a_file_can_do_fails()
    {
        using var plain = ReplicatedFile.Open(_file.PlainPath);

        plain.Invoking(c => c.BackupDatabase(_connection)).Should().Throw<NotSupportedException>().WithMessage("*distdb restore*");
        _connection.Invoking(c => c.LoadExtension("none")).Should().Throw<SqliteException>().WithMessage("*--extensions*");
    }

    private void AssertRefused(string sql, string reason) =>
        _connection
            .Invoking(c => c.Execute(sql))
            .Should()
            .Throw<SqliteException>()
            .WithMessage($"*{reason}*cannot run an application's code*");
}
