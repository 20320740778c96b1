using Amazon.Runtime;
using Amazon.S3;
using DistDb.Node.Backups.ObjectStorage;

namespace DistDb.S3;

/// <summary>Configures the AWS SDK. <see cref="ObjectStore"/> finds this class by its name.</summary>
internal sealed class S3Provider : IObjectStoreProvider
{
    /// <summary>The region that most stores other than Amazon's expect, or ignore.</summary>
    private const string DefaultRegion = "us-east-1";

    public ObjectStore Open(ObjectLocation location, TimeProvider time)
    {
        try
        {
            return new S3Store(location, new AmazonS3Client(Configure(location)), time) { UsesDefaultCredentials = true };
        }
        catch (Exception e) when (e is not ObjectStoreException)
        {
            throw new ObjectStoreException($"{location} cannot be used: {e.Message}");
        }
    }

    public string? FindConfigurationProblem()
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

    private static AmazonS3Config Configure(ObjectLocation location)
    {
        var config = new AmazonS3Config { Timeout = S3Store.DefaultTimeout };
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
}
