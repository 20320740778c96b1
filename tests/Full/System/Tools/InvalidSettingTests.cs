using System.CommandLine;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Tests.Support;
using DistDb.Tools.NodeCommands;

namespace DistDb.Tests.System.Tools;

/// <summary>Invalid settings are reported at the start, in one line and without secrets.</summary>
public sealed class InvalidSettingTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-settings-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Any_value_of_any_option_is_accepted_or_explained()
    {
        var (command, options) = (new Command("master"), new NodeOptions());
        options.AddTo(command);
        string[] values =
        [
            "",
            " ",
            "-1",
            "0",
            "2147483647",
            "9223372036854775807",
            "99999999999d",
            "NaNs",
            ":",
            "a:99999",
            "[",
            "http://",
            "s3://",
            "/",
        ];
        List<string> faults = [];
        foreach (var option in command.Options.Where(o => o.ValueType != typeof(bool) && o.Name != "--data"))
        {
            foreach (var value in values)
            {
                var parsed = command.Parse(["--data", _folder.FullName, option.Name, value]);
                if (parsed.Errors.Count == 0 && Record.Exception(() => Read(parsed)) is { } e and not SettingsException)
                {
                    faults.Add($"{option.Name} \"{value}\": {e.GetType().Name}");
                }
            }
        }

        string.Join('\n', faults).Should().BeEmpty();
        foreach (var option in (string[])["--max-connections", "--max-pending"])
        {
            Assert.Throws<SettingsException>(() => Read(command.Parse(["--data", _folder.FullName, option, $"{int.MaxValue}"])));
        }

        List<string> Read(ParseResult parsed)
        {
            var settings = options.Read(parsed, new(0), nodeCount: 0);
            return [.. StartupBanner.DescribeBackups(settings), .. StartupBanner.DescribeChanges(settings)];
        }
    }

    [Theory]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=user:hidden@collector", "OTEL_EXPORTER_OTLP_ENDPOINT")]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:1\nOTEL_EXPORTER_OTLP_HEADERS=hidden", "OTEL_EXPORTER_OTLP_HEADERS")]
    [InlineData("DISTDB_BACKUP_TO=s3://bucket\nAWS_ENDPOINT_URL_S3=store", "AWS_")]
    [InlineData("DISTDB_TOKEN hidden", ".env")]
    public async Task Invalid_environment_is_reported_at_the_start(string variables, string named)
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, ".env"), variables);
        using var process = DistDbProcess.Start(
            _folder.FullName,
            new Dictionary<string, string>(),
            "master",
            "0",
            "--port",
            $"{FreePorts.Find(1)}"
        );
        (await process.WaitForExitAsync(TimeSpan.FromSeconds(60))).Should().BeOneOf(1, 2);
        process.Errors.Trim().Should().Contain(named).And.NotContain("hidden").And.NotContain("\n");
    }
}
