using System.Globalization;
using System.Text.Json;
using DistDb.Bench.Applications;

namespace DistDb.Bench.Breadth;

/// <summary>A job of small statements, one after the other. DistDb gets them over HTTP, and the other systems through ADO.NET.</summary>
/// <param name="IsLibSql">Whether the protocol is that of libSQL instead of the JSON API.</param>
/// <param name="RunAsync">Sends the statements, and checks their results.</param>
internal sealed record RequestJob(string Name, string Description, bool IsLibSql, Func<Trial, RequestJob.SendAsync, Task> RunAsync)
    : BreadthJob(Name, Description)
{
    private const int ReadDivisor = 30;
    private const int InsertDivisor = 300;

    private static readonly HttpClient _http = new();

    /// <summary>Executes a statement whose parameters are <c>@p0</c> and so on, and returns the integer that begins its result.</summary>
    public delegate Task<long?> SendAsync(string sql, params object[] values);

    public static IEnumerable<RequestJob> All =>
        [
            .. Both("json", "JSON", isLibSql: false),
            .. Both("libsql", "libSQL", isLibSql: true),
            new("grid", "the console's grid counts, sorts and filters", IsLibSql: false, BrowseAsync),
        ];

    public override bool RunsOn(Site site) => true;

    public override Task<Func<Task>> BeginAsync(Trial trial)
    {
        var database = Start == Start.Missing ? trial.Data.Database : trial.Work;
        return Task.FromResult(
            trial.Site is DistDbSite { Url: var url }
                ? () => RunAsync(trial, (sql, values) => IsLibSql ? SendLibSqlAsync(url, sql, values) : SendJsonAsync(url, sql, values))
                : (Func<Task>)RunWithProviderAsync
        );

        async Task RunWithProviderAsync()
        {
            await using var session = new Session(trial.Site.TargetOf(database));
            await RunAsync(trial, async (sql, values) =>
            {
                await using var command = await session.CommandAsync(sql, values);
                return await command.ExecuteScalarAsync() is { } number ? Convert.ToInt64(number, CultureInfo.InvariantCulture) : null;
            });
        }

        async Task<long?> SendJsonAsync(string url, string sql, object[] values)
        {
            var named = values.Index().ToDictionary(value => $"p{value.Index}", value => value.Item);
            var answer = await PostAsync(
                $"{url}/query",
                new
                {
                    database,
                    query = sql,
                    @params = named,
                }
            );
            return answer.TryGetProperty("rows", out var rows) && rows.GetArrayLength() > 0 ? rows[0][0].GetInt64() : null;
        }

        async Task<long?> SendLibSqlAsync(string url, string sql, object[] values)
        {
            object[] requests = [new { type = "execute", stmt = new { sql, args = values.Select(ToLibSql) } }, new { type = "close" }];
            var answer = await PostAsync($"{url}/db/{database}/v2/pipeline", new { requests });
            var rows = answer.GetProperty("results")[0].GetProperty("response").GetProperty("result").GetProperty("rows");
            return rows.GetArrayLength() > 0
                ? long.Parse(rows[0][0].GetProperty("value").GetString()!, CultureInfo.InvariantCulture)
                : null;
        }
    }

    private static RequestJob[] Both(string name, string protocol, bool isLibSql) =>
        [
            new($"{name}-key", $"reads by key through {protocol}", isLibSql, ReadAsync) { Divisor = ReadDivisor },
            new($"{name}-insert", $"single inserts through {protocol}", isLibSql, InsertAsync)
            {
                Start = Start.Table,
                Divisor = InsertDivisor,
                CheckAsync = trial => trial.ExpectRowsAsync(trial.RowCount / InsertDivisor),
            },
        ];

    private static async Task ReadAsync(Trial trial, SendAsync sendAsync)
    {
        foreach (var item in trial.Scattered(trial.RowCount / ReadDivisor))
        {
            Trial.Expect(
                "a quantity",
                await sendAsync("SELECT quantity, price, name, note FROM items WHERE id = @p0", item.Id),
                item.Quantity
            );
        }
    }

    private static async Task InsertAsync(Trial trial, SendAsync sendAsync)
    {
        foreach (var item in trial.Data.Items.Take(trial.RowCount / InsertDivisor))
        {
            await sendAsync(Dataset.Insert, Dataset.ValuesOf(item));
        }
    }

    private static async Task BrowseAsync(Trial trial, SendAsync sendAsync)
    {
        var items = trial.Data.Items;
        Trial.Expect("the count", await sendAsync("SELECT count(*) FROM items"), items.Count);
        Trial.Expect("the first row", await sendAsync("SELECT * FROM items ORDER BY id LIMIT 100"), 1);
        var cheapest = await sendAsync("SELECT * FROM items ORDER BY price, id LIMIT 100");
        Trial.Expect("the cheapest row", cheapest, items.MinBy(item => item.Price)!.Id);
        var found = await sendAsync("SELECT count(*) FROM items WHERE note LIKE @p0", "%paid%");
        Trial.Expect("the filtered count", found, items.Count(item => item.Note.Contains("paid", StringComparison.Ordinal)));
    }

    private static object ToLibSql(object value) =>
        value switch
        {
            string => new { type = "text", value },
            double => new { type = "float", value },
            _ => (object)new { type = "integer", value = Convert.ToString(value, CultureInfo.InvariantCulture) },
        };

    private static async Task<JsonElement> PostAsync(string url, object body)
    {
        using var content = new ByteArrayContent(JsonSerializer.SerializeToUtf8Bytes(body));
        using var response = await _http.PostAsync(new Uri(url), content);
        return await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonElement>();
    }
}
