using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.IO.Hashing;
using System.Text;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Csv;

/// <summary>
/// <c>POST /import/{database}?table=</c> adds the rows of a CSV file to a table, all or none, or previews them. <c>GET /imports/{id}</c>
/// reports how far the import with that idempotency key is. The tools and the console have no importer of their own.
/// </summary>
internal sealed class ImportEndpoint(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    Authority authority,
    LocalDatabases local,
    ReadService reads,
    WriteService writes,
    SchemaGate schema,
    BackupEndpoints transfers,
    Gates gates,
    HttpLimits limits,
    MemoryBudget budget
)
{
    private const int PreviewRows = 10;
    private const int PreviewBytes = 1 << 20;

    private const string ColumnsSql = $"""
        {OwnQuery.Prefix}SELECT info.name, iif(list.type = 'virtual' AND info.type = '', 'TEXT', info.type), info."notnull",
            info.type = 'ANY' COLLATE NOCASE AND list.strict, info.hidden > 1,
            EXISTS (SELECT 1 FROM sqlite_master WHERE tbl_name = ?1 COLLATE NOCASE
                AND (sql LIKE '%CONFLICT%' OR sql LIKE '%RAISE%ROLLBACK%' OR sql LIKE '%RAISE%FAIL%')),
            EXISTS (SELECT 1 FROM pragma_foreign_key_list(?1) WHERE "table" = ?1 COLLATE NOCASE)
        FROM pragma_table_xinfo(?1) AS info, pragma_table_list(?1) AS list
        WHERE info.hidden <> 1 AND list.schema = 'main' ORDER BY info.cid
        """;

    /// <summary>Enough for a file of many gigabytes. The limit of the client's token applies if it is lower.</summary>
    private static readonly TimeSpan _defaultTimeout = TimeSpan.FromHours(1);

    private readonly ConcurrentDictionary<(string? TokenId, string Key), ImportProgress> _running = [];

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes
            .MapPost("/import/{database}", (string database, HttpContext context, ImportEndpoint endpoint) =>
                endpoint.ImportAsync(database, context)
            )
            .Accepts(["table", "preview", "timeout_ms", "forward", RequestNames.KeyHeader, .. CsvOptions.Names])
            .Needs(TokenRole.Write);
        routes
            .MapGet("/imports/{id}", (string id, HttpContext context, ImportEndpoint endpoint) => endpoint.Find(id, context))
            .Needs(TokenRole.Write);
    }

    private static Guid HashOf(HttpRequest request, string path, string? key)
    {
        // Without a key, each request is another import. A retry may be forwarded or have more time, and is still the same one.
        var options = request.Query.Where(pair => pair.Key is not ("forward" or "timeout_ms")).OrderBy(p => p.Key, StringComparer.Ordinal);
        var hash = new XxHash128();
        hash.Append(Encoding.UTF8.GetBytes($"{key ?? Guid.NewGuid().ToString()}\0{QueryString.Create(options)}\0"));
        using var file = File.OpenRead(path);
        hash.Append(file);
        return new(hash.GetCurrentHash());
    }

    private static List<string?[]> Preview(CsvTable file)
    {
        List<string?[]> preview = [];
        using var rows = file.Open();
        for (var row = new WireWriter(); preview.Count < PreviewRows && rows.Position < PreviewBytes && rows.Read(); row.Clear())
        {
            file.Write(rows, row);
            var reader = new WireReader(row.Written.Span);
            var fields = new string?[file.Columns.Count];
            for (var i = 0; i < fields.Length; i++)
            {
                fields[i] = file.Columns[i].Target.IsGenerated ? null : CsvRowsWriter.TextOf(reader.ReadValue());
            }

            preview.Add(fields);
        }

        return preview;
    }

    /// <summary>Stops a file that cannot fit before it fills the disk. Text can be a few times as large as its rows.</summary>
    private void RequireWithinQuota(long fileBytes)
    {
        if (local.DatabaseBytesMax is > 0 and var limit && fileBytes / 4 > limit)
        {
            throw new RequestRejectedException(
                FailureCode.TooLarge,
                $"The file is much larger than a database may be: {limit} bytes (--max-database). Nothing was imported; send fewer rows."
            );
        }
    }

    private IResult Find(string id, HttpContext context) =>
        _running.TryGetValue((ClientAccess.Of(context).Token?.Id, id), out var progress)
            ? Results.Json(progress, ApiJsonContext.Default.ImportProgress)
            : Problem.ToResult(new(FailureCode.NoSuchWrite, $"Node {topology.Self} is not running an import with this key and token."));

    private async Task<IResult> ImportAsync(string database, HttpContext context)
    {
        BackupEndpoints.AllowAnySize(context);
        var (request, access, name) = (context.Request, ClientAccess.Of(context), BackupEndpoints.ReadName(database));
        access.Require(name);
        var (options, isPreview) = (CsvOptions.Read(request), QueryFlag.Read(request, "preview") ?? false);
        var key = RequestFields.RequireValidId(request.Headers[RequestNames.KeyHeader]);
        var timeout =
            (string?)request.Query["timeout_ms"] is not { } text ? _defaultTimeout
            : int.TryParse(text, CultureInfo.InvariantCulture, out var milliseconds) && milliseconds > 0
                ? TimeSpan.FromMilliseconds(milliseconds)
            : throw CsvFile.Refusal($"\"timeout_ms\" must be a positive number, not \"{text}\".");
        if (topology.Protocol < ProtocolVersion.Imports)
        {
            return Problem.ToResult(
                new(FailureCode.Conflict, "An import needs all nodes on this version of DistDb. Nothing was imported; finish the upgrade.")
            );
        }

        if (request.ContentType?.StartsWith("multipart/", StringComparison.OrdinalIgnoreCase) == true)
        {
            throw CsvFile.Refusal("The body is a form.", "Send the file itself: --data-binary @FILE in curl, or \"binary\" in Postman.");
        }

        using var slot = gates.Imports.Enter(context);
        var table = await ReadTargetAsync(name, request.Query["table"].ToString(), context);
        var asOf = authority.CreationOf(name.Value);
        if (table.Columns.Count == 0 && !isPreview)
        {
            access.Require(TokenRole.Schema, $"Creating the table {SqlName.Quote(table.Name)}");
            if (!schema.IsOpenTo(access.Client))
            {
                return await transfers.ForwardToMasterAsync(context, "The table has either all rows of the file or none; check it.");
            }
        }

        using var memory = budget.Open(access.Share);
        var entry = (access.Token?.Id, key ?? "");
        try
        {
            return await transfers.InFolderAsync(context, folder => RunAsync(Path.Combine(folder, "upload"), memory));
        }
        finally
        {
            _running.TryRemove(entry, out _);
        }

        void Report(string stage, long? bytes, long? total)
        {
            context.RequestAborted.ThrowIfCancellationRequested();
            if (key is not null)
            {
                _running[entry] = new(stage, bytes, total);
            }
        }

        async Task<IResult> RunAsync(string path, MemoryReservation memory)
        {
            var started = Stopwatch.GetTimestamp();
            await BackupEndpoints.ReceiveAsync(context, path, RequireWithinQuota);
            var length = new FileInfo(path).Length;
            if (ForeignFile.Describe(path) is { } kind)
            {
                throw CsvFile.Refusal($"The file is {kind.Name}, not CSV.", kind.Advice);
            }

            // A row is in memory as UTF-16, and as a part of its piece.
            var source = new CsvSource(path, options, (int)Math.Max(limits.BodyBytesMax, 1 << 10), chars =>
                Math.Min((3L * chars) + RowLoader.MemoryBytes, 4 * length) is var bytes
                && (bytes <= memory.Bytes || memory.TryResize(bytes))
            );
            var file = await Task.Run(() => new CsvTable(source, table.Columns, read => Report("checking", read, length)));
            if (file.RowCount > int.MaxValue || file.Columns.All(column => column.Target.IsGenerated))
            {
                throw CsvFile.Refusal($"A file needs a column that is not generated, and can have at most {int.MaxValue} rows.");
            }

            if (file.RowCount == 0 && request.HasFormContentType)
            {
                throw CsvFile.Refusal("The file has no rows.", "curl's -d removes the line breaks; use --data-binary @FILE instead.");
            }

            var answer = ImportAnswer.Of(name.Value, table, file, topology.Self.Value);
            if (isPreview)
            {
                return Results.Json(answer with { Preview = Preview(file) }, ApiJsonContext.Default.ImportAnswer);
            }

            var write = new WriteCommand
            {
                Database = name.Value,
                IdempotencyKey = key,
                Caller = access.BeginChange(),
                AsOf = asOf,
            };
            var result = await new RowLoader(writes, timeouts, write, HashOf(request, path, key)).LoadAsync(
                file,
                table,
                timeouts.Of(timeout, access.Token),
                sent => Report(sent is null ? "inserting" : "replicating", sent, sent is null ? null : length),
                context.RequestAborted
            );
            if (result is not WriteResult.Done done)
            {
                return Problem.ToResult(schema.Explain(Explain(((WriteResult.NotDone)result).Failure, file)));
            }

            AnswerHeaders.Set(context.Response, done.Index, topology.Self);
            return Results.Json(answer.After(done, Stopwatch.GetElapsedTime(started)), ApiJsonContext.Default.ImportAnswer);
        }
    }

    private static Failure Explain(Failure failure, CsvTable file) =>
        failure.Code is FailureCode.Constraint or FailureCode.SqlError
            ? failure with
            {
                Detail =
                    (failure.StatementIndex is { } row ? $"Line {file.FindLine(row)}: " : "")
                    + $"{failure.Detail.TrimEnd('.')}. Nothing was imported; correct the file or the table.",
                StatementIndex = null,
            }
            : failure;

    /// <summary>Replaces the advice for a failed read, to accept old data, because an import has no such option.</summary>
    private static Failure ExplainRead(Failure failure) =>
        failure.Code switch
        {
            FailureCode.NoQuorum => new(
                failure.Code,
                "An import needs a node that reaches a majority. Nothing was imported; check the nodes with GET /status."
            ),
            FailureCode.Timeout => new(failure.Code, "This node is busy or behind the others. Nothing was imported; use another node."),
            _ => failure,
        };

    private async Task<ImportTarget> ReadTargetAsync(DatabaseName database, string table, HttpContext context)
    {
        if (table.Length == 0 || table.Contains('\0'))
        {
            throw CsvFile.Refusal("The name of the table is missing.", "Add ?table=NAME to the URL.");
        }

        var read = await reads.QueryAsync(
            database.Value,
            new(ColumnsSql, StatementParameters.FromPositional([SqlValue.From(table)])),
            ReadConsistency.Leased,
            new(timeouts.Default) { Caller = ClientAccess.Of(context).Caller },
            context.RequestAborted
        );
        using var rest = (read as QueryResult.Begun)?.Rest;
        var rows = read switch
        {
            QueryResult.Done done => done.Rows.Rows,
            QueryResult.NotDone { Failure: var failure } => throw new RequestRejectedException(ExplainRead(failure)),
            _ => throw CsvFile.Refusal("The names and types of the table's columns are too long."),
        };
        return new(
            table,
            [.. rows.Select(row => new CsvTarget(row[0].Text, row[1].Text, row[2].Integer != 0, row[3].Integer != 0, row[4].Integer != 0))],
            rows.Any(row => row[5].Integer != 0),
            rows.Any(row => row[6].Integer != 0)
        );
    }
}
