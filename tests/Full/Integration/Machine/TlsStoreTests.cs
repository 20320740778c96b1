using DistDb.Node.Machine.Tls;
using DistDb.Tests.Support;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Integration.Machine;

/// <summary>Certificate files that change while a node is running. Each check represents one second.</summary>
public sealed class TlsStoreTests : IDisposable, ILogger<TlsStore>
{
    private readonly TestAuthority _authority = new();
    private readonly TlsStore _store;
    private readonly string _first;
    private readonly List<string> _log = [];

    public TlsStoreTests()
    {
        _first = _authority.Issue();
        _store = new(TlsMaterial.Load(_authority.Files, "127.0.0.1"), this);
    }

    private string Serial => _store.Current.Certificate!.SerialNumber;

    public void Dispose()
    {
        _store.Dispose();
        _authority.Dispose();
    }

    [Fact]
    public void Unchanged_certificates_are_not_reloaded()
    {
        var before = _store.Current;
        File.SetLastWriteTimeUtc(_authority.CertificatePath, DateTime.UtcNow.AddHours(1));
        Look(3);
        _store.Current.Should().BeSameAs(before);
        _log.Should().BeEmpty();
    }

    [Fact]
    public void New_certificates_are_used_after_two_unchanged_checks()
    {
        var second = _authority.Issue();
        Look(1);
        Serial.Should().Be(_first, "it may be half written");
        Look(1);
        Serial.Should().Be(second);
        Look(3);
        _log.Should().ContainSingle().Which.Should().Contain("new connections use certificate");
    }

    [Fact]
    public void HTTP_clients_use_the_current_certificates()
    {
        using var http = new NodeHttpClient(_store);
        var before = http.Current;
        Look(1);
        http.Current.Should().BeSameAs(before);
        _authority.Issue();
        Look(2);
        http.Current.Should().NotBeSameAs(before);
    }

    [Fact]
    public void Replacing_certificate_and_key_one_after_the_other_logs_no_warning()
    {
        var (certificate, key) = _authority.Create([]);
        File.WriteAllText(_authority.CertificatePath, certificate);
        Look(1);
        File.WriteAllText(_authority.KeyPath, key);
        Look(2);
        Serial.Should().Be(TestAuthority.SerialOf(certificate));
        _log.Should().ContainSingle().Which.Should().Contain("new connections use");
    }

    [Fact]
    public void Certificates_replaced_with_symbolic_links_are_reloaded()
    {
        // Like Kubernetes: the files are links into a folder that is itself a link.
        foreach (var version in (string[])["old", "new"])
        {
            Directory.CreateDirectory(Path.Combine(_authority.Folder, version));
        }

        File.Move(_authority.CertificatePath, Path.Combine(_authority.Folder, "old", "node.pem"));
        File.Move(_authority.KeyPath, Path.Combine(_authority.Folder, "old", "node.key"));
        var data = Path.Combine(_authority.Folder, "data");
        Directory.CreateSymbolicLink(data, "old");
        File.CreateSymbolicLink(_authority.CertificatePath, "data/node.pem");
        File.CreateSymbolicLink(_authority.KeyPath, "data/node.key");
        Look(3);
        Serial.Should().Be(_first);

        var (certificate, key) = _authority.Create([]);
        File.WriteAllText(Path.Combine(_authority.Folder, "new", "node.pem"), certificate);
        File.WriteAllText(Path.Combine(_authority.Folder, "new", "node.key"), key);
        Directory.Delete(data);
        Directory.CreateSymbolicLink(data, "new");
        Look(2);
        Serial.Should().Be(TestAuthority.SerialOf(certificate));
        _log.Should().ContainSingle();
    }

    [Fact]
    public void Invalid_new_certificates_are_reported_once_and_not_used()
    {
        File.WriteAllText(_authority.KeyPath, _authority.Create([]).Key);
        Look(5);
        Serial.Should().Be(_first);
        _log.Should()
            .ContainSingle()
            .Which.Should()
            .Contain("have changed but cannot be used")
            .And.Contain("does not match the certificate")
            .And.Contain("remains in use");

        File.Delete(_authority.CertificatePath);
        Look(5);
        Serial.Should().Be(_first);
        _log.Should().HaveCount(2);
        _log[1].Should().Contain("Could not find").And.Contain("remains in use");

        var third = _authority.Issue();
        Look(2);
        Serial.Should().Be(third);
        _log.Should().HaveCount(3);
    }

    [Fact]
    public void CA_changes_are_detected()
    {
        using var other = new TestAuthority("Other CA");
        File.WriteAllText(_authority.CaPath, other.Pem);
        Look(3);
        _log.Should().ContainSingle().Which.Should().Contain("not signed by a CA", "peers would not accept the certificate");

        var before = _store.Current.Trust;
        File.WriteAllText(_authority.CaPath, other.Pem + "\n" + _authority.Pem);
        Look(2);
        _store.Current.Trust.Should().NotBeSameAs(before);
    }

    [Fact]
    public void Expiring_certificates_are_reported_once_per_day()
    {
        var end = new DateTimeOffset(_store.Current.Certificate!.NotAfter);
        _store.WarnIfExpiring(end.AddDays(-8));
        _log.Should().BeEmpty();
        _store.WarnIfExpiring(end.AddDays(-6));
        _store.WarnIfExpiring(end.AddDays(-5.5));
        _log.Should().ContainSingle().Which.Should().Contain(_authority.CertificatePath);
        _store.WarnIfExpiring(end.AddDays(-4));
        _log.Should().HaveCount(2);
    }

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => _log.Add(formatter(state, exception));

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    private void Look(int times)
    {
        for (var i = 0; i < times; i++)
        {
            _store.Look();
        }
    }
}
