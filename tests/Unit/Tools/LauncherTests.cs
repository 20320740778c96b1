using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Tls;
using DistDb.Tools.Launcher;

namespace DistDb.Tests.Unit.Tools;

/// <summary>The parts of <c>distdb cluster</c> that need no process.</summary>
public sealed class LauncherTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-launcher-");

    private TemporaryCertificates Certificates => new(Path.Combine(_folder.FullName, "tls"));

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(0, true)]
    [InlineData(28, true)]
    [InlineData(29.5, false)]
    [InlineData(31, false)]
    public void Certificates_are_kept_while_they_last_another_day(double ageDays, bool isKept)
    {
        Certificates.Ensure(DateTimeOffset.UtcNow.AddDays(-ageDays));
        var ca = File.ReadAllText(Certificates.CaPath);

        Certificates.Ensure(DateTimeOffset.UtcNow);

        (File.ReadAllText(Certificates.CaPath) == ca).Should().Be(isKept);
        ShouldBeValidForANode();
    }

    [Theory]
    [InlineData("ca.pem", "damaged")]
    [InlineData("node.pem", "damaged")]
    [InlineData("ca.pem", null)]
    [InlineData("node.pem", null)]
    [InlineData("node.key", null)]
    public void Damaged_or_missing_certificates_are_replaced(string file, string? content)
    {
        Certificates.Ensure(DateTimeOffset.UtcNow);
        var path = Path.Combine(Certificates.Folder, file);
        File.Delete(path);
        if (content is not null)
        {
            File.WriteAllText(path, content);
        }

        Certificates.Ensure(DateTimeOffset.UtcNow);

        ShouldBeValidForANode();
    }

    [Theory]
    [InlineData(false, @"distdb --data 'it'\''s here' 0=a,1=b ''", "export NAME=a,b")]
    [InlineData(true, "& distdb --data 'it''s here' '0=a,1=b' ''", "$env:NAME = 'a,b'")]
    public void Commands_are_quoted_for_the_shell(bool isPowerShell, string run, string export)
    {
        var shell = new ShellSyntax(isPowerShell);

        shell.Run(["distdb", "--data", "it's here", "0=a,1=b", ""]).Should().Be(run);
        shell.Export("NAME", "a,b").Should().Be(export);
    }

    [Fact]
    public void Advice_for_PowerShell_uses_the_SQL_shell_instead_of_curl()
    {
        using var output = new StringWriter();

        ClusterBanner.WriteAdvice(output, new(1, 9000, new(_folder.FullName), false, false, []), new(IsPowerShell: true));

        output
            .ToString()
            .Should()
            .Contain("$env:DISTDB_URL = 'http://127.0.0.1:9000,http://127.0.0.1:9001'")
            .And.Contain(" shell -c 'SELECT sqlite_version()'")
            .And.NotContain("curl");
    }

    private void ShouldBeValidForANode() =>
        FluentActions
            .Invoking(() => TlsMaterial.Load(new(Certificates.CertificatePath, Certificates.KeyPath, Certificates.CaPath), "127.0.0.1"))
            .Should()
            .NotThrow();
}
