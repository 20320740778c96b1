using System.CommandLine.Parsing;
using System.Globalization;
using System.Security.Cryptography;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools.Client;

namespace DistDb.Tools.Bench;

/// <summary>The operations of <c>distdb bench</c> and their weights.</summary>
/// <param name="Parts">Name and weight of each operation.</param>
internal sealed record LoadMix(IReadOnlyList<(string Operation, int Weight)> Parts)
{
    /// <summary>The available operations.</summary>
    public static readonly string[] Operations = ["insert", "update", "read", "transaction"];

    private const int WeightMax = 1_000_000;

    /// <summary>
    /// Prepared requests per client and operation. They are reused, so that the servers do the work and not the load generator.
    /// </summary>
    private const int RequestsOfKind = 64;

    /// <summary>Parses a mix such as <c>insert=70,read=30</c>; the default weight is 1.</summary>
    public static LoadMix Parse(ArgumentResult result, string text)
    {
        var parts = new List<(string Operation, int Weight)>();
        foreach (var part in text.Split(',', StringSplitOptions.TrimEntries))
        {
            var (name, weight) = part.Split('=', 2) is [var left, var right] ? (left, right) : (part, "1");
            if (
                !Operations.Contains(name)
                || !int.TryParse(weight, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
                || number is 0 or > WeightMax
                || parts.Exists(other => other.Operation == name)
            )
            {
                result.AddError(
                    $"'{text}' is not a valid --mix. Use {string.Join(", ", Operations)}, each at most once, with "
                        + "weights such as insert=70,read=30."
                );
                break;
            }

            parts.Add((name, number));
        }

        return new(parts);
    }

    /// <summary>Formats the mix so that <see cref="Parse"/> can read it.</summary>
    public override string ToString() =>
        string.Join(',', Parts.Select(part => string.Create(CultureInfo.InvariantCulture, $"{part.Operation}={part.Weight}")));

    /// <summary>Creates the request source of a client: it chooses operations at random, according to their weights.</summary>
    public Func<LoadRequest> SourceOf(int client, LoadTable table)
    {
        // A fixed seed per client makes runs repeatable.
#pragma warning disable CA5394 // No secret depends on it.
        var random = new Random(client);
        var requests = Parts
            .Select(part =>
                Enumerable
                    .Range(0, part.Operation == "insert" ? 1 : RequestsOfKind)
                    .Select(_ => table.Request(part.Operation, 1 + random.Next(table.Rows), 1 + random.Next(table.Rows)))
                    .ToArray()
            )
            .ToArray();
        var total = Parts.Sum(part => part.Weight);
        return () =>
        {
            var at = random.Next(total);
            var kind = 0;
            while ((at -= Parts[kind].Weight) >= 0)
            {
                kind++;
            }

            return new(kind, requests[kind][random.Next(requests[kind].Length)]);
        };
#pragma warning restore CA5394
    }
}

/// <summary>The table for the benchmark, in its own database or an existing one.</summary>
internal sealed class LoadTable
{
    private readonly string _table;
    private readonly string _value;
    private readonly bool _isStrong;
    private readonly string? _token;
    private readonly bool _ownsDatabase;

    /// <param name="database">Database for the table; null to create a new one.</param>
    /// <param name="rows">Number of rows for updates and reads.</param>
    /// <param name="valueBytes">Length of the text in each row.</param>
    /// <param name="isStrong">Whether each read asks a majority.</param>
    /// <param name="token">The clients' token, or null.</param>
    public LoadTable(string? database, int rows, int valueBytes, bool isStrong, string? token)
    {
        var name = "bench_" + RandomNumberGenerator.GetHexString(8, lowercase: true);
        (_ownsDatabase, Database, _table) = database is null ? (true, name, "rows") : (false, database, name);
        (Rows, _isStrong, _token, _value) = (rows, isStrong, token, new('v', valueBytes));
    }

    public string Database { get; }

    public int Rows { get; }

    /// <summary>Whether the table or database may exist and must be dropped.</summary>
    public bool MayExist { get; private set; }

    /// <summary>What the benchmark creates and finally drops.</summary>
    public string Description => _ownsDatabase ? $"the database {Database}" : $"the table {_table} in the database {Database}";

    /// <summary>SQL that drops it manually.</summary>
    public string DropStatement => _ownsDatabase ? $"DROP DATABASE IF EXISTS {Database}" : $"DROP TABLE IF EXISTS {_table}";

    /// <summary>Creates and fills the table.</summary>
    /// <exception cref="NodeFailure">The table could not be created.</exception>
    public async Task CreateAsync(ClusterConnection cluster, TimeSpan timeout, CancellationToken cancellation)
    {
        if (_ownsDatabase)
        {
            await BeginAsync($"CREATE DATABASE {Database}", "main");
        }

        await BeginAsync($"CREATE TABLE {_table} (id INTEGER PRIMARY KEY, client INTEGER, value TEXT)", Database);
        await ExecAsync(
            $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) INSERT INTO {_table} "
                + "(id, value) SELECT i, ? FROM n",
            Database,
            SqlValue.From(Rows),
            SqlValue.From(_value)
        );

        async Task BeginAsync(string sql, string database)
        {
            try
            {
                await ExecAsync(sql, database);
                MayExist = true;
            }
            catch (Exception e) when (e is not NodeFailure { IsRetryable: false })
            {
                // Only a permanent rejection guarantees that nothing was created.
                MayExist = true;
                throw;
            }
        }

        Task<long> ExecAsync(string sql, string database, params SqlValue[] parameters)
        {
            var request = NodeRequest.Exec(sql, parameters) with
            {
                Database = database,
                Id = RandomNumberGenerator.GetHexString(24, lowercase: true),
            };
            return cluster.SendAsync(node => cluster.Client.RunAsync(node, request, cancellation), mayWrite: true, cancellation, timeout);
        }
    }

    /// <summary>Drops the table or database.</summary>
    /// <exception cref="NodeFailure">The drop failed, or its outcome is unknown.</exception>
    public Task<long> DropAsync(ClusterConnection cluster, TimeSpan timeout, CancellationToken cancellation)
    {
        var request = NodeRequest.Exec(DropStatement) with
        {
            Database = _ownsDatabase ? "main" : Database,
            Id = RandomNumberGenerator.GetHexString(24, lowercase: true),
        };
        return cluster.SendAsync(node => cluster.Client.RunAsync(node, request, cancellation), mayWrite: true, cancellation, timeout);
    }

    /// <summary>Builds a request for an operation on one or two rows.</summary>
    public byte[] Request(string operation, int row, int other)
    {
        var insert = $"INSERT INTO {_table} (client, value) VALUES ({row}, '{_value}')";
        var update = $"UPDATE {_table} SET value = '{_value}', client = coalesce(client, 0) + 1 WHERE id = ";
        var request = operation switch
        {
            "insert" => NodeRequest.Exec($"INSERT INTO {_table} (client, value) VALUES (?, ?)", SqlValue.From(row), SqlValue.From(_value)),
            "update" => NodeRequest.Exec(
                $"UPDATE {_table} SET value = ?, client = coalesce(client, 0) + 1 WHERE id = ?",
                SqlValue.From(_value),
                SqlValue.From(row)
            ),
            "read" => NodeRequest.Query($"SELECT id, client, value FROM {_table} WHERE id = ?", SqlValue.From(row)) with
            {
                Consistency = _isStrong ? "strong" : null,
            },
            "transaction" => NodeRequest.All([update + row, update + other, insert]),
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation, null),
        };
        return LoadConnection.Request("POST", "/query", (request with { Database = Database }).ToJson().Span, _token);
    }
}
