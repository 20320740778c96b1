using System.IO.Hashing;
using Amazon.S3;
using Amazon.S3.Model;
using DistDb.Node.Backups.ObjectStorage;

namespace DistDb.S3;

/// <summary>
/// Uploads an object in parts, each of which is kept in memory until it is stored. If the store fails, the upload continues with this part
/// later. Most parameters are those of <see cref="ObjectStore.BeginUpload"/>. With <paramref name="sendsChecksums"/>, the store computes a
/// checksum of the whole object from those of its parts.
/// </summary>
internal sealed class S3Upload(S3Store store, string name, long bytesExpected, TimeSpan outageMax, bool sendsChecksums) : ObjectUpload
{
    /// <summary>Smaller parts would need more requests. The minimum of the protocol is 5 MiB.</summary>
    private const int PartBytesMin = 8 << 20;

    /// <summary>The protocol allows 10,000; the rest is for a wrong estimate.</summary>
    private const int PartsExpectedMax = 9000;

    /// <summary>Short, because the node may be stopping.</summary>
    private static readonly TimeSpan _abortTimeout = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan _retryIntervalMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _retryIntervalMax = TimeSpan.FromSeconds(30);

    private readonly long _partBytes = Math.Max(PartBytesMin, bytesExpected / PartsExpectedMax);
    private readonly Crc32 _checksum = new();
    private readonly MemoryStream _part = new();
    private readonly List<PartETag> _parts = [];
    private string? _uploadId;
    private long _bytes;
    private bool _isCompleted;
    private ObjectStoreException? _failure;

    /// <summary>Whether even a small object is sent as a part.</summary>
    public bool AlwaysUsesParts { get; init; }

    public override long Length => _bytes;

    /// <exception cref="ObjectStoreException">The store failed for too long, or rejected the part.</exception>
    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (!buffer.IsEmpty)
        {
            if (_part.Length == _partBytes)
            {
                await SendPartAsync(cancellationToken).ConfigureAwait(false);
            }

            var count = (int)Math.Min(buffer.Length, _partBytes - _part.Length);
            _part.Write(buffer.Span[..count]);
            _checksum.Append(buffer.Span[..count]);
            _bytes += count;
            buffer = buffer[count..];
        }
    }

    public override async Task<long> CompleteAsync(CancellationToken cancellationToken)
    {
        if (_uploadId is null && !AlwaysUsesParts)
        {
            await RetryAsync(
                    (client, token) => client.PutObjectAsync(store.PutRequest(name, _part.GetBuffer(), (int)_part.Length), token),
                    cancellationToken
                )
                .ConfigureAwait(false);
        }
        else
        {
            await SendPartAsync(cancellationToken).ConfigureAwait(false);
            await RetryAsync(AssembleAsync, cancellationToken).ConfigureAwait(false);
        }

        _isCompleted = true;
        if (!await RetryAsync((_, token) => IsStoredAsync(token), cancellationToken).ConfigureAwait(false))
        {
            await store.DeleteAsync(name, cancellationToken).ConfigureAwait(false);
            throw new ObjectStoreException(
                $"{store.Location.Describe(name)} was damaged during its transfer or by the store, and was deleted",
                isTransient: true
            );
        }

        return _bytes;
    }

    /// <summary>Deletes the stored parts, unless the upload is complete.</summary>
    public override async ValueTask DisposeAsync()
    {
        if (_uploadId is not null && !_isCompleted)
        {
            using var deadline = new CancellationTokenSource(_abortTimeout);
            try
            {
                await store
                    .CallAsync(
                        (client, token) =>
                            client.AbortMultipartUploadAsync(store.Location.Bucket, store.Location.KeyOf(name), _uploadId, token),
                        deadline.Token
                    )
                    .ConfigureAwait(false);
            }
            catch (Exception e) when (e is ObjectStoreException or OperationCanceledException)
            {
                // The store fails, or the node is stopping. ObjectStore.AbortUploadsAsync deletes the parts later.
            }
        }

        await _part.DisposeAsync().ConfigureAwait(false);
        await base.DisposeAsync().ConfigureAwait(false);
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private async Task SendPartAsync(CancellationToken cancellationToken)
    {
        _uploadId ??= await RetryAsync(BeginAsync, cancellationToken).ConfigureAwait(false);
        var number = _parts.Count + 1;
        var stored = await RetryAsync(
                (client, token) =>
                    client.UploadPartAsync(
                        new()
                        {
                            BucketName = store.Location.Bucket,
                            Key = store.Location.KeyOf(name),
                            UploadId = _uploadId,
                            PartNumber = number,
                            PartSize = _part.Length,
                            InputStream = new MemoryStream(_part.GetBuffer(), 0, (int)_part.Length, writable: false),
                            UseChunkEncoding = false,
                            DisableDefaultChecksumValidation = !sendsChecksums,
                        },
                        token
                    ),
                cancellationToken
            )
            .ConfigureAwait(false);

        // MinIO finds the parts of an upload with checksums only if the completion repeats those.
        _parts.Add(new(stored, copyChecksums: sendsChecksums) { PartNumber = number });
        _part.SetLength(0);
    }

    private async Task<string> BeginAsync(IAmazonS3 client, CancellationToken cancellationToken)
    {
        var request = new InitiateMultipartUploadRequest { BucketName = store.Location.Bucket, Key = store.Location.KeyOf(name) };
        if (sendsChecksums)
        {
            // By default, the store would provide only a checksum of the parts' checksums.
            (request.ChecksumAlgorithm, request.ChecksumType) = (ChecksumAlgorithm.CRC32, ChecksumType.FULL_OBJECT);
        }

        return (await client.InitiateMultipartUploadAsync(request, cancellationToken).ConfigureAwait(false)).UploadId;
    }

    /// <summary>Makes an object of the parts. Succeeds also if an earlier attempt did, and only its response was lost.</summary>
    private async Task<bool> AssembleAsync(IAmazonS3 client, CancellationToken cancellationToken)
    {
        try
        {
            await client
                .CompleteMultipartUploadAsync(
                    new()
                    {
                        BucketName = store.Location.Bucket,
                        Key = store.Location.KeyOf(name),
                        UploadId = _uploadId,
                        PartETags = _parts,
                    },
                    cancellationToken
                )
                .ConfigureAwait(false);
            return true;
        }
        catch (AmazonS3Exception e) when (e.ErrorCode == "NoSuchUpload")
        {
            if (await store.FindAsync(name, cancellationToken).ConfigureAwait(false) is null)
            {
                throw;
            }

            return true;
        }
    }

    /// <summary>Compares the stored object with what was sent. Reads it completely if the store has no checksum.</summary>
    private async Task<bool> IsStoredAsync(CancellationToken cancellationToken)
    {
        var checksum = _checksum.GetCurrentHashAsUInt32();
        var stored = await store.FindAsync(name, cancellationToken).ConfigureAwait(false);
        return stored?.Bytes == _bytes
            && checksum
                == (
                    stored.Checksum
                    ?? await new ObjectDownload(store, name, stored).CopyToAsync(Null, null, cancellationToken).ConfigureAwait(false)
                );
    }

    /// <summary>Repeats a request until it succeeds, or the store has failed for too long.</summary>
    private async Task<T> RetryAsync<T>(Func<IAmazonS3, CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        if (_failure is not null)
        {
            // The writer continues after an error, for example to complete an archive.
            throw _failure;
        }

        var started = store.Time.GetTimestamp();
        for (var interval = _retryIntervalMin; ; interval = interval * 2 < _retryIntervalMax ? interval * 2 : _retryIntervalMax)
        {
            try
            {
                return await store.CallAsync(call, cancellationToken).ConfigureAwait(false);
            }
            catch (ObjectStoreException e)
            {
                if (!e.IsTransient || store.Time.GetElapsedTime(started) >= outageMax)
                {
                    _failure = e;
                    throw;
                }
            }

            await Task.Delay(interval, store.Time, cancellationToken).ConfigureAwait(false);
        }
    }
}
