using System.Security.Cryptography;
using System.Text;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace DistDb.Tests.System.Backups;

/// <summary>
/// Credentials that the AWS SDK fetches from another service, which is a mock here. The SDK loads the clients of those services by their
/// names, so the suite <c>s3</c> also runs these tests with the native executable.
/// </summary>
public sealed class RoleTests : IAsyncLifetime
{
    private const string Role = "arn:aws:iam::123456789012:role/backups";

    private const string Profiles = $"""
        [profile user]
        aws_access_key_id = USER
        aws_secret_access_key = secret

        [profile role]
        role_arn = {Role}
        source_profile = user

        [profile other-role]
        role_arn = arn:aws:iam::123456789012:role/other
        source_profile = user

        [profile sso]
        sso_session = work
        sso_account_id = 123456789012
        sso_role_name = backups

        [profile signed-out]
        sso_session = expired
        sso_account_id = 123456789012
        sso_role_name = backups

        [sso-session work]
        sso_region = us-east-1
        sso_start_url = https://127.0.0.1/start

        [sso-session expired]
        sso_region = us-east-1
        sso_start_url = https://127.0.0.1/expired
        """;

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("distdb-roles-");
    private FakeObjectStore _store = null!;
    private WebApplication _services = null!;

    public async ValueTask InitializeAsync()
    {
        _store = await FakeObjectStore.StartAsync();
        _store.AccessKey = "ROLE";
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        _services = builder.Build();
        _services.Run(AnswerAsync);
        await _services.StartAsync();

        var cache = _home.CreateSubdirectory(".aws/sso/cache").FullName;
        await File.WriteAllTextAsync(Path.Combine(_home.FullName, ".aws/config"), Profiles);
        await File.WriteAllTextAsync(Path.Combine(_home.FullName, "token"), "token-of-the-pod");
#pragma warning disable CA5350 // The AWS tools name the file of a session in this way.
        var session = Convert.ToHexStringLower(SHA1.HashData("work"u8));
#pragma warning restore CA5350
        await File.WriteAllTextAsync(
            Path.Combine(cache, $"{session}.json"),
            """{"accessToken":"signed-in","expiresAt":"2999-01-01T00:00:00Z","region":"us-east-1","startUrl":"https://127.0.0.1/start"}"""
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _services.DisposeAsync();
        await _store.DisposeAsync();
        _home.Delete(recursive: true);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("role")]
    [InlineData("sso")]
    public async Task Node_backs_up_with_a_role(string? profile)
    {
        await using var cluster = ProcessCluster.Create(0, _ => ["--backup-to", "s3://bucket/backups"], _ => VariablesOf(profile));

        cluster.StartAll();

        await cluster.WaitUntilAsync("the backup has ended", () => HasBackup() || cluster.Logs.Contains("Earlier backups are kept"));
        HasBackup().Should().BeTrue(cluster.Logs);

        bool HasBackup() => _store.Keys.Any(key => key.EndsWith(".list", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("other-role", "*the credentials cannot be obtained*role/other*not authorized*")]
    [InlineData("signed-out", "*the credentials cannot be obtained*aws sso login*")]
    [InlineData("misspelled", "*the credentials cannot be obtained*misspelled*")]
    [InlineData("", "*there are no credentials. Set AWS_ACCESS_KEY_ID*")]
    public async Task Failure_to_obtain_credentials_is_explained(string profile, string error)
    {
        using var tool = DistDbProcess.Start(_home.FullName, VariablesOf(profile), "backup", "--check", "--from", "s3://bucket/backups");

        (await tool.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().NotBe(0);

        tool.Errors.Should().Match(error);
    }

    /// <param name="profile">The profile; empty for none, and null for a web identity.</param>
    private Dictionary<string, string> VariablesOf(string? profile) =>
        new()
        {
            ["HOME"] = _home.FullName,
            ["AWS_REGION"] = "us-east-1",
            ["AWS_ENDPOINT_URL"] = _services.Urls.Single(),
            ["AWS_ENDPOINT_URL_S3"] = _store.Address,
            ["AWS_ACCESS_KEY_ID"] = "",
            ["AWS_PROFILE"] = profile ?? "",
            ["AWS_ROLE_ARN"] = profile is null ? Role : "",
            ["AWS_WEB_IDENTITY_TOKEN_FILE"] = profile is null ? Path.Combine(_home.FullName, "token") : "",

            // If a client ignored the endpoint, its request would end here instead of at Amazon.
            ["HTTPS_PROXY"] = _services.Urls.Single(),
            ["https_proxy"] = _services.Urls.Single(),
        };

    /// <summary>Answers as the Security Token Service and IAM Identity Center do.</summary>
    private static async Task AnswerAsync(HttpContext context)
    {
        var (request, expiry) = (context.Request, DateTimeOffset.UtcNow.AddHours(1));
        if (request.Headers["x-amz-sso_bearer_token"] == "signed-in")
        {
            await context.Response.WriteAsync(
                $$$"""
                {"roleCredentials":{"accessKeyId":"ROLE","secretAccessKey":"s","sessionToken":"t",
                "expiration":{{{expiry.ToUnixTimeMilliseconds()}}}}}
                """
            );
            return;
        }

        var form = request.HasFormContentType ? await request.ReadFormAsync() : FormCollection.Empty;
        var isKnown =
            form["WebIdentityToken"] == "token-of-the-pod"
            || $"{request.Headers.Authorization}".Contains("Credential=USER/", StringComparison.Ordinal);
        if (!isKnown || form["RoleArn"] != Role)
        {
            context.Response.StatusCode = 403;
            await context.Response.WriteAsync(
                "<ErrorResponse><Error><Code>AccessDenied</Code><Message>The caller is not authorized</Message></Error></ErrorResponse>"
            );
            return;
        }

        await context.Response.WriteAsync(
            $"""
            <{form["Action"]}Response><{form["Action"]}Result><Credentials>
            <AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
            <Expiration>{expiry.UtcDateTime:s}Z</Expiration>
            </Credentials></{form["Action"]}Result></{form["Action"]}Response>
            """,
            Encoding.UTF8
        );
    }
}
