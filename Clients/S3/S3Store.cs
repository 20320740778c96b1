using System.Net;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using DistDb.Node.Backups.ObjectStorage;

namespace DistDb.S3;

/// <summary>An object store with the protocol of Amazon S3. It owns its client.</summary>
internal sealed class S3Store(ObjectLocation location, IAmazonS3 client, TimeProvider time) : ObjectStore(location, time)
{
    /// <summary>The client's own default is 24 days. A part of an upload must be sent within this time.</summary>
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Much more than the locks and the test objects have.</summary>
    private const int SmallObjectBytesMax = 64 << 10;

    /// <summary>If several clients write an object at the same time, Amazon S3 also responds with a conflict.</summary>
    private static readonly HttpStatusCode[] _changedStatuses =
    [
        HttpStatusCode.PreconditionFailed,
        HttpStatusCode.Conflict,
        HttpStatusCode.NotFound,
    ];

    private volatile bool _sendsPartChecksums = client.Config.RequestChecksumCalculation == RequestChecksumCalculation.WHEN_SUPPORTED;

    /// <summary>Whether the client finds its credentials by itself; see <see cref="S3Credentials"/>.</summary>
    public bool UsesDefaultCredentials { get; init; }

    public override TimeSpan Timeout { get; } = client.Config.Timeout ?? DefaultTimeout;

    public override void Dispose() => client.Dispose();

    public override ObjectUpload BeginUpload(string name, long bytesExpected, TimeSpan outageMax) =>
        new S3Upload(this, name, bytesExpected, outageMax, _sendsPartChecksums);

    public override async Task CheckUploadInPartsAsync(string name, byte[] content, CancellationToken cancellationToken)
    {
        try
        {
            await UploadAsync(_sendsPartChecksums).ConfigureAwait(false);
        }
        catch (ObjectStoreException e) when (_sendsPartChecksums && e is { IsTransient: false, IsDenial: false })
        {
            // Stores that lack a checksum of the whole object refuse different requests, with different errors.
            await UploadAsync(sendsChecksums: false).ConfigureAwait(false);
            _sendsPartChecksums = false;
        }

        async Task UploadAsync(bool sendsChecksums)
        {
            var upload = new S3Upload(this, name, content.Length, outageMax: TimeSpan.Zero, sendsChecksums) { AlwaysUsesParts = true };
            await using (upload.ConfigureAwait(false))
            {
                await upload.WriteAsync(content, cancellationToken).ConfigureAwait(false);
                await upload.CompleteAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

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

    public override Task<ObjectDescription?> FindAsync(string name, CancellationToken cancellationToken) =>
        UnlessMissingAsync<ObjectDescription?>(
            name,
            async token =>
            {
                var request = new GetObjectMetadataRequest
                {
                    BucketName = Location.Bucket,
                    Key = Location.KeyOf(name),
                    ChecksumMode = ChecksumMode.ENABLED,
                };
                var found = await client.GetObjectMetadataAsync(request, token).ConfigureAwait(false);

                // For an object of several parts, whose ETag has a suffix, some stores send a checksum of the parts' checksums without
                // saying so.
                var isOfWhole = found.ChecksumType == ChecksumType.FULL_OBJECT || !found.ETag.Contains('-', StringComparison.Ordinal);
                return new(found.ContentLength, found.ETag, isOfWhole ? ObjectDescription.ReadChecksum(found.ChecksumCRC32) : null);
            },
            cancellationToken
        );

    public override Task<(byte[] Content, string ETag)?> ReadAsync(string name, CancellationToken cancellationToken) =>
        UnlessMissingAsync<(byte[], string)?>(
            name,
            async token =>
            {
                using var response = await client
                    .GetObjectAsync(new() { BucketName = Location.Bucket, Key = Location.KeyOf(name) }, token)
                    .ConfigureAwait(false);

                // It cannot grow, so a larger object is an invalid response.
                using var content = new MemoryStream(new byte[SmallObjectBytesMax]);
                content.SetLength(0);
                await response.ResponseStream.CopyToAsync(content, token).WaitAsync(Timeout, token).ConfigureAwait(false);
                return (content.ToArray(), response.ETag);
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
        try
        {
            return (await CallAsync(token => client.PutObjectAsync(request, token), cancellationToken).ConfigureAwait(false)).ETag;
        }
        catch (ObjectStoreException e) when (HasStatus(e, _changedStatuses))
        {
            // If the response to the first attempt was lost, the client's second attempt fails because the first succeeded.
            var stored = await ReadAsync(name, cancellationToken).ConfigureAwait(false);
            return stored is { } current && current.Content.AsSpan().SequenceEqual(content) ? current.ETag : null;
        }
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
            AmazonServiceException e => new($"{Location}: {DescribeError(e)}", IsTransient(e), e)
            {
                IsDenial = e.StatusCode == HttpStatusCode.Forbidden,
            },
            AmazonClientException or HttpRequestException or IOException => new($"{Location}: {error.Message}", isTransient: true, error),
            OperationCanceledException or TimeoutException => new($"{Location}: the store does not respond", isTransient: true, error),

            // The client does not check responses before it parses them, so it can throw anything. That must not stop the node.
            _ => new($"{Location}: the store sent an invalid response ({error.Message})", isTransient: true, error),
        };

    /// <summary>Whether the store has responded with one of some statuses about an object, and not about its bucket.</summary>
    private static bool HasStatus(ObjectStoreException error, params ReadOnlySpan<HttpStatusCode> statuses) =>
        error.InnerException is AmazonS3Exception { ErrorCode: not "NoSuchBucket" } e && statuses.Contains(e.StatusCode);

    private static bool IsTransient(AmazonServiceException e) =>
        e switch
        {
            // The status says nothing about these. A slow completion reports its failure after the status 200, a slow request gets 400,
            // and one that coincides with another gets 409.
            { ErrorCode: "InternalError" or "ServiceUnavailable" or "SlowDown" or "RequestTimeout" or "OperationAborted" } => true,
            { StatusCode: HttpStatusCode.NotImplemented } => false,

            // Without a status, the client received no valid response.
            _ => e.StatusCode
                is 0
                    or HttpStatusCode.RequestTimeout
                    or HttpStatusCode.TooManyRequests
                    or >= HttpStatusCode.InternalServerError,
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

    /// <summary>Reads an object, and returns null if it does not exist.</summary>
    private async Task<T?> UnlessMissingAsync<T>(string name, Func<CancellationToken, Task<T>> read, CancellationToken cancellationToken)
    {
        try
        {
            return await CallAsync(read, cancellationToken).ConfigureAwait(false);
        }
        catch (ObjectStoreException e) when (HasStatus(e, HttpStatusCode.NotFound))
        {
            return default;
        }
        catch (ObjectStoreException e) when (e.IsDenial)
        {
            // Amazon S3 admits that an object is missing only to those who may list the bucket, and a policy for a prefix may not count.
            if (!(await ListAsync(name, cancellationToken).ConfigureAwait(false)).Contains(name))
            {
                return default;
            }
        }

        // Another node may have created the object between the two requests.
        return await CallAsync(read, cancellationToken).ConfigureAwait(false);
    }

    private async Task<T> CallAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        try
        {
            if (UsesDefaultCredentials)
            {
                await S3Credentials.RequireAsync(Location, Timeout, cancellationToken).ConfigureAwait(false);
            }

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
