using DistDb.Node.Machine.Telemetry;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Unit.Machine;

public sealed class LogLevelsTests
{
    [Theory]
    [InlineData("debug", LogLevel.Debug)]
    [InlineData("Information", LogLevel.Information)]
    [InlineData("critical", LogLevel.Critical)]
    [InlineData("none", null)]
    [InlineData("2", null)]
    [InlineData("", null)]
    [InlineData(null, null)]
    public void Log_levels_are_parsed_by_name(string? name, LogLevel? level) => LogLevels.Find(name).Should().Be(level);

    [Fact]
    public void Log_level_changes_take_effect_immediately()
    {
        var levels = new LogLevels(LogLevel.Information);
        levels.Allow("DistDb.Node", LogLevel.Debug).Should().BeFalse();
        levels.Allow("DistDb.Node", LogLevel.Information).Should().BeTrue();
        levels.Minimum = LogLevel.Debug;
        levels.Allow("DistDb.Node", LogLevel.Debug).Should().BeTrue();
        levels.Minimum = LogLevel.Error;
        levels.Allow("DistDb.Node", LogLevel.Warning).Should().BeFalse();
    }

    [Theory]
    [InlineData("Microsoft.AspNetCore.Routing", LogLevel.Information, false)]
    [InlineData("Microsoft.AspNetCore.Routing", LogLevel.Warning, true)]
    [InlineData("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.Error, false)]
    [InlineData("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.Critical, true)]
    [InlineData("Microsoft.Extensions.Diagnostics.HealthChecks.DefaultHealthCheckService", LogLevel.Error, false)]
    public void Web_server_messages_are_filtered_at_every_level(string category, LogLevel level, bool isWritten) =>
        new LogLevels(LogLevel.Trace).Allow(category, level).Should().Be(isWritten);
}
