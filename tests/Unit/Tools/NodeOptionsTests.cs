using System.CommandLine;
using System.CommandLine.Parsing;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Machine.Telemetry;
using DistDb.Tools.NodeCommands;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Unit.Tools;

/// <summary>Each option of <c>master</c> and <c>node</c> arrives in its setting.</summary>
public sealed class NodeOptionsTests : IDisposable
{
    private const string Secret = "a secret that is long enough";
    private const string Token = "a-token-that-is-long-enough";
    private const string Backups = "--backup-to \"{folder}backups\"";
    private const string Archive = "--archive \"{folder}archive\"";

    /// <summary>The first option of each command line is tested; it requires the others.</summary>
    private static readonly Dictionary<string, (Func<NodeSettings, object?> Setting, object Expected)> _cases = new()
    {
        ["--host 127.0.0.1"] = (s => s.Location.Host, "127.0.0.1"),
        ["--base-port 9000"] = (s => s.Location.Port, 9001),
        ["--timeout 9s"] = (s => s.Replication.RequestTimeout, TimeSpan.FromSeconds(9)),
        ["--max-timeout 2h"] = (s => s.Replication.RequestTimeoutMax, TimeSpan.FromHours(2)),
        ["--max-body 16000001"] = (s => s.Http.BodyBytesMax, 16_000_001),
        ["--max-requests 4001"] = (s => s.Http.RequestsMax, 4001),
        ["--max-connections 9001"] = (s => s.Http.ConnectionsMax, 9001),
        ["--max-connections-per-address 90"] = (s => s.Http.ConnectionsPerAddressMax, 90),
        ["--request-memory 130000001"] = (s => s.Http.RequestMemoryBytes, 130_000_001),
        ["--max-pending 9991"] = (s => s.Replication.Writes.PendingWritesMax, 9991),
        ["--max-pending-bytes 130000002"] = (s => s.Replication.Writes.PendingBytesMax, 130_000_002),
        ["--max-outbox 130000003"] = (s => s.Replication.Offline.OutboxBytesMax, 130_000_003),
        ["--continue-after-conflict"] = (s => s.Replication.Offline.ContinuesAfterConflict, true),
        ["--readers 1021"] = (s => s.Database.ReaderCount, 1021),
        ["--max-result 60000001"] = (s => s.Database.ResultBytesMax, 60_000_001),
        ["--max-database 900000001"] = (s => s.Database.DatabaseBytesMax, 900_000_001),
        ["--statement-memory 200000001"] = (s => s.Database.StatementMemoryBytesMax, 200_000_001),
        ["--open-databases 901"] = (s => s.Database.OpenDatabasesMax, 901),
        ["--compact-when 25%"] = (s => s.Database.FreePercentMax, 25),
        ["--log-tail 9002"] = (s => s.Replication.Log.TailEntriesMax, 9002),
        ["--log-tail-bytes 60000002"] = (s => s.Replication.Log.TailBytesMax, 60_000_002),
        ["--transaction-idle 4s"] = (s => s.Replication.Transactions.Idle, TimeSpan.FromSeconds(4)),
        ["--transaction-timeout 29s"] = (s => s.Replication.Transactions.Timeout, TimeSpan.FromSeconds(29)),
        ["--lock-silence 3s"] = (s => s.Replication.Transactions.LockSilence, TimeSpan.FromSeconds(3)),
        ["--drain-timeout 4s"] = (s => s.Replication.Transactions.DrainTimeout, TimeSpan.FromSeconds(4)),
        ["--shutdown-delay 7s"] = (s => s.Http.ShutdownDelay, TimeSpan.FromSeconds(7)),
        ["--transaction-lifetime 9m"] = (s => s.Replication.Transactions.Lifetime, TimeSpan.FromMinutes(9)),
        ["--verify-every 50m"] = (s => s.Replication.Maintenance.VerifyInterval, TimeSpan.FromMinutes(50)),
        ["--scrub-every 3d"] = (s => s.Replication.Maintenance.ScrubInterval, TimeSpan.FromDays(3)),
        ["--analyze-every 55m"] = (s => s.Replication.Maintenance.AnalyzeInterval, TimeSpan.FromMinutes(55)),
        ["--postpone-upgrade"] = (s => s.Replication.Maintenance.PostponesUpgrade, true),
        ["--remove-dead-after 2h"] = (s => s.Replication.Maintenance.RemoveDeadAfter, TimeSpan.FromHours(2)),
        ["--schema-changes forward"] = (s => s.Replication.SchemaPolicy, SchemaPolicy.Forward),
        [Backups] = (s => Path.GetFileName(s.Backups?.Target), "backups"),
        [$"--backup-every 40m {Backups}"] = (s => s.Backups?.Interval, TimeSpan.FromMinutes(40)),
        [$"--backup-keep 11 {Backups}"] = (s => s.Backups?.KeptCount, 11),
        [$"--backup-keep-age 8d {Backups}"] = (s => s.Backups?.KeptAge, TimeSpan.FromDays(8)),
        [$"--backup-key-file \"{{folder}}key\" {Backups}"] = (s => Path.GetFileName(s.Backups?.Keys?.Path), "key"),
        [$"--allow-unencrypted --backup-key-file \"{{folder}}key\" {Backups}"] = (s => s.Backups?.Keys?.AllowsUnencrypted, true),
        [Archive] = (s => Path.GetFileName(s.Archive?.Target), "archive"),
        [$"--archive-every 7s {Archive}"] = (s => s.Archive?.Interval, TimeSpan.FromSeconds(7)),
        [$"--archive-prune {Archive} {Backups}"] = (s => s.Backups?.PrunesArchive, true),
        ["--restore-from old.tar"] = (s => Path.GetFileName(s.Restore?.Source), "old.tar"),
        [$"--at 7 --restore-from old.tar {Archive}"] = (s => s.Restore?.Target?.ToString(), "entry 7"),
        ["--timeline 5f1c07d2 --restore-from old.tar"] = (s => s.Restore?.Timeline, "5f1c07d2"),
        ["--history 90001"] = (s => s.Replication.Writes.HistoryRowsMax, 90_001),
        ["--changes-age 12h"] = (s => s.Replication.Writes.ChangesAgeMax, TimeSpan.FromHours(12)),
        ["--history-age 20d"] = (s => s.Replication.Writes.HistoryAgeMax, TimeSpan.FromDays(20)),
        ["--log-reads"] = (s => s.Replication.Writes.RecordsReads, true),
        ["--changes-bytes 16000003"] = (s => s.Replication.Writes.ChangesBytesMax, 16_000_003),
        ["--log-format json"] = (s => s.LogFormat, LogFormat.Json),
        ["--log-level debug"] = (s => s.LogLevel, LogLevel.Debug),
        ["--cluster-secret-file \"{folder}secret\""] = (s => Path.GetFileName(s.Secrets.ClusterSecretFile), "secret"),
        ["--token-file \"{folder}token\""] = (s => s.Secrets.InitialToken, Token),
    };

    /// <summary>System tests check the effects of these options, which need other nodes, certificates or a compiled extension.</summary>
    private static readonly string[] _testedWithProcesses =
    [
        .. "--data --port --peers --advertise --dns-server --join --rebuild --read-replica --stateful-set".Split(' '),
        .. "--cert --key --ca --allow-http --extensions".Split(' '),
    ];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-options-");
    private readonly NodeOptions _options = new();
    private readonly Command _command = new("node");

    public NodeOptionsTests()
    {
        _options.AddTo(_command);
        File.WriteAllText(Path.Combine(_folder.FullName, "secret"), Secret);
        File.WriteAllText(Path.Combine(_folder.FullName, "token"), Token);
        File.WriteAllText(Path.Combine(_folder.FullName, "key"), new string('7', 64));
    }

    public static TheoryData<string> CommandLines => [.. _cases.Keys];

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(CommandLines))]
    public void An_option_changes_its_setting(string commandLine)
    {
        var (setting, expected) = _cases[commandLine];
        var filled = commandLine.Replace("{folder}", _folder.FullName + Path.DirectorySeparatorChar, StringComparison.Ordinal);
        string[] arguments = [.. CommandLineParser.SplitCommandLine(filled)];

        setting(Read(arguments)).Should().Be(expected);

        var others = arguments.Skip(1).SkipWhile(argument => !argument.StartsWith("--", StringComparison.Ordinal));
        setting(Read(others)).Should().NotBe(expected, "the default value would prove nothing");
    }

    [Fact]
    public void Every_option_is_tested() =>
        _command
            .Options.Where(option => !option.Hidden)
            .Select(option => option.Name)
            .Should()
            .BeEquivalentTo(_cases.Keys.Select(commandLine => commandLine.Split(' ')[0]).Concat(_testedWithProcesses));

    [Theory]
    [InlineData("--max-body 10", "--max-body is 10; it must be from 1 KiB to 64 MiB.")]
    [InlineData("--max-database 5", "--max-database is 5; it must be 0 (no limit), or from 1 MiB to 16 TiB.")]
    [InlineData("--statement-memory 1", "--statement-memory is 1; it must be at least 16 MiB.")]
    [InlineData("--readers -1", "--readers is -1; it must be from 1 to 1,024.")]
    [InlineData("--max-requests 4294967297", "--max-requests is 4294967297; it must be from 1 to *")]
    [InlineData("--compact-when 101%", "--compact-when is \"101%\"; it must be from 0% to 100%.")]
    [InlineData("--remove-dead-after 9s", "--remove-dead-after is \"9s\"; use a duration from 10 s to 365 d with a unit *")]
    [InlineData("--timeout 99999999999999999999d", "--timeout is *; use a duration from 1 ms to 1 d *")]
    [InlineData("--schema-changes all", "--schema-changes is \"all\"; it must be master or forward.")]
    [InlineData("--request-memory 20000000", "--request-memory is 20000000; it must be at least twice --max-body*")]
    public void An_invalid_value_is_rejected_with_the_valid_ones(string commandLine, string message) =>
        this.Invoking(_ => Read(commandLine.Split(' '))).Should().Throw<SettingsException>().WithMessage(message);

    [Fact]
    public void A_network_address_needs_TLS_or_an_explicit_option()
    {
        var (secret, token) = (Path.Combine(_folder.FullName, "secret"), Path.Combine(_folder.FullName, "token"));
        string[] arguments = ["--host", "192.0.2.1", "--cluster-secret-file", secret, "--token-file", token];

        this.Invoking(_ => Read(arguments)).Should().Throw<SettingsException>().WithMessage("*--cert*--allow-http*");
        Read([.. arguments, "--allow-http"]).HasTls.Should().BeFalse();
    }

    [Fact]
    public void The_limit_of_an_address_follows_that_of_all_connections() =>
        Read(["--max-connections", "100"]).Http.EffectiveConnectionsPerAddressMax.Should().Be(50);

    [Fact]
    public void The_banner_shows_only_the_settings_that_differ_from_their_defaults()
    {
        StartupBanner.DescribeChanges(Read(["--timeout", "10s"])).Should().NotContain(line => line.StartsWith("setting"));

        var settings = Read("--max-timeout 90m --max-outbox 1610612736 --scrub-every 0 --log-reads".Split(' '));

        StartupBanner
            .DescribeChanges(settings)
            .Should()
            .StartWith([
                "setting     --max-timeout 90 min (default 6 h)",
                "setting     --log-reads on (default off)",
                "setting     --max-outbox 1.5 GiB (default 128 MiB)",
                "setting     --scrub-every off (default 7 d)",
            ]);
    }

    [Fact]
    public void Nodes_compare_the_settings_that_the_leader_applies() =>
        Read(["--history-age", "12h"])
            .DescribeCommon()
            .Should()
            .BeEquivalentTo(
                new Dictionary<string, string>
                {
                    ["--max-database"] = "0",
                    ["--changes-age"] = "30d",
                    ["--changes-bytes"] = "16777216",
                    ["--history"] = "100000",
                    ["--history-age"] = "12h",
                    ["--remove-dead-after"] = "off",
                }
            );

    private NodeSettings Read(IEnumerable<string> arguments)
    {
        var parsed = _command.Parse([.. arguments, "--data", _folder.FullName]);
        parsed.Errors.Should().BeEmpty();
        return _options.Read(parsed, new(1), nodeCount: 2);
    }
}
