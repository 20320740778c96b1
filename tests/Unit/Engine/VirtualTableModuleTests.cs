using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Unit.Engine;

/// <summary>Clients can use the listed virtual tables and no others.</summary>
public sealed class VirtualTableModuleTests : IDisposable
{
    private static readonly string[] _listed =
    [
        "fts3",
        "fts4",
        "fts4aux",
        "fts3tokenize",
        "fts5",
        "fts5vocab",
        "rtree",
        "rtree_i32",
        "geopoly",
        "json_each",
        "json_tree",
    ];

    private static readonly string[] _revealing = ["sqlite_stmt", "sqlite_dbpage", "sqlite_memstat", "dbstat", "bytecode", "tables_used"];

    private readonly TestDatabase _database = new();

    public void Dispose() => _database.Dispose();

    [Fact]
    public void Unlisted_SQLite_modules_cannot_be_read()
    {
        var others = ModulesOfSqlite().Except(_listed).Union(_revealing).ToList();
        others.Should().Contain("dbstat");
        foreach (var module in others)
        {
            string[] queries = [$"SELECT * FROM {module}", $"SELECT count(*) FROM main.{module}", $"SELECT * FROM {module}('SELECT 1')"];
            foreach (var sql in queries)
            {
                _database.Query(sql).Should().BeOfType<ReadOutcome.Failed>(sql).Subject.Failure.Code.Should().Be(FailureCode.SqlError, sql);
                _database.Fail($"CREATE TABLE copy AS {sql}").Code.Should().Be(FailureCode.SqlError, sql);
            }
        }
    }

    /// <summary>If this fails for a new module, decide whether clients may use it: see <see cref="VirtualTableModules"/>.</summary>
    [Fact]
    public void All_SQLite_modules_are_classified() => ModulesOfSqlite().Should().BeSubsetOf([.. _listed, .. _revealing]);

    [Fact]
    public void Table_valued_functions_can_be_read()
    {
        _database.Do("CREATE TABLE t(a, b)");
        _database.Value("SELECT group_concat(value) FROM json_each('[1,2]')").Text.Should().Be("1,2");
        _database.Value("SELECT count(*) FROM json_tree('{\"a\":[1]}')").Integer.Should().Be(3);
        _database.Value("SELECT group_concat(name) FROM pragma_table_info('t')").Text.Should().Be("a,b");
        _database.Do("CREATE TABLE copy AS SELECT value FROM json_each('[1,2]')");
    }

    [Fact]
    public void Views_on_unavailable_modules_do_not_affect_the_rest_of_the_database()
    {
        _database.Do("CREATE TABLE t(a)");
        _database.Do([.. _revealing.Select(m => $"CREATE VIEW on_{m} AS SELECT * FROM {m}")]);
        _database.Do("CREATE TRIGGER spy AFTER INSERT ON t WHEN new.a = 1 BEGIN UPDATE t SET a = (SELECT count(*) FROM sqlite_stmt); END");
        _database.Restart();

        foreach (var module in _revealing)
        {
            _database.Query($"SELECT * FROM on_{module}").Should().BeOfType<ReadOutcome.Failed>();
        }

        _database.Fail("INSERT INTO t VALUES (1)").Code.Should().Be(FailureCode.SqlError);
        _database.Value("SELECT count(*) FROM sqlite_master WHERE type = 'view'").Integer.Should().Be(_revealing.Length);
        _database.Rows("PRAGMA table_list").Rows.Should().Contain(r => r[1].Text == "on_dbstat");
        _database.Do("DROP TRIGGER spy", "INSERT INTO t VALUES (1)");
        _database.Do([.. _revealing.Select(m => $"DROP VIEW on_{m}")]);
        _database.Do("ALTER TABLE t RENAME TO u");
    }

    private static List<string> ModulesOfSqlite()
    {
        using var connection = new SqliteConnection("Data Source=:memory:");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT name FROM pragma_module_list WHERE name NOT LIKE 'pragma%'";
        using var rows = command.ExecuteReader();
        List<string> modules = [];
        while (rows.Read())
        {
            modules.Add(rows.GetString(0));
        }

        return modules;
    }
}
