using System.Net;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace DistDb.Node.ObjectStorage;

/// <summary>
/// Objects in one folder of an S3 bucket. <see cref="ObjectUpload"/> and <see cref="ObjectDownload"/> transfer large ones. All errors are
/// <see cref="ObjectStoreException"/>s. Thread safe.
/// </summary>
/// <param name="client">The client, which is disposed with this object.</param>
internal sealed class ObjectStore(ObjectLocation location, IAmazonS3 client, TimeProvider time) : IDisposable
{
    /// <summary>The client's own default is 24 days. A part of an upload must be sent within this time.</summary>
    private static readonly TimeSpan _defaultTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Much more than the locks and the test objects have.</summary>
    private const int SmallObjectBytesMax = 64 << 10;

    /// <summary>The region that most stores other than Amazon's expect, or ignore.</summary>
    private const string DefaultRegion = "us-east-1";

    private static readonly HttpStatusCode[] _missingStatuses = [HttpStatusCode.NotFound];

    /// <summary>If several clients write an object at the same time, Amazon S3 also responds with a conflict.</summary>
    private static readonly HttpStatusCode[] _changedStatuses =
    [
        HttpStatusCode.PreconditionFailed,
        HttpStatusCode.Conflict,
        HttpStatusCode.NotFound,
    ];

    /// <summary>The folder.</summary>
    public ObjectLocation Location { get; } = location;

    /// <summary>The clock.</summary>
    public TimeProvider Time { get; } = time;

    /// <summary>The longest time for a request, and between two reads of an object's content.</summary>
    public TimeSpan Timeout { get; } = client.Config.Timeout ?? _defaultTimeout;

    /// <summary>
    /// Opens a folder with the standard configuration of AWS tools: <c>AWS_ENDPOINT_URL_S3</c>, <c>AWS_REGION</c>, credentials from the
    /// environment, a profile, or the machine's role. Sends no requests.
    /// </summary>
    /// <exception cref="ObjectStoreException">The configuration is incomplete or invalid.</exception>
    public static ObjectStore Open(ObjectLocation location, TimeProvider time)
    {
        try
        {
            return new(location, new AmazonS3Client(Configure(location)), time);
        }
        catch (Exception e) when (e is not ObjectStoreException)
        {
            throw new ObjectStoreException($"{location} cannot be used: {e.Message}");
        }
    }

    /// <summary>Checks the configuration, as far as this is possible without a network.</summary>
    /// <returns>The problem, or null.</returns>
    public static string? FindConfigurationProblem()
    {
        try
        {
            return
                new AmazonS3Config().ServiceURL is { Length: > 0 } endpoint
                && !(Uri.TryCreate(endpoint, UriKind.Absolute, out var url) && url.Scheme is "http" or "https")
                ? "The endpoint is not a URL such as https://s3.example.org."
                : null;
        }
        catch (Exception e)
        {
            // The client does not document its exceptions.
            return e.Message;
        }
    }

    public void Dispose() => client.Dispose();

    /// <summary>The names of all objects in the folder, without those in subfolders.</summary>
    /// <param name="start">The start of the names to return.</param>
    public async Task<List<string>> ListAsync(string start, CancellationToken cancellationToken)
    {
        var folder = Location.KeyOf("");
        List<string> names = [];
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

            names.AddRange(objects.Select(o => o.Key[folder.Length..]).Where(n => n.Length > 0));
        } while (next is not null);

        return names;
    }

    /// <summary>Describes an object; null if it does not exist.</summary>
    public async Task<ObjectDescription?> FindAsync(string name, CancellationToken cancellationToken)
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

    /// <summary>Reads a small object; null if it does not exist.</summary>
    public Task<(byte[] Content, string ETag)?> ReadAsync(string name, CancellationToken cancellationToken) =>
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

    /// <summary>Opens the content of an object from an offset.</summary>
    /// <param name="eTag">Its expected content; an error if it was overwritten.</param>
    /// <param name="offset">The first byte, less than the object's size.</param>
    public Task<GetObjectResponse> OpenAsync(string name, string eTag, long offset, CancellationToken cancellationToken) =>
        CallAsync(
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
        );

    /// <summary>Writes a small object, and overwrites an existing one.</summary>
    public Task WriteAsync(string name, byte[] content, CancellationToken cancellationToken) =>
        CallAsync(token => client.PutObjectAsync(PutRequest(name, content, content.Length), token), cancellationToken);

    /// <summary>Writes a small object if it was not changed in the meantime.</summary>
    /// <param name="content">The new content. Must be unique, because the ETag of equal content is the same.</param>
    /// <param name="expected">The ETag of the existing object; null if it must not exist.</param>
    /// <returns>The new ETag; null if the object was changed.</returns>
    public async Task<string?> TryWriteAsync(string name, byte[] content, string? expected, CancellationToken cancellationToken)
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

    /// <summary>Deletes an object, if it exists.</summary>
    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        CallAsync(token => client.DeleteObjectAsync(Location.Bucket, Location.KeyOf(name), token), cancellationToken);

    /// <summary>
    /// Deletes the parts of old unfinished uploads. They are invisible, but the store keeps and charges for them. Does nothing if the store
    /// cannot list them.
    /// </summary>
    /// <param name="start">The start of the objects' names.</param>
    public async Task AbortUploadsAsync(string start, TimeSpan age, CancellationToken cancellationToken)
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

    /// <summary>Translates any exception of the client. Null if it is already translated.</summary>
    internal ObjectStoreException? Translate(Exception error) =>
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

    private static AmazonS3Config Configure(ObjectLocation location)
    {
        var config = new AmazonS3Config { Timeout = _defaultTimeout };
        var region = FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: true);
        if (config.ServiceURL is { Length: > 0 } endpoint)
        {
            // MinIO, Ceph and others have no host name for each bucket.
            config.ForcePathStyle = true;
            config.AuthenticationRegion = region?.SystemName ?? DefaultRegion;

            // Assigned explicitly, because the client prefers a region to an address that comes from the environment.
            config.ServiceURL = endpoint;
        }
        else
        {
            config.RegionEndpoint = region
                ?? throw new ObjectStoreException(
                    $"{location} cannot be used, because no region is configured. Set AWS_REGION, or AWS_ENDPOINT_URL_S3 for a store other "
                        + "than Amazon S3."
                );
        }

        return config;
    }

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
        catch (Exception e) when (!cancellationToken.IsCancellationRequested && Translate(e) is { } translated)
        {
            throw translated;
        }
    }
}
