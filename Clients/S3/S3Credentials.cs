using System.Diagnostics.CodeAnalysis;
using System.Net;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.SecurityToken;
using Amazon.SSO;
using Amazon.SSOOIDC;
using DistDb.Node.Backups.ObjectStorage;

namespace DistDb.S3;

/// <summary>
/// Obtains the credentials of the environment, a profile or a role before a request needs them. The SDK caches them. It would also fetch
/// them during the request, but its errors then look like failures of the store, and omit their cause.
/// </summary>
internal static class S3Credentials
{
    private const DynamicallyAccessedMemberTypes Constructors = DynamicallyAccessedMemberTypes.PublicConstructors;

    /// <summary>Completes when the SDK has valid credentials.</summary>
    /// <remarks>
    /// The SDK creates the clients for roles and single sign-on by reflection, so a native build must keep their constructors. Registering
    /// a factory is no alternative: the SDK does not tell it the credentials of a role's <c>source_profile</c>.
    /// </remarks>
    /// <exception cref="ObjectStoreException">There are none, or the service that issues them has failed or refused.</exception>
    [DynamicDependency(Constructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(Constructors, typeof(AmazonSecurityTokenServiceConfig))]
    [DynamicDependency(Constructors, typeof(AmazonSSOClient))]
    [DynamicDependency(Constructors, typeof(AmazonSSOConfig))]
    [DynamicDependency(Constructors, typeof(AmazonSSOOIDCClient))]
    [DynamicDependency(Constructors, typeof(AmazonSSOOIDCConfig))]
    public static async Task RequireAsync(ObjectLocation location, TimeSpan timeout, CancellationToken cancellationToken)
    {
        AWSCredentials? source = null;
        try
        {
            // Some sources block their thread, and none can be cancelled.
            var fetching = Task.Run(
                async () =>
                {
                    source = await FindSourceAsync().ConfigureAwait(false);
                    await source.GetCredentialsAsync().ConfigureAwait(false);
                },
                cancellationToken
            );
            await fetching.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            throw Explain(location, source, e);
        }
    }

    private static async Task<AWSCredentials> FindSourceAsync()
    {
        try
        {
            return await DefaultAWSCredentialsIdentityResolver.GetCredentialsAsync().ConfigureAwait(false);
        }
        catch (AmazonClientException)
        {
            // The SDK skips a profile whose session has expired, and then reports that it has found nothing. The profile knows the reason.
            var name = Environment.GetEnvironmentVariable("AWS_PROFILE") is { Length: > 0 } chosen ? chosen : "default";
            if (new CredentialProfileStoreChain().TryGetAWSCredentials(name, out var ofProfile))
            {
                return ofProfile;
            }

            throw;
        }
    }

    /// <summary>Translates an error. The source is the one that the SDK has chosen, or null if it has found none.</summary>
    private static ObjectStoreException Explain(ObjectLocation location, AWSCredentials? source, Exception error)
    {
        // A source that is configured but invalid, such as a misspelled profile, has an exception of its own.
        if (source is null && error.GetType() == typeof(AmazonClientException))
        {
            return new(
                $"{location}: there are no credentials. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE",
                isTransient: false,
                error
            );
        }

        // The exception of a service has the whole response, so its own causes add nothing.
        List<Exception> causes = [error];
        while (causes[^1] is { InnerException: { } inner } and not AmazonServiceException { StatusCode: not 0 })
        {
            causes.Add(inner);
        }

        var isTransient = causes.Exists(cause =>
            cause
                is HttpRequestException
                    or TimeoutException
                    or OperationCanceledException
                    or AmazonServiceException { StatusCode: HttpStatusCode.TooManyRequests or >= HttpStatusCode.InternalServerError }
                    or AmazonServiceException { ErrorCode: "Throttling" or "IDPCommunicationError" }
        );
        var reason = string.Join(": ", causes.Select(cause => cause.Message.TrimEnd('.')).Distinct());
        var advice =
            isTransient ? ""
            : source is SSOAWSCredentials ? ". Sign in with \"aws sso login\""
            : ". Check the profile or the role";
        return new($"{location}: the credentials cannot be obtained ({reason}){advice}", isTransient, error);
    }
}
