using System.Net;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using DistDb.Node.ObjectStorage;

namespace DistDb.S3;

/// <summary>An object store with the protocol of Amazon S3. It owns its client.</summary>
internal sealed class S3Store(ObjectLocation location, IAmazonS3 client, TimeProvider time) : ObjectStore(location, time)
{
    /// <summary>The client's own default is 24 days. A part of an upload must be sent within this time.</summary>
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Much more than the locks and the test objects have.</summary>
    private const int SmallObjectBytesMax = 64 << 10;

    private static readonly HttpStatusCode[] _missingStatuses = [HttpStatusCode.NotFound];

    /// <summary>If several clients write an object at the same time, Amazon S3 also responds with a conflict.</summary>
    private static readonly HttpStatusCode[] _changedStatuses =
    [
        HttpStatusCode.PreconditionFailed,
        HttpStatusCode.Conflict,
        HttpStatusCode.NotFound,
    ];

    public override TimeSpan Timeout { get; } = client.Config.Timeout ?? DefaultTimeout;

    public override void Dispose() => client.Dispose();

    public override ObjectUpload BeginUpload(string name, long bytesExpected, TimeSpan outageMax) =>
        new S3Upload(this, name, bytesExpected, outageMax);

    public override async Task<List<(string Name, long? Bytes)>> ListWithSizesAsync(string start, CancellationToken cancellationToken)
    {
        var folder = Location.KeyOf("");
        List<(string, long?)> found = [];
        HashSet<string?> pages = [];
        string? next = null;
        do
        {
            var page = await CallAsync(
                    token =>
                        client.ListObjectsV2Async(
                            new()
                            {
                                BucketName = Location.Bucket,
                                Prefix = folder + start,
                                Delimiter = "/",
                                ContinuationToken = next,
                            },
                            token
                        ),
                    cancellationToken
                )
                .ConfigureAwait(false);
            var objects = page.S3Objects ?? [];
            next = page.IsTruncated == true ? page.NextContinuationToken : null;
            if (objects.Exists(o => o?.Key?.StartsWith(folder + start, StringComparison.Ordinal) != true) || !pages.Add(next))
            {
                throw new ObjectStoreException($"{Location}: the store sent an invalid list of objects", isTransient: true);
            }

            found.AddRange(objects.Where(o => o.Key.Length > folder.Length).Select(o => (o.Key[folder.Length..], o.Size)));
        } while (next is not null);

        return found;
    }

    public override async Task<ObjectDescription?> FindAsync(string name, CancellationToken cancellationToken)
    {
        var found = await OrNullAsync(
                token =>
                    client.GetObjectMetadataAsync(
                        new()
                        {
                            BucketName = Location.Bucket,
                            Key = Location.KeyOf(name),
                            ChecksumMode = ChecksumMode.ENABLED,
                        },
                        token
                    ),
                _missingStatuses,
                cancellationToken
            )
            .ConfigureAwait(false);
        return found is null ? null : new(found.ContentLength, found.ETag, ObjectDescription.ReadChecksum(found.ChecksumCRC32));
    }

    public override Task<(byte[] Content, string ETag)?> ReadAsync(string name, CancellationToken cancellationToken) =>
        CallAsync<(byte[], string)?>(
            async token =>
            {
                try
                {
                    using var response = await client
                        .GetObjectAsync(new() { BucketName = Location.Bucket, Key = Location.KeyOf(name) }, token)
                        .ConfigureAwait(false);

                    // It cannot grow, so a larger object is an invalid response.
                    using var content = new MemoryStream(new byte[SmallObjectBytesMax]);
                    content.SetLength(0);
                    await response.ResponseStream.CopyToAsync(content, token).WaitAsync(Timeout, token).ConfigureAwait(false);
                    return (content.ToArray(), response.ETag);
                }
                catch (AmazonS3Exception e) when (e.StatusCode == HttpStatusCode.NotFound && e.ErrorCode != "NoSuchBucket")
                {
                    return null;
                }
            },
            cancellationToken
        );

    public override async Task<Stream> OpenAsync(string name, string eTag, long offset, CancellationToken cancellationToken)
    {
        var response = await CallAsync(
                token =>
                    client.GetObjectAsync(
                        new()
                        {
                            BucketName = Location.Bucket,
                            Key = Location.KeyOf(name),
                            EtagToMatch = eTag,

                            // The client validates only complete responses, and does not detect all damage. The caller does.
                            ByteRange = new($"bytes={offset}-"),
                        },
                        token
                    ),
                cancellationToken
            )
            .ConfigureAwait(false);
        return response.ResponseStream;
    }

    public override Task WriteAsync(string name, byte[] content, CancellationToken cancellationToken) =>
        CallAsync(token => client.PutObjectAsync(PutRequest(name, content, content.Length), token), cancellationToken);

    public override async Task<string?> TryWriteAsync(string name, byte[] content, string? expected, CancellationToken cancellationToken)
    {
        var request = PutRequest(name, content, content.Length);
        (request.IfMatch, request.IfNoneMatch) = (expected, expected is null ? "*" : null);
        var written = await OrNullAsync(token => client.PutObjectAsync(request, token), _changedStatuses, cancellationToken)
            .ConfigureAwait(false);
        if (written is not null)
        {
            return written.ETag;
        }

        // If the response to the first attempt was lost, the client's second attempt fails because the first succeeded.
        var stored = await ReadAsync(name, cancellationToken).ConfigureAwait(false);
        return stored is { } current && current.Content.AsSpan().SequenceEqual(content) ? current.ETag : null;
    }

    public override Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        CallAsync(token => client.DeleteObjectAsync(Location.Bucket, Location.KeyOf(name), token), cancellationToken);

    public override async Task AbortUploadsAsync(string start, TimeSpan age, CancellationToken cancellationToken)
    {
        List<MultipartUpload> uploads;
        try
        {
            var page = await CallAsync(
                    token =>
                        client.ListMultipartUploadsAsync(
                            new ListMultipartUploadsRequest { BucketName = Location.Bucket, Prefix = Location.KeyOf(start) },
                            token
                        ),
                    cancellationToken
                )
                .ConfigureAwait(false);
            uploads = page.MultipartUploads ?? [];
        }
        catch (ObjectStoreException e) when (!e.IsTransient)
        {
            return;
        }

        foreach (var upload in uploads.Where(u => u.Initiated < Time.GetUtcNow().UtcDateTime - age))
        {
            await CallAsync(
                    token => client.AbortMultipartUploadAsync(Location.Bucket, upload.Key, upload.UploadId, token),
                    cancellationToken
                )
                .ConfigureAwait(false);
        }
    }

    /// <summary>A request that writes an object from memory, with the checksum in a header.</summary>
    internal PutObjectRequest PutRequest(string name, byte[] buffer, int count) =>
        new()
        {
            BucketName = Location.Bucket,
            Key = Location.KeyOf(name),
            InputStream = new MemoryStream(buffer, 0, count, writable: false),

            // Some stores save the signatures between the chunks as part of the object.
            UseChunkEncoding = false,
        };

    /// <summary>Calls the client and translates its errors.</summary>
    internal Task<T> CallAsync<T>(Func<IAmazonS3, CancellationToken, Task<T>> call, CancellationToken cancellationToken) =>
        CallAsync(token => call(client, token), cancellationToken);

    public override ObjectStoreException? Translate(Exception error) =>
        error switch
        {
            ObjectStoreException => null,
            AmazonServiceException e => new(
                $"{Location}: {DescribeError(e)}",
                // Without a status, the client received no valid response.
                e.StatusCode
                    is 0
                        or HttpStatusCode.RequestTimeout
                        or HttpStatusCode.TooManyRequests
                        or >= HttpStatusCode.InternalServerError
                    && e.StatusCode != HttpStatusCode.NotImplemented,
                e
            ),
            AmazonClientException e when e.Message.Contains("credentials", StringComparison.OrdinalIgnoreCase) => new(
                $"{Location}: there are no credentials. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE",
                isTransient: false,
                e
            ),
            AmazonClientException or HttpRequestException or IOException => new($"{Location}: {error.Message}", isTransient: true, error),
            OperationCanceledException or TimeoutException => new($"{Location}: the store does not respond", isTransient: true, error),

            // The client does not check responses before it parses them, so it can throw anything. That must not stop the node.
            _ => new($"{Location}: the store sent an invalid response ({error.Message})", isTransient: true, error),
        };

    private static string DescribeError(AmazonServiceException e) =>
        (e.StatusCode, e.ErrorCode) switch
        {
            (_, "NoSuchBucket") => "the bucket does not exist",
            (HttpStatusCode.Forbidden, _) => $"access denied ({e.ErrorCode}); check the credentials and their permissions",
            (HttpStatusCode.Moved or HttpStatusCode.TemporaryRedirect, _) => "the bucket is in another region; set AWS_REGION",
            (0, _) => e.Message,
            _ => $"{e.Message.TrimEnd('.')} (HTTP {(int)e.StatusCode})",
        };

    /// <summary>Calls the client, and returns null if the response has one of the given statuses.</summary>
    private Task<T?> OrNullAsync<T>(Func<CancellationToken, Task<T>> call, HttpStatusCode[] nulls, CancellationToken cancellationToken)
        where T : class =>
        CallAsync<T?>(
            async token =>
            {
                try
                {
                    return await call(token).ConfigureAwait(false);
                }
                catch (AmazonS3Exception e) when (nulls.Contains(e.StatusCode) && e.ErrorCode != "NoSuchBucket")
                {
                    return null;
                }
            },
            cancellationToken
        );

    private async Task<T> CallAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        try
        {
            return await call(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (Translate(e) is { } translated)
        {
            // A failure can coincide with the cancellation. Callers do not expect the SDK's own exceptions.
            cancellationToken.ThrowIfCancellationRequested();
            throw translated;
        }
    }
}
