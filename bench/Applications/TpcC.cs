namespace DistDb.Bench.Applications;

/// <summary>
/// A small TPC-C: half New-Order and half Payment, with fewer rows and columns, uniform keys, and no think time. Districts, customers and
/// stock are numbered across all warehouses.
/// </summary>
internal sealed class TpcC : Application
{
    private const int Warehouses = 4;
    private const int DistrictsPerWarehouse = 10;
    private const int Districts = Warehouses * DistrictsPerWarehouse;
    private const int CustomersPerDistrict = 300;
    private const int Items = 10_000;

    private static readonly string[] _schema =
    [
        "CREATE TABLE warehouses (id INTEGER PRIMARY KEY, tax INTEGER, paid BIGINT)",
        "CREATE TABLE districts (id INTEGER PRIMARY KEY, tax INTEGER, paid BIGINT, order_count INTEGER)",
        "CREATE TABLE customers (id INTEGER PRIMARY KEY, discount INTEGER, balance BIGINT)",
        "CREATE TABLE items (id INTEGER PRIMARY KEY, price INTEGER)",
        "CREATE TABLE stock (id INTEGER PRIMARY KEY, quantity INTEGER, sold BIGINT)",
        "CREATE TABLE orders (district INTEGER, id INTEGER, customer INTEGER, line_count INTEGER, PRIMARY KEY (district, id))",
        "CREATE TABLE order_lines (district INTEGER, order_id INTEGER, item INTEGER, quantity INTEGER, amount BIGINT, "
            + "PRIMARY KEY (district, order_id, item))",
        "CREATE TABLE payments (customer INTEGER, amount INTEGER)",
    ];

    public override string Name => "tpcc";

    public override IReadOnlyList<string[]> Invariants =>
        [
            [
                "SELECT coalesce(sum(amount), 0) FROM payments",
                "SELECT sum(paid) FROM warehouses",
                "SELECT sum(paid) FROM districts",
                "SELECT -sum(balance) FROM customers",
            ],
            ["0", "SELECT count(*) FROM districts d WHERE order_count <> (SELECT coalesce(max(id), 0) FROM orders WHERE district = d.id)"],
            ["SELECT count(*) FROM orders", "SELECT sum(order_count) FROM districts"],
            ["SELECT count(*) FROM order_lines", "SELECT coalesce(sum(line_count), 0) FROM orders"],
            ["SELECT sum(sold) FROM stock", "SELECT coalesce(sum(quantity), 0) FROM order_lines"],
        ];

    public override string DoneCount => "(SELECT count(*) FROM orders) + (SELECT count(*) FROM payments)";

    public override async Task PrepareAsync(Session session)
    {
        foreach (var sql in _schema)
        {
            await session.ExecuteAsync(sql);
        }

        await session.FillAsync("warehouses", Warehouses, "i, i % 20, 0");
        await session.FillAsync("districts", Districts, "i, i % 20, 0, 0");
        await session.FillAsync("customers", Districts * CustomersPerDistrict, "i, i % 50, 0");
        await session.FillAsync("items", Items, "i, 100 + i");
        await session.FillAsync("stock", Warehouses * Items, "i, 10 + i % 91, 0");
    }

    public override Task RunAsync(Session session, Random random)
    {
        var customer = random.Next(Districts * CustomersPerDistrict);
        var district = customer / CustomersPerDistrict;
        var warehouse = district / DistrictsPerWarehouse;
        if (random.Next(2) == 0)
        {
            var amount = random.Next(100, 500_001);
            return session.TransactAsync(() => PayAsync(session, warehouse, district, customer, amount));
        }

        // Sorted, so that row locks cannot deadlock.
        var items = Enumerable.Range(0, random.Next(5, 16)).Select(_ => random.Next(Items)).Distinct().Order();
        (int, int)[] lines = [.. items.Select(item => (item, random.Next(1, 11)))];
        return session.TransactAsync(() => OrderAsync(session, warehouse, district, customer, lines));
    }

    private static async Task PayAsync(Session session, int warehouse, int district, int customer, int amount)
    {
        await session.ExecuteAsync("UPDATE warehouses SET paid = paid + @p0 WHERE id = @p1", amount, warehouse);
        await session.ExecuteAsync("UPDATE districts SET paid = paid + @p0 WHERE id = @p1", amount, district);
        await session.NumberAsync("UPDATE customers SET balance = balance - @p0 WHERE id = @p1 RETURNING balance", amount, customer);
        await session.ExecuteAsync("INSERT INTO payments VALUES (@p0, @p1)", customer, amount);
    }

    private static async Task OrderAsync(Session session, int warehouse, int district, int customer, (int Item, int Quantity)[] lines)
    {
        var percent = await session.NumberAsync(
            "SELECT 100 + w.tax + d.tax - c.discount FROM warehouses w, districts d, customers c "
                + "WHERE w.id = @p0 AND d.id = @p1 AND c.id = @p2",
            warehouse,
            district,
            customer
        );
        var order = await session.NumberAsync(
            "UPDATE districts SET order_count = order_count + 1 WHERE id = @p0 RETURNING order_count",
            district
        );
        await session.ExecuteAsync("INSERT INTO orders VALUES (@p0, @p1, @p2, @p3)", district, order, customer, lines.Length);
        foreach (var (item, quantity) in lines)
        {
            var amount = quantity * percent * await session.NumberAsync("SELECT price FROM items WHERE id = @p0", item) / 100;
            await session.NumberAsync(
                "UPDATE stock SET quantity = quantity - @p0 + CASE WHEN quantity < @p0 + 10 THEN 91 ELSE 0 END, sold = sold + @p0 "
                    + "WHERE id = @p1 RETURNING quantity",
                quantity,
                (warehouse * Items) + item
            );
            await session.ExecuteAsync("INSERT INTO order_lines VALUES (@p0, @p1, @p2, @p3, @p4)", district, order, item, quantity, amount);
        }
    }
}
