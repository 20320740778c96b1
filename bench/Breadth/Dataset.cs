using System.Data;
using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Bench.Provider;

namespace DistDb.Bench.Breadth;

/// <summary>The rows of the table <c>items</c> for one size, and the files from which jobs load them.</summary>
internal sealed partial class Dataset
{
    public const string CreateTable = $"CREATE TABLE items (id INTEGER PRIMARY KEY, {Item.ValueColumns})";

    /// <summary>Its parameters are the <see cref="ValuesOf"/> a row.</summary>
    public const string Insert = "INSERT INTO items VALUES (@p0, @p1, @p2, @p3, @p4)";

    /// <summary>A query whose result depends on every value of the table.</summary>
    public const string Checksum =
        "SELECT coalesce(sum(id + quantity + CAST(round(price * 100) AS BIGINT) + length(name) + length(note)), 0) FROM items";

    /// <summary>Some of these need quotes or escapes, or are not ASCII, as in real text.</summary>
    private static readonly string[] _words =
    [
        .. "the order was paid and shipped to a customer in time for delivery with two parts missing from its box today".Split(' '),
        .. "urgent, Zürich isn't \"fragile\"".Split(' '),
    ];

    /// <param name="rowCount">The size.</param>
    /// <param name="seed">Selects the values.</param>
    /// <param name="folder">Receives the files.</param>
    public Dataset(int rowCount, int seed, string folder)
    {
        var random = new Random(seed);
        Items =
        [
            .. Enumerable
                .Range(1, rowCount)
                .Select(id => new Item(
                    id,
                    random.Next(100_000),
                    random.Next(100_000) / 100.0,
                    $"item-{id}",
                    string.Join(' ', random.GetItems(_words, random.Next(3, 10)))
                )),
        ];
        (Table, Folder) = (BulkLoad.CreateRows(Items), folder);
        Write("items.csv", Items.Select(CsvOf).Prepend(Item.Columns.Replace(" ", "", StringComparison.Ordinal)));
        Write("inserts.sql", Items.Take(rowCount / 100).Select(InsertOf));
        Write("transaction.sql", ["BEGIN;", .. Items.Take(rowCount / 10).Select(InsertOf), "COMMIT;"]);
        Write(
            "tables.sql",
            Enumerable
                .Range(0, rowCount / 500)
                .Select(i => $"CREATE TABLE t{i} (id INTEGER PRIMARY KEY, {Item.ValueColumns});\nCREATE INDEX i{i} ON t{i} (name);")
        );
        Directory.CreateDirectory(Path.Combine(folder, "migrations"));
        Write(
            "migrations/0001_total.sql",
            [
                "ALTER TABLE items ADD COLUMN total BIGINT;",
                "UPDATE items SET total = id + quantity;",
                "CREATE INDEX by_total ON items (total);",
            ]
        );
    }

    /// <summary>The rows, whose ids count from 1.</summary>
    public IReadOnlyList<Item> Items { get; }

    /// <summary>The same rows for a bulk copy.</summary>
    public DataTable Table { get; }

    public int RowCount => Items.Count;

    public string Folder { get; }

    /// <summary>The database that contains the rows in each system. No job changes it.</summary>
    public string Database => $"data{RowCount}";

    public static object[] ValuesOf(Item item) => [item.Id, item.Quantity, item.Price, item.Name, item.Note];

    /// <summary>Returns the ids of all rows whose names occur in a text of any format.</summary>
    public static IEnumerable<int> IdsIn(string text) =>
        NamePattern().Matches(text).Select(match => int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture));

    /// <summary>The result of <see cref="Checksum"/> for the first rows.</summary>
    public long ChecksumOf(int count) =>
        Items.Take(count).Sum(item => item.Id + item.Quantity + (long)Math.Round(item.Price * 100) + item.Name.Length + item.Note.Length);

    private static string InsertOf(Item item) =>
        FormattableString.Invariant(
            $"INSERT INTO items VALUES ({item.Id}, {item.Quantity}, {item.Price}, '{item.Name}', {Quote(item.Note, "'")});"
        );

    private static string CsvOf(Item item) =>
        FormattableString.Invariant($"{item.Id},{item.Quantity},{item.Price},{item.Name},{Quote(item.Note, "\"")}");

    private static string Quote(string text, string quote) => quote + text.Replace(quote, quote + quote, StringComparison.Ordinal) + quote;

    [GeneratedRegex(@"item-(\d+)")]
    private static partial Regex NamePattern();

    private void Write(string name, IEnumerable<string> lines) => File.WriteAllLines(Path.Combine(Folder, name), lines);
}
