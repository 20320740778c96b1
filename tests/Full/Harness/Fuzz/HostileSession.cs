using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary>
/// Requests of a tenant that belong together, and try to use up a node's memory, threads or disk. They may all be rejected. Each statement
/// is valid, and works in SQLite.
/// </summary>
/// <param name="tenant">Its database and token.</param>
/// <param name="http">A client for each node, the master first.</param>
/// <param name="random">Determines the session.</param>
/// <param name="report">Receives each response's status, and its code if it is an error.</param>
internal sealed class HostileSession(Tenant tenant, IReadOnlyList<HttpClient> http, Random random, Action<int, string> report)
{
    /// <summary>The nodes' <c>--max-body</c>.</summary>
    public const int BodyBytesMax = 4 << 20;

    private const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

    /// <summary>Of a larger response, only the beginning is kept.</summary>
    private const int KeptBytesMax = 64 << 10;

    private static readonly string[] _modes = ["deferred", "concurrent", "immediate", "read_only"];

    private static readonly Dictionary<string, Func<HostileSession, Task>> _sessions = new()
    {
        ["queries"] = s => s.RepeatAsync(8, () => s.RunAsync(s.Read())),
        ["slow"] = s => s.RepeatAsync(64, () => s.PostAsync("/transactions", s.Begin("read_only", [$"{Numbers} SELECT count(*) FROM n"]))),
        ["writes"] = s => s.RepeatAsync(4, () => s.RunAsync(s.Write())),
        ["bodies"] = s => s.RepeatAsync(6, s.SendBodyAsync),
        ["queued"] = s => s.RepeatAsync(8, s.QueueAsync),
        ["batch"] = s =>
            s.PostAsync(
                s.Pick("/query", "/query?objects"),
                new
                {
                    command = "exec",
                    database = s.Database,
                    transaction = s.Statements().Select(query => new { query }),
                }
            ),
        ["temporary"] = s => s.UseTemporaryTableAsync(),
        ["transactions"] = s => s.RepeatAsync(6, s.TransactAsync),
        ["abandoned"] = s => s.AbandonAsync(),
        ["streams"] = s => s.RepeatAsync(4, s.StreamAsync),
        ["unread"] = s => s.RepeatAsync(12, s.LeaveUnreadAsync),
        ["unsent"] = s => s.RepeatAsync(20, s.LeaveUnsentAsync),
        ["feeds"] = s => s.FollowAsync(),
        ["readers"] = s => s.ReadBesideUpdatesAsync(),
        ["schema"] = s => s.ChangeSchemaAsync(),
        ["columns"] = s => s.DefineColumnsAsync(),
        ["records"] = s => s.RunAsync(s.Pick("UPDATE distdb_migrations SET checksum = random()", "DELETE FROM distdb_migrations")),
        ["listings"] = s =>
            s.RepeatAsync(16, () =>
                s.SendAsync(
                    s.Node(),
                    s.Pick("/databases", "/statements", "/activity", "/outbox", "/history", $"/backup/{s.Database}"),
                    null
                )
            ),
        ["cleanup"] = s => s.RunAsync("DELETE FROM t"),
    };

    public static IEnumerable<string> Names => _sessions.Keys;

    private string Database => tenant.Database;

    /// <summary>Sends the session with one of the <see cref="Names"/>.</summary>
    public Task SendAsync(string name) => _sessions[name](this);

    /// <summary>A number from 1 to the maximum, with each order of magnitude equally likely. One in four is the maximum.</summary>
    private int Size(int max)
    {
        lock (random)
        {
            return random.Next(4) == 0 ? max : (int)Math.Pow(max, random.NextDouble());
        }
    }

    private T Pick<T>(params IReadOnlyList<T> choices)
    {
        lock (random)
        {
            return choices[random.Next(choices.Count)];
        }
    }

    private HttpClient Node() => Pick(http);

    private string Name(int lengthMax) => new('x', Size(lengthMax));

    private string Read() =>
        Pick<Func<string>>(
            () => $"SELECT zeroblob({Size(30_000_000)})",
            () => $"SELECT printf('%.*c', {Size(10_000_000)}, char(1))",
            () => $"{Numbers} SELECT i, zeroblob({Size(100_000)}) FROM n LIMIT {Size(100_000)}",
            () => $"{Numbers} SELECT zeroblob(iif(i < 5, 100000, {Size(15_000_000)})) FROM n LIMIT 8",
            () => $"{Numbers} SELECT i AS {Name(100_000)} FROM n LIMIT {Size(1000)}",
            () => $"{Numbers} SELECT count(*) FROM (SELECT DISTINCT randomblob({Size(50_000)}) FROM (SELECT i FROM n LIMIT 1000000))",
            () => $"{Numbers} SELECT b FROM (SELECT randomblob({Size(50_000)}) AS b FROM n LIMIT 100000) ORDER BY b",
            () => $"{Numbers} SELECT length(group_concat(hex(randomblob(1000)))) FROM (SELECT i FROM n LIMIT {Size(100_000)})",
            () => $"SELECT '{{}}' -> ('$' || hex(zeroblob({Size(4_000_000)})))",
            () => "SELECT * FROM t",
            () => $"SELECT *, {Size(1_000_000)} FROM v"
        )();

    private string Write() =>
        Pick<Func<string>>(
            () => $"INSERT INTO t VALUES (randomblob({Size(24_000_000)}))",
            () => $"{Numbers} INSERT INTO t SELECT zeroblob({Size(100_000)}) FROM n LIMIT {Size(100_000)}",
            () => $"INSERT INTO t VALUES (1) RETURNING zeroblob({Size(15_000_000)}) AS {Name(100_000)}",
            () => $"INSERT INTO t VALUES (length('{Name(1_000_000)}'))",
            () => "UPDATE t SET a = randomblob(length(a))",
            () => "INSERT INTO t SELECT a FROM t ORDER BY random()",
            () => "DELETE FROM t WHERE rowid % 2 RETURNING a",
            () => "DELETE FROM t"
        )();

    /// <summary>Different statements, or one many times, that fit into a body.</summary>
    private List<string> Statements()
    {
        string Any() => Pick<Func<string>>(Read, Read, Write, Write, () => $"SAVEPOINT {Name(1_000_000)}")();
        var length = 0;
        var all = Pick(true, false) ? Enumerable.Repeat(Any(), Size(50)) : Enumerable.Range(0, Size(8)).Select(_ => Any());
        return [.. all.TakeWhile(sql => (length += sql.Length) < BodyBytesMax * 3 / 4)];
    }

    private object Begin(string mode, IEnumerable<string> statements) =>
        new
        {
            database = Database,
            mode,
            statements = statements.Select(query => new { query }),
        };

    private Task RepeatAsync(int countMax, Func<Task> send) => Task.WhenAll(Enumerable.Range(0, Size(countMax)).Select(_ => send()));

    private Task PauseAsync() => Task.Delay(Size(4000));

    private Task<string?> RunAsync(string query, params object[] values) =>
        PostAsync(
            Pick("/query", "/query?objects"),
            new
            {
                command = "run",
                database = Database,
                query,
                @params = values,
            }
        );

    private Task SendBodyAsync() =>
        Pick<Func<Task>>(
            () => RunAsync("SELECT length(?)", Name(BodyBytesMax - 1000)),
            () => RunAsync("INSERT INTO t VALUES (?)", Name(BodyBytesMax - 1000)),
            () => RunAsync("SELECT 1", [.. Enumerable.Repeat<object>(1, Size((BodyBytesMax / 2) - 1000))]),
            () => PostAsync($"/db/{Database}", new { statements = Enumerable.Repeat("", Size(BodyBytesMax / 4)) }),
            () => PostAsync(tenant.PipelinePath, new { requests = Enumerable.Repeat(new { type = "close" }, Size(BodyBytesMax / 20)) }),
            () => PostAsync(tenant.PipelinePath, Tenant.Pipeline(Enumerable.Repeat($"SELECT {Name(10)}", Size(5000))))
        )();

    private Task<string?> QueueAsync()
    {
        var transaction = Pick(true, false) ? Statements() : Enumerable.Repeat("DELETE FROM t WHERE 0", Size(10_000));
        return PostAsync(
            "/query",
            new
            {
                command = "exec",
                database = Database,
                wait = false,
                transaction = transaction.Select(query => new { query }),
            }
        );
    }

    private Task<string?> UseTemporaryTableAsync()
    {
        var query = $"CREATE TEMP TABLE scratch AS {Numbers} SELECT randomblob({Size(100_000)}) FROM n LIMIT {Size(100_000)}";
        return PostAsync("/transactions", Begin(Pick("immediate", "concurrent"), [query, "SELECT count(*) FROM scratch"]));
    }

    /// <summary>Its requests go to any node. It ends in any way.</summary>
    private async Task TransactAsync()
    {
        if (Member(await PostAsync("/transactions", Begin(Pick(_modes), ["SELECT 1"])), "id") is not { } id)
        {
            return;
        }

        for (var left = Size(5); left > 0; left--)
        {
            await PostAsync($"/transactions/{id}", new { statements = Statements().Select(query => new { query }) });
        }

        if (Pick<object?>(new { commit = true }, new { rollback = true }, null) is { } end)
        {
            await PostAsync($"/transactions/{id}", end);
        }
    }

    /// <summary>Many transactions with a large parameter, one after the other, which are rolled back or left open.</summary>
    private async Task AbandonAsync()
    {
        var (node, value, rollsBack) = (Node(), Name(BodyBytesMax - 1000), Pick(true, false));
        var statements = new[] { new { query = Pick("SELECT length(?)", "INSERT INTO t VALUES (length(?))"), @params = new[] { value } } };
        var begin = new
        {
            database = Database,
            mode = Pick("deferred", "concurrent"),
            statements,
        };
        for (var left = Size(30); left > 0; left--)
        {
            if (Member(await SendAsync(node, "/transactions", begin), "id") is { } id && rollsBack)
            {
                await SendAsync(node, $"/transactions/{id}", new { rollback = true });
            }
        }
    }

    /// <summary>A libSQL stream with stored texts, which is never closed.</summary>
    private async Task StreamAsync()
    {
        var stored = Enumerable
            .Range(0, Size(50))
            .Select(sql_id => new
            {
                type = "store_sql",
                sql_id,
                sql = $"SELECT 1 AS {Name(4900)}",
            });
        var baton = Member(await PostAsync(tenant.PipelinePath, new { requests = stored }), "baton");
        var begin = Pick("SELECT 1", "BEGIN", "BEGIN IMMEDIATE", "BEGIN TRANSACTION READONLY", $"SAVEPOINT {Name(1_000_000)}");
        baton = Member(await PostAsync(tenant.PipelinePath, Tenant.Pipeline([begin], baton)), "baton");
        var steps = Statements().Select(sql => new { stmt = new { sql } });
        await Pick<Func<Task>>(
            () => PostAsync(tenant.PipelinePath, Tenant.Pipeline(Statements(), baton)),
            () => PostAsync(tenant.PipelinePath, new { baton, requests = Statements().Select(sql => new { type = "describe", sql }) }),
            () =>
                PostAsync(
                    tenant.PipelinePath,
                    new { baton, requests = new[] { new { type = "sequence", sql = string.Join(';', Statements()) } } }
                ),
            () => PostAsync($"/db/{Database}/v3/cursor", new { baton, batch = new { steps } }),
            () => PostAsync($"/db/{Database}/v1/batch", new { batch = new { steps } }),
            () => PostAsync($"/db/{Database}", new { statements = Statements() })
        )();
    }

    private Task LeaveUnreadAsync()
    {
        var (path, body) = Pick<(string, object)>(
            (
                "/query",
                new
                {
                    command = "query",
                    database = Database,
                    query = $"{Numbers} SELECT zeroblob({Size(5_000_000)}) FROM n",
                }
            ),
            (
                "/query?objects",
                new
                {
                    command = "run",
                    database = Database,
                    query = Pick(Read(), Write()),
                }
            ),
            ("/transactions", Begin(Pick(_modes), [Read()])),
            (tenant.PipelinePath, Tenant.Pipeline([Read(), Write()]))
        );
        return SendAsync(Node(), path, body, isRead: false);
    }

    /// <summary>Announces a body, and sends only a part of it.</summary>
    private async Task LeaveUnsentAsync()
    {
        var (address, length) = (Node().BaseAddress!, Size(BodyBytesMax));
        var head =
            $"POST {Pick("/query", "/transactions", "/statements/plan", tenant.PipelinePath)} HTTP/1.1\r\nHost: {address.Authority}\r\n"
            + $"Authorization: Bearer {tenant.Token}\r\nContent-Length: {length}\r\n\r\n";
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(address.Host, address.Port);
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(head + new string(' ', Size(length) - 1)));
            await PauseAsync();
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            report(0, "cut off");
        }
    }

    /// <summary>Clients of the change feed that read nothing, while there are large changes.</summary>
    private Task FollowAsync() =>
        Task.WhenAll(
            RepeatAsync(100, () => SendAsync(Node(), $"/changes?database={Database}", null, isRead: false)),
            RepeatAsync(4, () => RunAsync($"INSERT INTO t VALUES (printf('%.*c', {Size(4_000_000)}, char(1)))"))
        );

    /// <summary>Overlapping read transactions keep SQLite from resetting the write-ahead log.</summary>
    private async Task ReadBesideUpdatesAsync()
    {
        var node = Node();
        await RunAsync("INSERT INTO t VALUES (zeroblob(1000000))");
        for (var left = Size(40); left > 0; left--)
        {
            await SendAsync(node, "/transactions", Begin("read_only", ["SELECT count(*) FROM t"]));
            await RunAsync("UPDATE t SET a = randomblob(1000000) WHERE rowid = (SELECT max(rowid) FROM t)");
        }
    }

    /// <summary>Every connection loads the schema, and each statement that uses the view contains it.</summary>
    private async Task ChangeSchemaAsync()
    {
        var view = $"CREATE VIEW v AS SELECT '{Name(400_000)}' AS {Name(1_000_000)}";
        var transaction = new[]
        {
            "DROP VIEW IF EXISTS v",
            view,
            Pick("SELECT 1", "CREATE INDEX IF NOT EXISTS i ON t(a)", "DROP INDEX IF EXISTS i"),
        };
        await SendAsync(
            http[0],
            "/query",
            new
            {
                command = "exec",
                database = Database,
                transaction = transaction.Select(query => new { query }),
            }
        );
        await PostAsync(tenant.PipelinePath, Tenant.Pipeline(Enumerable.Range(0, Size(300)).Select(i => $"SELECT {i} FROM v")));
    }

    private Task<string?> PostAsync(string path, object body) => SendAsync(Node(), path, body);

    /// <summary>Sends a request. If its response is not read, the connection is closed after a while.</summary>
    /// <returns>The body; null if it is long, or was not read to its end.</returns>
    private async Task<string?> SendAsync(HttpClient node, string path, object? body, bool isRead = true)
    {
        // A pipeline has a time limit for each statement, so it can take minutes. The client leaves instead.
        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(Pick(1, 10, 10, 10)));
        try
        {
            using var request = tenant.Request(path, body);
            using var response = await node.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, patience.Token);
            if (!isRead && response.IsSuccessStatusCode)
            {
                report((int)response.StatusCode, "unread");
                await PauseAsync();
                return null;
            }

            await using var stream = await response.Content.ReadAsStreamAsync(patience.Token);
            var buffer = new byte[KeptBytesMax];
            var count = await stream.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, patience.Token);
            await stream.CopyToAsync(Stream.Null, patience.Token);
            var text = count < buffer.Length ? Encoding.UTF8.GetString(buffer, 0, count) : null;
            report((int)response.StatusCode, response.IsSuccessStatusCode ? "ok" : Member(text, "code") ?? "no code");
            return text;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            report(0, patience.IsCancellationRequested ? "left" : "cut off");
            return null;
        }
    }

    private static string? Member(string? json, string name) =>
        json is ['{', ..] && JsonElement.Parse(json).TryGetProperty(name, out var member) ? member.GetString() : null;

    /// <summary>Adds expressions to rows that exist, so that only checks and copies of the file evaluate them.</summary>
    private async Task DefineColumnsAsync()
    {
        var table = $"odd{Size(3)}";
        var expression = Pick(
            "g",
            "json(v || 'x')",
            "no_such_function(v)",
            "zeroblob(2e9 + v)",
            $"length(hex(zeroblob({Size(8 << 20)} + v)))"
        );
        string[] statements =
        [
            $"DROP TABLE IF EXISTS {table}",
            $"CREATE TABLE {table} AS {Numbers} SELECT i AS v FROM n LIMIT {Size(50_000)}",
            $"ALTER TABLE {table} ADD g {Pick("", "TEXT")} AS ({expression})",
            Pick($"CREATE INDEX i_{table} ON {table}(g) WHERE v < 3", $"ALTER TABLE {table} ADD h AS (g) REFERENCES {table}(v)"),
        ];
        foreach (var query in statements)
        {
            await SendAsync(
                http[0],
                "/query",
                new
                {
                    command = "exec",
                    database = Database,
                    query,
                }
            );
        }
    }
}
