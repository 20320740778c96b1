using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Integration.Transport.TransportNode;

namespace DistDb.Tests.Integration.Transport;

/// <summary>A node connects to a peer only at the peer's own address and, with https, only if its certificate is valid.</summary>
public sealed class PeerTlsTests : IDisposable
{
    private readonly TestAuthority _authority = new();

    private PeerTransportOptions Trusting => Options with { CreateTlsOptions = _authority.Trust.CreateClientOptions };

    public void Dispose() => _authority.Dispose();

    [Fact]
    public async Task Peers_with_a_valid_certificate_are_connected()
    {
        await using var one = await CreateAsync(1, certificate: Load(_authority.Create([])));
        await using var zero = await RunAsync(0, [one], options: Trusting);
        one.SetPeers([zero]);
        await Wait.UntilAsync("the link stands", () => zero.IsLinkedTo(one));
        one.Address.Scheme.Should().Be("https");
    }

    [Theory]
    [InlineData("another CA", "signed by CN=Other CA) is not signed by a CA trusted by")]
    [InlineData("none", "CN=node, self-signed) is not signed by a CA trusted by")]
    [InlineData("expired", "expired on")]
    [InlineData("another member", "is for node2.example.org, 192.0.2.2, not for 127.0.0.1")]
    public async Task Peers_with_an_invalid_certificate_are_not_connected(string fault, string reason)
    {
        using var other = new TestAuthority("Other CA");
        using var certificate = fault switch
        {
            "another CA" => Load(other.Create([])),
            "none" => SelfSigned(),
            "expired" => Load(_authority.Create([], from: -20, to: -10)),
            _ => Load(_authority.Create(["node2.example.org", "192.0.2.2"])),
        };
        await using var one = await CreateAsync(1, certificate: certificate);
        await using var zero = await RunAsync(0, [one], options: Trusting);
        await Wait.UntilAsync("the certificate is refused", () => zero.ProblemWith(one)?.Contains(reason) == true);
        zero.IsLinkedTo(one).Should().BeFalse();
        one.Log.Should().BeEmpty("the handshake did not begin");
    }

    [Fact]
    public async Task Peers_recorded_with_https_are_never_contacted_over_http()
    {
        await using var one = await CreateAsync(1);
        await using var zero = await RunAsync(0, [], options: Trusting);
        var secured = new UriBuilder(one.Address) { Scheme = "https" }.Uri;
        zero.Transport.SetPeers(new Dictionary<NodeId, PeerRecord> { [one.Id] = new(secured, one.LogId) }, new Dictionary<NodeId, ulong>());
        await Wait.UntilAsync("it does not speak TLS", () => zero.ProblemWith(one)?.Contains("the TLS connection failed") == true);
        one.Log.Should().BeEmpty("the handshake did not begin");
    }

    [Fact]
    public async Task Peers_that_changed_to_tls_are_connected()
    {
        await using var one = await CreateAsync(1, certificate: Load(_authority.Create([])));
        await using var zero = await RunAsync(0, [], options: Trusting);
        var before = new UriBuilder(one.Address) { Scheme = "http" }.Uri;
        zero.Transport.SetPeers(new Dictionary<NodeId, PeerRecord> { [one.Id] = new(before, one.LogId) }, new Dictionary<NodeId, ulong>());
        one.SetPeers([zero]);
        await Wait.UntilAsync("the link uses TLS", () => zero.IsLinkedTo(one));
    }

    internal static X509Certificate2 Load((string Certificate, string Key) pem) => X509Certificate2.CreateFromPem(pem.Certificate, pem.Key);

    private static X509Certificate2 SelfSigned()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        var request = new CertificateRequest("CN=node", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
    }
}
