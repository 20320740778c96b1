using System.Data;
using DistDb.Bench.Applications;
using DistDb.Data;
using Npgsql;
using NpgsqlTypes;
using Session = DistDb.Bench.Applications.Session;

namespace DistDb.Bench.Provider;

/// <summary>Copies 100,000 rows from a <see cref="DataTable"/> into a table without an index, in each system's fastest way.</summary>
internal sealed class BulkLoad : Application
{
    private const string Table = "bulk_items";

    private readonly Lazy<DataTable> _rows = new(() => CreateRows(Item.All));

    public override string Name => "bulk";

    public override int OperationsPerRun => Item.ManyCount;

    public override string DoneCount => $"SELECT count(*) / {Item.ManyCount} FROM {Table}";

    public override IReadOnlyList<string[]> Invariants =>
        [
            [$"SELECT count(*) FROM {Table}", $"SELECT count(*) FROM {Table} WHERE {Item.IsCorrect}"],
            [$"SELECT sum(id) FROM {Table}", $"({DoneCount}) * {Item.ManyCount * (Item.ManyCount + 1L) / 2}"],
        ];

    public override Task PrepareAsync(Session session) => session.ExecuteAsync($"CREATE TABLE {Table} (id INTEGER, {Item.ValueColumns})");

    public override Task RunAsync(Session session, Random random) => LoadAsync(session, Table, _rows.Value);

    /// <summary>Copies the result of <see cref="CreateRows"/> into a table.</summary>
    public static async Task LoadAsync(Session session, string table, DataTable rows)
    {
        var connection = await session.OpenAsync();
        await (
            connection is NpgsqlConnection postgres
                ? LoadPostgresAsync(postgres, table, rows)
                : LoadDistDbAsync((DistDbConnection)connection, table, rows)
        );
    }

    /// <summary>Replaces the table. Otherwise it would grow by gigabytes, and PostgreSQL would vacuum it during other loads.</summary>
    public override async Task CleanUpAsync(Session session)
    {
        await session.ExecuteAsync($"DROP TABLE {Table}");
        await PrepareAsync(session);
    }

    private static async Task LoadDistDbAsync(DistDbConnection connection, string table, DataTable rows)
    {
        using var copy = new DistDbBulkCopy(connection) { DestinationTableName = table };
        await copy.WriteToServerAsync(rows);
    }

    private static async Task LoadPostgresAsync(NpgsqlConnection connection, string table, DataTable rows)
    {
        await using var copy = await connection.BeginBinaryImportAsync($"COPY {table} FROM STDIN (FORMAT BINARY)");
        foreach (DataRow row in rows.Rows)
        {
            await copy.StartRowAsync();
            await copy.WriteAsync((int)row[0], NpgsqlDbType.Integer);
            await copy.WriteAsync((long)row[1], NpgsqlDbType.Bigint);
            await copy.WriteAsync((double)row[2], NpgsqlDbType.Double);
            await copy.WriteAsync((string)row[3], NpgsqlDbType.Text);
            await copy.WriteAsync((string)row[4], NpgsqlDbType.Text);
        }

        await copy.CompleteAsync();
    }

    public static DataTable CreateRows(IEnumerable<Item> items)
    {
        var rows = new DataTable();
        rows.Columns.Add("id", typeof(int));
        rows.Columns.Add("quantity", typeof(long));
        rows.Columns.Add("price", typeof(double));
        rows.Columns.Add("name", typeof(string));
        rows.Columns.Add("note", typeof(string));
        foreach (var item in items)
        {
            rows.Rows.Add(item.Id, item.Quantity, item.Price, item.Name, item.Note);
        }

        return rows;
    }
}
