using DistDb.Bench.Provider;
using DistDb.Tools;

namespace DistDb.Bench.Breadth;

/// <summary>One run of a job on one system.</summary>
/// <param name="Site">The system.</param>
/// <param name="Data">The dataset.</param>
/// <param name="Work">The name of a database that the run may create and change. It is deleted afterwards.</param>
internal sealed record Trial(Site Site, Dataset Data, string Work)
{
    public int RowCount => Data.RowCount;

    /// <summary>Returns rows in an order that no cache can foresee.</summary>
    public IEnumerable<Item> Scattered(int count) => Enumerable.Range(0, count).Select(i => Data.Items[(int)(i * 7919L % RowCount)]);

    public Task<string> RunAsync(string command) => Site.RunAsync(command, Data, Work);

    /// <summary>Checks the result of a query in <see cref="Work"/>.</summary>
    public async Task ExpectAsync(string query, long expected) => Expect(query, await Site.NumberAsync(Work, query), expected);

    /// <summary>Checks that <see cref="Work"/> contains exactly the first rows of the dataset.</summary>
    public Task ExpectRowsAsync(int count) => ExpectAsync(Dataset.Checksum, Data.ChecksumOf(count));

    /// <summary>Checks that the output of a command names each of the first rows once.</summary>
    public async Task ExpectNamesAsync(string command, int count)
    {
        var ids = Dataset.IdsIn(await RunAsync(command)).Order().ToList();
        Expect("the number of rows in the output", ids.Count, count);
        Expect("the number of misplaced rows in the output", ids.Index().Count(id => id.Item != id.Index + 1), 0);
    }

    /// <exception cref="ToolException">The values differ.</exception>
    public static void Expect<T>(string what, T found, T expected)
    {
        if (!EqualityComparer<T>.Default.Equals(found, expected))
        {
            throw new ToolException($"The last job has a wrong result: {what} is {found} instead of {expected}.", ExitCode.Failure);
        }
    }
}
