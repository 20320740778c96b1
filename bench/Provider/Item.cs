using System.ComponentModel.DataAnnotations.Schema;
using System.Data.Common;
using DistDb.Bench.Applications;
using DistDb.Tools;

namespace DistDb.Bench.Provider;

/// <summary>A row of five columns. All values follow from the id, so that every answer can be checked.</summary>
internal sealed record Item(
    [property: Column("id")] int Id,
    [property: Column("quantity")] long Quantity,
    [property: Column("price")] double Price,
    [property: Column("name")] string Name,
    [property: Column("note")] string Note
)
{
    /// <summary>The columns, in the order of <see cref="Read"/>.</summary>
    public const string Columns = "id, quantity, price, name, note";

    /// <summary>The definitions of the columns after the id.</summary>
    public const string ValueColumns = "quantity BIGINT, price DOUBLE PRECISION, name TEXT, note TEXT";

    /// <summary>The number of rows in a large result or a bulk load.</summary>
    public const int ManyCount = 100_000;

    /// <summary>The number of rows for reads by key. As in the other comparisons, they fit into every cache.</summary>
    public const int FewCount = 1000;

    private const string NotePrefix = "an ordinary remark about order ";

    private static readonly Item[] _all =
    [
        .. Enumerable.Range(1, ManyCount).Select(id => new Item(id, id * 7L, id * 0.25, $"item {id}", $"{NotePrefix}{id}")),
    ];

    /// <summary>The rows with the ids from 1 to <see cref="ManyCount"/>.</summary>
    public static IReadOnlyList<Item> All => _all;

    /// <summary>A SQL condition that is true for correct rows.</summary>
    public static string IsCorrect => $"quantity = id * 7 AND price = id * 0.25 AND name = 'item ' || id AND note = '{NotePrefix}' || id";

    /// <summary>Creates a table with the rows from 1 to <paramref name="count"/>.</summary>
    public static async Task CreateTableAsync(Session session, string table, int count)
    {
        await session.ExecuteAsync($"CREATE TABLE {table} (id INTEGER PRIMARY KEY, {ValueColumns})");
        await session.FillAsync(table, count, $"i + 1, (i + 1) * 7, (i + 1) * 0.25, 'item ' || (i + 1), '{NotePrefix}' || (i + 1)");
    }

    /// <summary>Reads all values of the current row.</summary>
    public static Item Read(DbDataReader reader) =>
        new(reader.GetInt32(0), reader.GetInt64(1), reader.GetDouble(2), reader.GetString(3), reader.GetString(4));

    /// <summary>Checks that a system returned the row with an id.</summary>
    /// <exception cref="ToolException">The row is missing or wrong.</exception>
    public static void Check(Item? item, int id, Target target)
    {
        if (item != _all[id - 1])
        {
            throw target.WrongAnswer($"row {id} is {item?.ToString() ?? "missing"}");
        }
    }
}
