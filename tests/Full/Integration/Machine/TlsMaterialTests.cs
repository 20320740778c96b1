using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using DistDb.Data.Core;
using DistDb.Node.Machine.Tls;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Machine;

/// <summary>Invalid files are rejected with a clear error. Clients accept valid certificates and no others.</summary>
public sealed class TlsMaterialTests : IDisposable
{
    private readonly TestAuthority _authority = new();

    public void Dispose() => _authority.Dispose();

    [Fact]
    public void TLS_is_optional()
    {
        var none = TlsMaterial.Load(TlsFiles.None, "localhost");
        none.ServerOptions.Should().BeNull();
        none.Trust.Should().BeSameAs(CertificateTrust.OfSystem);
        none.Describe().Should().BeEmpty();
    }

    [Fact]
    public void Valid_certificates_are_described()
    {
        _authority.Issue();
        var material = TlsMaterial.Load(_authority.Files, "127.0.0.1");
        material.ServerOptions.Should().NotBeNull();
        material
            .Describe()
            .Should()
            .SatisfyRespectively(
                certificate => certificate.Should().Contain(_authority.CertificatePath).And.Contain("localhost, 127.0.0.1, ::1"),
                ca => ca.Should().Contain(_authority.CaPath)
            );
    }

    [Theory]
    [InlineData("no certificate", "node.pem", "Could not find")]
    [InlineData("no key", "node.key", "Could not find")]
    [InlineData("no CA", "ca.pem", "Could not find")]
    [InlineData("a folder", "node.pem", "cannot be read")]
    [InlineData("an empty certificate", "node.pem", "no PEM certificate")]
    [InlineData("a damaged certificate", "node.pem", "damaged")]
    [InlineData("an empty key", "node.key", "not a PEM private key")]
    [InlineData("a damaged key", "node.key", "not a PEM private key")]
    [InlineData("another's key", "node.key", "does not match the certificate (CN=node)")]
    [InlineData("a locked key", "node.key", "passphrase")]
    [InlineData("an empty CA", "ca.pem", "no PEM certificate")]
    [InlineData("another CA", "node.pem", "not signed by a CA trusted by")]
    [InlineData("an expired one", "node.pem", "expired on")]
    [InlineData("one for tomorrow", "node.pem", "not valid before")]
    [InlineData("another host's", "node.pem", "for db.example.org, not for 127.0.0.1")]
    public void Invalid_TLS_files_are_rejected_with_a_reason(string what, string file, string reason)
    {
        using var other = new TestAuthority("Other CA");
        other.Issue();
        _authority.Issue();
        switch (what)
        {
            case "no certificate" or "no key" or "no CA":
                File.Delete(Path.Combine(_authority.Folder, file));
                break;
            case "a folder":
                File.Delete(_authority.CertificatePath);
                Directory.CreateDirectory(_authority.CertificatePath);
                break;
            case "an empty certificate" or "an empty key" or "an empty CA":
                File.WriteAllText(Path.Combine(_authority.Folder, file), "");
                break;
            case "a damaged certificate" or "a damaged key":
                var path = Path.Combine(_authority.Folder, file);
                var text = File.ReadAllText(path);
                File.WriteAllText(path, text[..60] + text[80..]);
                break;
            case "another's key":
                File.Copy(other.KeyPath, _authority.KeyPath, overwrite: true);
                break;
            case "a locked key":
                File.WriteAllText(_authority.KeyPath, "-----BEGIN ENCRYPTED PRIVATE KEY-----\n");
                break;
            case "another CA":
                File.Copy(other.CaPath, _authority.CaPath, overwrite: true);
                break;
            case "an expired one":
                Write(_authority.Create([], from: -20, to: -10));
                break;
            case "one for tomorrow":
                Write(_authority.Create([], from: 1));
                break;
            case "another host's":
                Write(_authority.Create(["db.example.org"]));
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(what), what, null);
        }

        var load = () => TlsMaterial.Load(_authority.Files, "127.0.0.1");
        load.Should().Throw<InvalidDataException>().Which.Message.Should().Contain(file).And.Contain(reason).And.NotContain("\n");
    }

    [Theory]
    [InlineData("127.0.0.1", null)]
    [InlineData("localhost", null)]
    [InlineData("127.0.0.2", "its certificate is for localhost, 127.0.0.1, ::1, not for 127.0.0.2")]
    public async Task Certificates_must_match_the_host_name(string host, string? refusal)
    {
        _authority.Issue();
        (await RefusalAsync(TlsMaterial.Load(_authority.Files, "127.0.0.1"), _authority.Trust, host)).Should().Be(refusal);
    }

    [Fact]
    public async Task Only_the_configured_CA_is_trusted()
    {
        _authority.Issue();
        using var other = new TestAuthority("Other CA");
        var material = TlsMaterial.Load(_authority.Files, "127.0.0.1");
        (await RefusalAsync(material, other.Trust))
            .Should()
            .Be($"its certificate (CN=node, signed by CN=Test CA) is not signed by a CA trusted by {other.CaPath}");
        (await RefusalAsync(material, CertificateTrust.OfSystem))
            .Should()
            .Contain("not signed by a CA trusted by the operating system")
            .And.Contain("--ca");
        File.WriteAllText(other.CaPath, other.Pem + "\n" + _authority.Pem);
        (await RefusalAsync(material, other.Trust))
            .Should()
            .BeNull("a file may have several, so that they can be changed one after the other");
    }

    [Fact]
    public async Task Intermediate_certificates_are_sent()
    {
        Write(_authority.Create([], through: true));
        (await RefusalAsync(TlsMaterial.Load(_authority.Files, "127.0.0.1"), _authority.Trust)).Should().BeNull();
    }

    [Theory]
    [InlineData(365, 365)]
    [InlineData(3650, 730)]
    public void Validity_ends_with_the_certificate_or_its_CA(int certificateDays, int days)
    {
        Write(_authority.Create([], to: certificateDays));

        var material = TlsMaterial.Load(_authority.Files, "127.0.0.1");

        material.ExpiresAt.Should().BeCloseTo(DateTimeOffset.UtcNow.AddDays(days), TimeSpan.FromDays(2));
    }

    [Fact]
    public async Task Certificates_that_expire_after_loading_are_rejected()
    {
        Write(_authority.Create([], to: 2.0 / 86_400));
        var material = TlsMaterial.Load(_authority.Files, "127.0.0.1");
        while (DateTime.Now <= material.Certificate!.NotAfter)
        {
            await Task.Delay(20);
        }

        (await RefusalAsync(material, _authority.Trust)).Should().Contain("(CN=node, signed by CN=Test CA) expired on");
    }

    /// <summary>Connects to a server with this certificate. Returns null if it is accepted, otherwise the reason.</summary>
    private static async Task<string?> RefusalAsync(TlsMaterial server, CertificateTrust trust, string host = "127.0.0.1")
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var dialled = new TcpClient();
        await dialled.ConnectAsync(IPAddress.Loopback, ((IPEndPoint)listener.LocalEndpoint).Port);
        using var accepted = await listener.AcceptTcpClientAsync();
        await using var client = new SslStream(dialled.GetStream());
        await using var acceptor = new SslStream(accepted.GetStream());
        var accepting = acceptor.AuthenticateAsServerAsync(server.ServerOptions!);
        var options = trust.CreateClientOptions();
        options.TargetHost = host;
        try
        {
            await client.AuthenticateAsClientAsync(options);
            await accepting;
            return null;
        }
        catch (AuthenticationException e) when (e.GetBaseException() is CertificateRefusedException refusal)
        {
            dialled.Close();
            await accepting.ContinueWith(_ => { }, TaskScheduler.Default);
            return refusal.Message;
        }
    }

    private void Write((string Certificate, string Key) pair)
    {
        File.WriteAllText(_authority.CertificatePath, pair.Certificate);
        File.WriteAllText(_authority.KeyPath, pair.Key);
    }
}
