using System.Diagnostics;
using System.Text.Json.Serialization;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Backups;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Requests;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace DistDb.Node.Api.Admin;

/// <summary>
/// <c>GET /backup/{database}</c> returns a database as a SQLite file, and <c>GET /backup</c> all databases as a tar archive, both as of one
/// log entry and from any node. <c>POST /restore/{database}</c> replaces a database on all nodes with a file. <c>GET /backups</c> lists
/// the scheduled backups, and <c>POST /backups/restore</c> creates a database from them. Only the master restores.
/// </summary>
internal sealed class BackupEndpoints(
    ClusterTopology topology,
    LocalDatabases local,
    TransferFolder transferFolder,
    DatabaseBackups backupMaker,
    DatabaseRestores restores,
    SchemaGate schema,
    NodeProxy proxy,
    Gates gates
)
{
    internal const string SqliteType = "application/vnd.sqlite3";
    private const string Forward = "forward";
    private const string TarType = "application/x-tar";

    /// <summary>Bytes to read from a request before the disk space is checked again.</summary>
    private const int PieceBytes = 1 << 20;

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes
            .MapGet("/backup", (HttpContext context, BackupEndpoints endpoints) => endpoints.GetAllAsync(context))
            .Accepts("consistency", "partial")
            .Needs(TokenRole.Admin, IsLocal)
            .IsAudited();
        routes
            .MapGet("/backup/{database}", (string database, HttpContext context, BackupEndpoints endpoints) =>
                endpoints.GetAsync(database, context)
            )
            .Accepts("consistency")
            .Needs(TokenRole.Write, IsLocal)
            .IsAudited();
        routes
            .MapPost("/restore/{database}", (string database, HttpContext context, BackupEndpoints endpoints) =>
                endpoints.RestoreAsync(database, context)
            )
            .Accepts("replace", "foreign_keys", "source", "forward", "tokens", "complete")
            .Needs(TokenRole.Admin);
        routes
            .MapGet("/backups", (HttpContext context, StoredBackups stored, BackupEndpoints endpoints) =>
                endpoints.ListAsync(context, stored)
            )
            .Needs(TokenRole.Admin);
        routes
            .MapPost("/backups/restore", (HttpContext context, StoredBackups stored, BackupEndpoints endpoints) =>
                endpoints.RestoreStoredAsync(context, stored)
            )
            .Accepts("forward")
            .Needs(TokenRole.Admin);
    }

    private Task<IResult> GetAsync(string database, HttpContext context) => TransferAsync(context, async folder =>
        {
            var (name, isStrong) = (ReadName(database), IsStrong(context.Request));
            ClientAccess.Of(context).Require(name);
            var (made, failure) = await MakeAsync();
            if (failure is not null || made.Count == 0)
            {
                return Problem.ToResult(failure ?? DatabaseSet.NoSuchDatabase(name.Value));
            }

            // Again, because the name may have been given to another tenant before the snapshot.
            ClientAccess.Of(context).Require(name);
            var path = DatabaseFile.PathIn(folder, name.Value);
            Describe(context.Response, SqliteType, BackupName.OfDatabase(made[0]), made[0].Index);
            await SendAsync(context, path);
            return Results.Empty;

            // Applications take turns in one place, which leaves the other for the operator. A slow download does not keep it.
            async Task<(IReadOnlyList<BackupDescription>, Failure?)> MakeAsync()
            {
                var share = ClientAccess.Of(context).Share;
                using var turn = share is null ? null : await gates.BackupTurns.TakeAsync(share, context.RequestAborted);
                using Gate.Slot? slot = share is null ? null : gates.Transfers.Enter("applications");
                return await backupMaker.BackUpAsync(name.Value, isStrong, folder, context.RequestAborted);
            }
        });

    private Task<IResult> GetAllAsync(HttpContext context) => TransferAsync(context, async folder =>
        {
            // A script that does not look at the header must not take an incomplete archive for a complete one.
            List<string>? gaps = QueryFlag.Read(context.Request, "partial") == true ? [] : null;
            var (archive, failure) = await BackupWriter.CollectAsync(
                backupMaker,
                IsStrong(context.Request),
                folder,
                gaps,
                context.RequestAborted
            );
            if (archive is null)
            {
                return Problem.ToResult(failure!);
            }

            if (gaps is [_, ..])
            {
                context.Response.Headers[AnswerHeaders.Gaps] = NameList.Abbreviate(gaps);
            }

            Describe(context.Response, TarType, BackupName.Of(archive.Databases[0]).ToString(), archive.Index);
            await archive.WriteToAsync(context.Response.Body, context.RequestAborted);
            return Results.Empty;
        });

    private async Task<IResult> ListAsync(HttpContext context, StoredBackups stored)
    {
        var (backups, failure) = await stored.ListAsync(context.RequestAborted);
        var timeline = topology.Timeline;
        var own = BackupName.Select(backups, timeline?.Parts ?? []).ToHashSet();
        var answers = backups
            .Reverse()
            .Select(b => new BackupAnswer(
                b.ToString(),
                b.MadeAt,
                b.Index,
                timeline is null || !b.IsOf(timeline),
                b.Timeline,
                own.Contains(b)
            ));
        return failure is null
            ? Results.Json(new BackupsAnswer(topology.Self.Value, [.. answers]), ApiJsonContext.Default.BackupsAnswer)
            : Problem.ToResult(failure);
    }

    private Task<IResult> RestoreStoredAsync(HttpContext context, StoredBackups stored) => TransferAtMasterAsync(context, async folder =>
        {
            var started = Stopwatch.GetTimestamp();
            var request = await JsonBody.ReadAsync(
                context,
                ApiJsonContext.Default.RestoreRequest,
                """{"database": "earlier", "source": "main", "at": "last"}"""
            );
            var (name, source) = (ReadName(request.Database), ReadName(request.Source ?? request.Database));
            if (RefusalToRestore(name) is { } refusal)
            {
                return refusal;
            }

            // The leader checks this again, but only after the download.
            var asOf = restores.CreationOf(name);
            if (local.Contains(name.Value) && !request.Replace)
            {
                return Problem.ToResult(
                    new(
                        FailureCode.Conflict,
                        $"The database \"{name}\" already exists. Nothing was restored; choose another name, or replace it "
                            + "(--replace in the tools)."
                    )
                );
            }

            List<string> warnings = [];
            var failure = await stored.ExtractAsync(
                request.Backup,
                request.At,
                request.Timeline,
                source.Value,
                request.Tokens,
                folder,
                warnings,
                context.RequestAborted
            );
            var file = new RestoredFile(DatabaseFile.PathIn(folder, source.Value), name, request.Replace, ForeignKeys: null, warnings)
            {
                AsOf = asOf,
                TokensOf = request.Tokens ? source.Value : null,
            };
            return failure is null ? await LoadAsync(file, started, context) : Problem.ToResult(failure);
        });

    private Task<IResult> RestoreAsync(string database, HttpContext context) => TransferAtMasterAsync(context, async folder =>
        {
            var started = Stopwatch.GetTimestamp();
            var name = ReadName(database);
            var (replaces, wanted) = (QueryFlag.Read(context.Request, "replace") ?? false, QueryFlag.Read(context.Request, "foreign_keys"));
            var source = context.Request.Query.TryGetValue("source", out var text) ? ReadName(text.ToString()).Value : null;
            if (RefusalToRestore(name) is { } refusal)
            {
                return refusal;
            }

            var tokensOf =
                QueryFlag.Read(context.Request, "tokens") != true
                    ? null
                    : source ?? throw StrictJson.Bad("\"tokens\" needs a backup of all databases, and \"source\".");
            var (asOf, isComplete) = (restores.CreationOf(name), QueryFlag.Read(context.Request, "complete") ?? false);
            var path = Path.Combine(folder, "upload");
            await ReceiveAsync(context, path);
            path = source is null ? path : await UnpackAsync(path, source, tokensOf is not null, folder, context.RequestAborted);
            if (!isComplete && DatabaseFile.HasSignature(path) && DatabaseFile.IsInWalMode(path))
            {
                throw StrictJson.Bad(
                    "The file is in WAL mode, so its newest rows may be in a -wal file next to it. Nothing was changed. Use 'distdb "
                        + "import', which reads both files. If there is no -wal file, you can also upload it with ?complete=true."
                );
            }

            var file = new RestoredFile(path, name, replaces, wanted, Warnings: []) { AsOf = asOf, TokensOf = tokensOf };
            return await LoadAsync(file, started, context);
        });

    /// <inheritdoc cref="DatabaseRestores.FindRefusal"/>
    public IResult? RefusalToRestore(DatabaseName name) => restores.FindRefusal(name) is { } refusal ? ToResult(refusal) : null;

    private IResult ToResult(Failure failure) =>
        Problem.ToResult(failure, failure.Code == FailureCode.NotMaster ? [new("master", schema.MasterAddress)] : []);

    /// <summary>Replaces a backup of all databases with the file of one, and returns its path.</summary>
    /// <exception cref="RequestRejectedException">The backup is damaged, or lacks the database.</exception>
    private static async Task<string> UnpackAsync(
        string tar,
        string database,
        bool withTokens,
        string folder,
        CancellationToken cancellation
    )
    {
        IReadOnlyList<string> listed;
        try
        {
            listed = await BackupReader.ExtractAsync(
                tar,
                folder,
                name => name == database || (withTokens && name == TokenFile.Name),
                cancellation
            );
        }
        catch (InvalidDataException e)
        {
            throw StrictJson.Bad($"{e.Message.TrimEnd('.')}. Nothing was restored.");
        }

        TemporaryFile.Delete(tar);
        return listed.Contains(database)
            ? DatabaseFile.PathIn(folder, database)
            : throw StrictJson.Bad(
                $"The backup does not contain the database \"{database}\". It contains: {NameList.Abbreviate(listed)}. "
                    + "Nothing was restored."
            );
    }

    /// <summary>Checks a file, and loads it on all nodes.</summary>
    /// <param name="started">The timestamp of the request's start.</param>
    private async Task<IResult> LoadAsync(RestoredFile file, long started, HttpContext context)
    {
        var (prepared, refusal) = await restores.PrepareAsync(file, context.RequestAborted);
        if (prepared is null)
        {
            return ToResult(refusal!);
        }

        var bytes = new FileInfo(file.Path).Length;
        var (result, tokens) = await restores.LoadAsync(prepared, ClientAccess.Of(context).BeginChange(), context.RequestAborted);
        if (result is not WriteResult.Done { Index: var index })
        {
            return ToResult(((WriteResult.NotDone)result).Failure);
        }

        context.Features.Set(new AuditLog.Detail($"{file.Name}, with {tokens.Count} tokens"));
        AnswerHeaders.Set(context.Response, index, topology.Self);
        var elapsedMs = Stopwatch.GetElapsedTime(started).TotalMilliseconds;
        return Results.Json(
            new RestoreAnswer(file.Name.Value, bytes, index.Value, topology.Self.Value, elapsedMs, file.Warnings, tokens),
            ApiJsonContext.Default.RestoreAnswer
        );
    }

    /// <summary>
    /// Like <see cref="TransferAsync"/>, but for a restore or import, which waits for disk space. With <c>?forward=true</c>, another node
    /// passes the request on to the master, because a client behind a load balancer or tunnel cannot choose its node.
    /// </summary>
    public async Task<IResult> TransferAtMasterAsync(HttpContext context, Func<string, Task<IResult>> handle)
    {
        AllowAnySize(context);
        if (QueryFlag.Read(context.Request, Forward) != true || schema.IsMaster)
        {
            using var wait = new RoomWait(context.RequestAborted);
            return await TransferAsync(context, handle);
        }

        using var slot = gates.Transfers.Enter(context);
        return await ForwardToMasterAsync(context, "The database has either its old content or the complete new one; check it.");
    }

    /// <summary>
    /// Lifts the limit for requests that are held in memory. It would also keep Kestrel from reading the rest of a refused file, and a
    /// proxy that is still sending would then report a broken connection instead of the refusal.
    /// </summary>
    public static void AllowAnySize(HttpContext context) =>
        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = null;

    /// <summary>Passes a request with <c>?forward=true</c> on to the master, and refuses one without.</summary>
    /// <param name="outcome">A sentence for a client whose request may have arrived there.</param>
    public async Task<IResult> ForwardToMasterAsync(HttpContext context, string outcome)
    {
        if (QueryFlag.Read(context.Request, Forward) != true)
        {
            return ToResult(schema.Refusal("send the file there, or add forward=true"));
        }

        // Only once, because two nodes can take each other for the master for a moment.
        context.Request.QueryString = QueryString.Create(
            context.Request.Query.ExceptBy([Forward], pair => pair.Key, StringComparer.OrdinalIgnoreCase)
        );
        return await proxy.ForwardToMasterAsync(context) switch
        {
            null => Results.Empty,
            { MayHaveArrived: true, Why: var why } => Problem.ToResult(new(FailureCode.OutcomeUnknown, $"{why} {outcome}")),
            { Why: var why } => ToResult(
                new(FailureCode.NotMaster, $"{why} Nothing was done; wait for it, or make another node the master with 'distdb promote'.")
            ),
        };
    }

    /// <summary>Runs a handler with its own temporary directory. Only a few run at the same time.</summary>
    public async Task<IResult> TransferAsync(HttpContext context, Func<string, Task<IResult>> handle)
    {
        using var slot = (ClientAccess.Of(context).Share is null ? gates.Transfers : gates.Downloads).Enter(context);
        return await InFolderAsync(context, handle);
    }

    /// <summary>Runs a handler with its own temporary directory.</summary>
    public async Task<IResult> InFolderAsync(HttpContext context, Func<string, Task<IResult>> handle)
    {
        var folder = Path.Combine(transferFolder.Path, Guid.NewGuid().ToString("n"));
        try
        {
            Directory.CreateDirectory(folder);
            return await handle(folder);
        }
        catch (Exception e)
            when (e is StorageFailedException or (IOException and not (BadHttpRequestException or ConnectionResetException))
                && !RequestErrors.IsChunkTooLarge(e)
                && !context.Response.HasStarted
                && !context.RequestAborted.IsCancellationRequested
            )
        {
            // The error concerns the copy, not the database.
            return Problem.ToResult(transferFolder.ReportFailure(e));
        }
        finally
        {
            TemporaryFile.DeleteFolder(folder);
        }
    }

    /// <summary>Sends a file as the body of a response.</summary>
    internal static async Task SendAsync(HttpContext context, string path)
    {
        context.Response.ContentLength = new FileInfo(path).Length;

        // RFC 9530. The client can check that the file is complete.
        context.Response.Headers[AnswerHeaders.Digest] =
            $"sha-256=:{Convert.ToBase64String(await BackupWriter.HashAsync(path, context.RequestAborted))}:";
        await context.Response.SendFileAsync(path, context.RequestAborted);
    }

    /// <summary>Writes a request's body to a file.</summary>
    /// <param name="checkSize">Receives the body's size as far as it is known, and may throw.</param>
    /// <exception cref="DiskFullException">The disk has no room to import it.</exception>
    internal static async Task ReceiveAsync(HttpContext context, string path, Action<long>? checkSize = null)
    {
        await using var file = new CountedFile(path, FileMode.CreateNew);

        // Checked before each piece, because a chunked body has no known length and the disk may fill up in the meantime.
        var piece = new byte[PieceBytes];
        long arrived = 0;
        int count;
        do
        {
            var size = Math.Max(context.Request.ContentLength ?? 0, arrived);
            checkSize?.Invoke(size);
            ImportedFile.RequireRoom(Path.GetDirectoryName(path)!, size, arrived);
            count = await context.Request.Body.ReadAtLeastAsync(piece, piece.Length, throwOnEndOfStream: false, context.RequestAborted);
            await file.WriteAsync(piece.AsMemory(0, count), context.RequestAborted);
            arrived += count;
        } while (count == piece.Length);
    }

    internal static DatabaseName ReadName(string? text) =>
        DatabaseName.TryParse(text ?? "", out var name) && !name.IsInternal
            ? name
            : throw StrictJson.Bad($"\"{text}\" is not a valid database name: {DatabaseName.Rule}. Nothing was done.");

    private static bool IsLocal(HttpRequest request) => request.Query["consistency"] == "local";

    private static bool IsStrong(HttpRequest request) => ConsistencyParameter.Read(request).IsStrong;

    private void Describe(HttpResponse response, string type, string fileName, long index)
    {
        response.ContentType = type;
        response.Headers.ContentDisposition = new ContentDispositionHeaderValue("attachment") { FileName = fileName }.ToString();
        AnswerHeaders.Set(response, new LogIndex(index), topology.Self);
    }
}

/// <summary>The response of <c>GET /backups</c>.</summary>
/// <param name="Node">The node that responds.</param>
/// <param name="Backups">The backups in its <c>--backup-to</c>, newest first.</param>
internal sealed record BackupsAnswer(int Node, IReadOnlyList<BackupAnswer> Backups);

/// <summary>A scheduled backup.</summary>
/// <param name="Index">The last log entry included.</param>
/// <param name="IsOfOtherCluster">Whether another timeline has made it, such as the one from which this cluster was restored.</param>
/// <param name="Timeline">The short id of that timeline; null if the name does not contain it.</param>
/// <param name="IsOfOwnHistory">Whether it is a state of this cluster's timeline, or of an ancestor before the branch.</param>
internal sealed record BackupAnswer(
    string Name,
    DateTimeOffset MadeAt,
    long Index,
    bool IsOfOtherCluster,
    string? Timeline,
    bool IsOfOwnHistory
);

/// <summary>The body of <c>POST /backups/restore</c>.</summary>
/// <param name="Database">The database to create.</param>
/// <param name="Source">The database in the backup; null for the one with the same name.</param>
/// <param name="Backup">The backup's name; null for the newest one, or the newest before <paramref name="At"/>.</param>
/// <param name="At">A time, the number of a log entry, or <c>last</c>; null to restore the backup unchanged.</param>
/// <param name="Replace">Whether to overwrite an existing database.</param>
/// <param name="Tokens">Whether to bring back the tokens that were valid only for the source at that point.</param>
/// <param name="Timeline">The timeline to restore from; null for this cluster's own and its ancestors.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record RestoreRequest(
    [property: JsonRequired] string Database,
    string? Source,
    string? Backup,
    string? At,
    bool Replace = false,
    bool Tokens = false,
    string? Timeline = null
);

/// <summary>The response of <c>POST /restore/{database}</c> and <c>POST /backups/restore</c>.</summary>
/// <param name="Bytes">Size of its file on all nodes.</param>
/// <param name="Index">The log index of the change.</param>
/// <param name="Node">The node that responds.</param>
/// <param name="ElapsedMs">The duration of the request in milliseconds.</param>
/// <param name="Warnings">Objects that need attention, such as views that do not compile.</param>
/// <param name="Tokens">The names of the tokens that were brought back.</param>
internal sealed record RestoreAnswer(
    string Database,
    long Bytes,
    long Index,
    int Node,
    double ElapsedMs,
    IReadOnlyList<string>? Warnings = null,
    IReadOnlyList<string>? Tokens = null
);
