using System.Buffers.Binary;
using System.Globalization;
using System.IO.Hashing;
using System.Security.Cryptography;
using System.Text;
using System.Xml.Linq;
using Amazon.S3;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.S3;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace DistDb.Tests.Support;

/// <summary>
/// An S3 server in memory, with the requests that DistDb uses and with faults. It has one bucket, <c>bucket</c>, and accepts any signature.
/// </summary>
internal sealed class FakeObjectStore : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, byte[]> _objects = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (string Key, bool HasChecksums, SortedDictionary<int, byte[]> Parts)> _uploads = [];
    private readonly Dictionary<byte[], string> _checksumsOfParts = [];
    private readonly WebApplication _app;

    private FakeObjectStore(WebApplication app) => _app = app;

    /// <summary>The address, for <c>AWS_ENDPOINT_URL_S3</c>.</summary>
    public string Address => _app.Urls.Single();

    /// <summary>Whether the store has conditional writes and checksums. Some others do not.</summary>
    public bool IsComplete { get; set; } = true;

    /// <summary>How it treats the checksums of an upload in parts.</summary>
    public PartChecksums PartChecksums { get; set; }

    /// <summary>
    /// If set, a policy permits only keys and listings that begin with this text. A missing object is then reported as forbidden, as
    /// Amazon S3 does for callers that may not list the whole bucket.
    /// </summary>
    public string? PermittedPrefix { get; set; }

    /// <summary>If set, the only access key that it accepts.</summary>
    public string? AccessKey { get; set; }

    /// <summary>Chooses a fault for a request, given as method, path and query.</summary>
    public Func<string, ObjectStoreFault> Fault { get; set; } = _ => ObjectStoreFault.None;

    /// <summary>Requests are executed, but get their response only when this has completed.</summary>
    public Task ResponseGate { get; set; } = Task.CompletedTask;

    /// <summary>The number of unfinished uploads.</summary>
    public int UploadCount
    {
        get
        {
            lock (_lock)
            {
                return _uploads.Count;
            }
        }
    }

    /// <summary>The keys of all objects.</summary>
    public string[] Keys
    {
        get
        {
            lock (_lock)
            {
                return [.. _objects.Keys];
            }
        }
    }

    public static async Task<FakeObjectStore> StartAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        var app = builder.Build();
        var store = new FakeObjectStore(app);
        app.Run(store.AnswerAsync);
        await app.StartAsync();
        return store;
    }

    /// <summary>Opens the folder <c>s3://bucket/folder</c>.</summary>
    /// <param name="time">The clock.</param>
    /// <param name="timeout">The time after which a client gives up.</param>
    public ObjectStore Open(TimeProvider time, TimeSpan? timeout = null) =>
        new S3Store(
            new("bucket", "folder"),
            new AmazonS3Client(
                "key",
                "secret",
                new AmazonS3Config
                {
                    ServiceURL = Address,
                    ForcePathStyle = true,
                    AuthenticationRegion = "us-east-1",
                    Timeout = timeout ?? TimeSpan.FromMinutes(1),
                }
            ),
            time
        );

    /// <summary>The content of an object.</summary>
    public byte[] Read(string key)
    {
        lock (_lock)
        {
            return _objects[key];
        }
    }

    /// <summary>Stores an object without a request, or deletes it if the content is null.</summary>
    public void Write(string key, byte[]? content)
    {
        lock (_lock)
        {
            _objects.Remove(key);
            if (content is not null)
            {
                _objects.Add(key, content);
            }
        }
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    /// <summary>Has a suffix like an object of several parts. Otherwise, the client expects the content's MD5.</summary>
    private static string ETagOf(byte[] content) => $"\"{Convert.ToHexStringLower(SHA256.HashData(content))[..32]}-1\"";

    private static byte[] Crc32Of(byte[] content)
    {
        var checksum = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32BigEndian(checksum, Crc32.HashToUInt32(content));
        return checksum;
    }

    private static byte[] Flip(byte[] content)
    {
        var damaged = content.ToArray();
        damaged[damaged.Length / 2] ^= 4;
        return damaged;
    }

    private async Task AnswerAsync(HttpContext context)
    {
        var request = context.Request;
        var fault = Fault($"{request.Method} {request.Path}{request.QueryString}");
        using var body = new MemoryStream();
        await request.Body.CopyToAsync(body, context.RequestAborted);
        var content = fault == ObjectStoreFault.FlippedBit && body.Length > 0 ? Flip(body.ToArray()) : body.ToArray();
        if (fault == ObjectStoreFault.Silence)
        {
            await Task.Delay(Timeout.Infinite, context.RequestAborted).ContinueWith(_ => { }, TaskScheduler.Default);
            return;
        }

        var (status, answer) = fault switch
        {
            ObjectStoreFault.Unavailable => (503, Error("SlowDown")),
            ObjectStoreFault.Denied => (403, Error("AccessDenied")),
            ObjectStoreFault.ErrorInSuccess => (200, Error("InternalError")),
            ObjectStoreFault.RequestTimeout => (400, Error("RequestTimeout")),
            ObjectStoreFault.NotImplemented => (501, Error("NotImplemented")),
            ObjectStoreFault.ForeignObject => (200, Xml(new("ListBucketResult", new XElement("Contents", new XElement("Key", "a"))))),
            ObjectStoreFault.RepeatedPage => (
                200,
                Xml(new("ListBucketResult", new XElement("IsTruncated", "true"), new XElement("NextContinuationToken", "a")))
            ),
            _ => Execute(context, content),
        };
        await ResponseGate;
        if (fault == ObjectStoreFault.LostResponse)
        {
            context.Abort();
            return;
        }

        if (fault == ObjectStoreFault.EmptyETag)
        {
            context.Response.Headers.ETag = "\"\"";
        }

        context.Response.StatusCode = status;
        context.Response.ContentLength ??= answer.Length;
        if (request.Method == HttpMethods.Head || answer.Length == 0)
        {
            return;
        }

        answer = fault == ObjectStoreFault.FlippedBit && request.Method == HttpMethods.Get ? Flip(answer) : answer;
        if (fault == ObjectStoreFault.HalfResponse)
        {
            await context.Response.Body.WriteAsync(answer.AsMemory(0, answer.Length / 2));
            await context.Response.Body.FlushAsync();
            context.Abort();
            return;
        }

        await context.Response.Body.WriteAsync(answer);
    }

    private (int Status, byte[] Answer) Execute(HttpContext context, byte[] content)
    {
        var (request, query) = (context.Request, context.Request.Query);
        var path = request.Path.Value!.Split('/', 3);
        var key = path.Length == 3 ? path[2] : "";
        if (path[1] != "bucket")
        {
            return (404, Error("NoSuchBucket"));
        }

        if (AccessKey is not null && !$"{request.Headers.Authorization}".Contains($"Credential={AccessKey}/", StringComparison.Ordinal))
        {
            return (403, Error("InvalidAccessKeyId"));
        }

        if (!(key == "" ? $"{query["prefix"]}" : key).StartsWith(PermittedPrefix ?? "", StringComparison.Ordinal))
        {
            return (403, Error("AccessDenied"));
        }

        lock (_lock)
        {
            return (request.Method, key) switch
            {
                ("GET", "") when query.ContainsKey("uploads") => (200, Xml(new("ListMultipartUploadsResult"))),
                ("GET", "") => (200, List(query["prefix"].ToString(), query["continuation-token"].ToString())),
                ("POST", _) when query.ContainsKey("uploads") => Begin(key, request.Headers.ContainsKey("x-amz-checksum-algorithm")),
                ("POST", _) => Assemble(query["uploadId"]!, Encoding.UTF8.GetString(content)),
                ("PUT", _) when query.ContainsKey("partNumber") => AddPart(context, content),
                ("PUT", _) => Put(context, key, content),
                ("DELETE", _) when query.ContainsKey("uploadId") => (_uploads.Remove(query["uploadId"]!) ? 204 : 404, []),
                ("DELETE", _) => (_objects.Remove(key) ? 204 : 204, []),
                _ => Get(context, key),
            };
        }
    }

    /// <summary>Lists two objects at a time.</summary>
    private byte[] List(string prefix, string after)
    {
        var found = _objects
            .Keys.Where(k => k.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(k, after) > 0)
            .ToList();
        return Xml(
            new(
                "ListBucketResult",
                new XElement("IsTruncated", found.Count > 2 ? "true" : "false"),
                found.Count > 2 ? new XElement("NextContinuationToken", found[1]) : null,
                found.Take(2).Select(k => new XElement("Contents", new XElement("Key", k), new XElement("Size", _objects[k].Length)))
            )
        );
    }

    private (int Status, byte[] Answer) Begin(string key, bool hasChecksums)
    {
        if (hasChecksums && PartChecksums == PartChecksums.RefusedAtStart)
        {
            return (501, Error("NotImplemented"));
        }

        var id = Guid.NewGuid().ToString("n");
        _uploads[id] = (key, hasChecksums && IsComplete, []);
        return (200, Xml(new("InitiateMultipartUploadResult", new XElement("UploadId", id))));
    }

    private (int Status, byte[] Answer) AddPart(HttpContext context, byte[] content)
    {
        if (!_uploads.TryGetValue(context.Request.Query["uploadId"]!, out var upload))
        {
            return (404, Error("NoSuchUpload"));
        }

        upload.Parts[int.Parse(context.Request.Query["partNumber"]!, CultureInfo.InvariantCulture)] = content;
        context.Response.Headers.ETag = ETagOf(content);
        if (upload.HasChecksums)
        {
            context.Response.Headers["x-amz-checksum-crc32"] = Convert.ToBase64String(Crc32Of(content));
        }

        return (200, []);
    }

    private (int Status, byte[] Answer) Assemble(string id, string body)
    {
        if (!_uploads.TryGetValue(id, out var upload))
        {
            return (404, Error("NoSuchUpload"));
        }

        var checksums = upload.Parts.Values.Select(Crc32Of).ToList();
        if (upload.HasChecksums && PartChecksums == PartChecksums.RefusedAtEnd)
        {
            return (400, Error("InvalidRequest"));
        }

        if (upload.HasChecksums && !checksums.TrueForAll(one => body.Contains(Convert.ToBase64String(one), StringComparison.Ordinal)))
        {
            return (400, Error("InvalidPart"));
        }

        _uploads.Remove(id);
        _objects[upload.Key] = [.. upload.Parts.Values.SelectMany(p => p)];
        if (PartChecksums != PartChecksums.WholeObject)
        {
            _checksumsOfParts[_objects[upload.Key]] = Convert.ToBase64String(Crc32Of([.. checksums.SelectMany(one => one)]));
        }

        return (200, Xml(new("CompleteMultipartUploadResult", new XElement("ETag", ETagOf(_objects[upload.Key])))));
    }

    private (int Status, byte[] Answer) Put(HttpContext context, string key, byte[] content)
    {
        var current = _objects.TryGetValue(key, out var existing) ? ETagOf(existing) : null;
        var (match, noneMatch) = (context.Request.Headers.IfMatch.ToString(), context.Request.Headers.IfNoneMatch.ToString());
        if (IsComplete && ((match != "" && match.Trim('"') != current?.Trim('"')) || (noneMatch == "*" && current is not null)))
        {
            return (412, Error("PreconditionFailed"));
        }

        _objects[key] = content;
        context.Response.Headers.ETag = ETagOf(content);
        return (200, []);
    }

    private (int Status, byte[] Answer) Get(HttpContext context, string key)
    {
        if (!_objects.TryGetValue(key, out var content))
        {
            return PermittedPrefix is null ? (404, Error("NoSuchKey")) : (403, Error("AccessDenied"));
        }

        if (context.Request.Headers.IfMatch is [{ } expected] && expected.Trim('"') != ETagOf(content).Trim('"'))
        {
            return (412, Error("PreconditionFailed"));
        }

        context.Response.Headers.ETag = ETagOf(content);
        var range = context.Request.Headers.Range.ToString();
        if (range != "")
        {
            var first = int.Parse(range["bytes=".Length..].TrimEnd('-'), CultureInfo.InvariantCulture);
            return (206, content[first..]);
        }

        if (_checksumsOfParts.TryGetValue(content, out var ofParts))
        {
            context.Response.Headers["x-amz-checksum-crc32"] = ofParts;
        }
        else if (IsComplete)
        {
            context.Response.Headers["x-amz-checksum-crc32"] = Convert.ToBase64String(Crc32Of(content));
            context.Response.Headers["x-amz-checksum-type"] = "FULL_OBJECT";
        }

        context.Response.ContentLength = content.Length;
        return (200, content);
    }

    private static byte[] Error(string code) => Xml(new("Error", new XElement("Code", code), new XElement("Message", code)));

    private static byte[] Xml(XElement element) => Encoding.UTF8.GetBytes("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n" + element);
}
