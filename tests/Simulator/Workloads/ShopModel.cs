using DistDb.Data.Core;
using DistDb.Node.Engine.Changes;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// The content of the database of <see cref="ShopWorkload"/>. Each write has a unique number, which decides what it does to the items, and
/// adds that number to a journal. So any state says which writes it has and in which order, also after a restore or an unknown outcome, and
/// its items must be the result of exactly those.
/// </summary>
internal sealed class ShopModel
{
    /// <summary>Selects the rows for <see cref="Of"/>.</summary>
    public const string Query =
        "SELECT 'journal', rowid, v FROM journal UNION ALL SELECT 'misread', rowid, v FROM misread "
        + "UNION ALL SELECT 'items', id, v FROM items ORDER BY 1, 2";

    private const int ItemCount = 5;
    private const int Modulus = 1_000_003;

    private readonly SortedDictionary<(string Table, long Key), long> _rows = [];

    /// <summary>Creates the tables. Migrations rename the last column of the items, which is always NULL.</summary>
    public static IReadOnlyList<string> Schema { get; } =
    ["CREATE TABLE journal(v)", "CREATE TABLE misread(v)", "CREATE TABLE items(id INTEGER PRIMARY KEY, v, spare)"];

    /// <summary>The numbers of its writes, in order.</summary>
    public List<long> Journal => [.. ValuesOf("journal")];

    /// <summary>The numbers of the writes in which the name of the last column has meant a text.</summary>
    public List<long> Misread => [.. ValuesOf("misread")];

    /// <summary>Reads the result of <see cref="Query"/>.</summary>
    public static ShopModel Of(IEnumerable<SqlValue[]> rows)
    {
        var model = new ShopModel();
        foreach (var row in rows)
        {
            model._rows.Add((row[0].Text, row[1].Integer), row[2].Integer);
        }

        return model;
    }

    /// <summary>
    /// The statements of a write. The first changes an item. The second changes a row only if SQLite takes the name of the last column for
    /// a text, as it does with an unknown name in double quotes.
    /// </summary>
    /// <param name="number">Its number.</param>
    /// <param name="column">The name of the last column, as far as the client knows.</param>
    /// <param name="returnsValue">Whether the first statement returns the item's value.</param>
    public static string[] StatementsOf(long number, string column, bool returnsValue) =>
        [
            (
                Deletes(number)
                    ? $"DELETE FROM items WHERE id = {number % ItemCount}"
                    : $"INSERT INTO items(id, v) VALUES ({number % ItemCount}, {number}) "
                        + $"ON CONFLICT DO UPDATE SET v = (v * 31 + {number}) % {Modulus}"
            ) + (returnsValue ? " RETURNING v" : ""),
            $"INSERT INTO misread SELECT {number} FROM (SELECT 1) LEFT JOIN items WHERE \"{column}\" IS NOT NULL LIMIT 1",
            $"INSERT INTO journal VALUES ({number})",
        ];

    /// <summary>Executes the journal, and compares the result with the items.</summary>
    /// <param name="told">What writes have returned to their clients, by number; null for no row.</param>
    /// <returns>What is wrong, or null.</returns>
    public string? FindFault(IReadOnlyDictionary<long, long?> told)
    {
        SortedDictionary<long, long> items = [];
        HashSet<long> seen = [];
        foreach (var number in Journal)
        {
            var id = number % ItemCount;
            long? value = Deletes(number)
                ? items.Remove(id, out var deleted)
                    ? deleted
                    : null
                : items[id] = items.TryGetValue(id, out var old) ? ((old * 31) + number) % Modulus : number;
            if (!seen.Add(number))
            {
                return $"the write {number} twice";
            }

            if (told.TryGetValue(number, out var returned) && returned != value)
            {
                return $"the write {number} with the result '{value}', but its client was told '{returned}'";
            }
        }

        var expected = items.Select(item => KeyValuePair.Create(("items", item.Key), item.Value));
        return _rows.Where(row => row.Key.Table == "items").SequenceEqual(expected)
            ? null
            : $"items that its journal does not explain: {this}";
    }

    /// <summary>Applies a change of the feed. Other tables are ignored, because a rebuild of the items keeps their values.</summary>
    public void Apply(Change change)
    {
        if (change.Table is not ("journal" or "misread" or "items"))
        {
            return;
        }

        var key = (change.Table, change.Key.Single().Value.Integer);
        if (change.Values is null)
        {
            _rows.Remove(key);
        }
        else
        {
            _rows[key] = change.Values.Single(value => value.Name == "v").Value.Integer;
        }
    }

    public override string ToString() => string.Join(", ", _rows.Select(row => $"{row.Key.Table} {row.Key.Key}: {row.Value}"));

    private static bool Deletes(long number) => number % 7 == 0;

    private IEnumerable<long> ValuesOf(string table) => _rows.Where(row => row.Key.Table == table).Select(row => row.Value);
}
