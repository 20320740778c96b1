using DistDb.Node.Database;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

public sealed class IndexAdvisorTests : IDisposable
{
    private readonly TestDatabase _db = new();

    public void Dispose() => _db.Dispose();

    [Theory]
    [InlineData("SELECT total FROM orders WHERE customer = ?", "\"orders\" (\"customer\")")]
    [InlineData("SELECT * FROM orders AS o WHERE o.day > ? AND o.customer = ?", "\"orders\" (\"customer\", \"day\")")]
    [InlineData("SELECT * FROM customers AS c JOIN orders ON customer = c.id WHERE c.id = ?", "\"orders\" (\"customer\")")]
    [InlineData("UPDATE orders SET total = ? WHERE day = ?", "\"orders\" (\"day\")")]
    [InlineData("SELECT * FROM recent", "\"orders\" (\"day\")")]
    [InlineData("SELECT * FROM orders", null)]
    [InlineData("SELECT * FROM orders WHERE abs(total) = ?", null)]
    [InlineData("SELECT * FROM customers WHERE name = ?", null)]
    [InlineData("SELECT * FROM missing WHERE a = ?", null)]
    public void An_index_is_suggested_only_if_it_saves_a_scan(string sql, string? expected)
    {
        _db.Do(
            "CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT UNIQUE)",
            "CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INT REFERENCES customers, day TEXT, total REAL)",
            "CREATE VIEW recent AS SELECT id FROM orders WHERE day = date()",
            "CREATE TABLE orders_day (a)"
        );
        var folder = Directory.CreateDirectory(_db.Path + "-advice").FullName;
        var schema = _db.Rows("SELECT rowid, type, name, tbl_name, sql FROM sqlite_master WHERE sql IS NOT NULL").Rows;

        var index = IndexAdvisor.Suggest(
            sql,
            [.. schema.Select(o => new SchemaObject(o[0].Integer, o[1].Text, o[2].Text, o[3].Text, o[4].Text))],
            folder,
            new()
        );

        (index?.Split(" ON ")[1]).Should().Be(expected);
        Directory.GetFileSystemEntries(folder).Should().BeEmpty();
        if (index is not null)
        {
            _db.Do(index);
            _db.Rows($"EXPLAIN QUERY PLAN {sql.Replace('?', '1')}").Rows.Should().NotContain(step => IndexAdvisor.IsScan(step[3].Text));
        }
    }
}
