using System.Globalization;

namespace DistDb.Bench.Growth;

/// <summary>The growing table and the statements of its loads. IDs start at 1 and have no gaps.</summary>
internal static class GrowthTable
{
    public const string Create = "CREATE TABLE grown (id INTEGER PRIMARY KEY, client INTEGER, value TEXT)";

    /// <summary>Inserts the given number of rows with the same value.</summary>
    public const string Fill =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1) INSERT INTO grown (client, "
        + "value) SELECT 0, ?2 FROM n";

    public const string Insert = "INSERT INTO grown (client, value) VALUES (0, ?1)";

    public const string Update = "UPDATE grown SET value = ?1 WHERE id = ?2";

    public const string Read = "SELECT value FROM grown WHERE id = ?1";

    /// <summary>Returns a statement that fills the empty table to the given size; 2 GB are 15 million rows.</summary>
    public static string FillMegabytes(int megabytes) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {megabytes * 7500L}) "
                + $"INSERT INTO grown SELECT i, i * 7919 % 1000003, printf('%0120d', i) FROM n"
        );
}
