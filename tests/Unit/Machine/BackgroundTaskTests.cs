using DistDb.Node.Machine.Telemetry;
using Microsoft.Extensions.Logging.Testing;

namespace DistDb.Tests.Unit.Machine;

public sealed class BackgroundTaskTests
{
    [Fact]
    public async Task Only_failures_are_logged()
    {
        var logger = new FakeLogger();
        await Task.CompletedTask.LogFailureAsync(logger, "Completing");
        await Task.FromCanceled(new(canceled: true)).LogFailureAsync(logger, "Stopping");
        await Task.FromException(new FormatException()).LogFailureAsync(logger, "Parsing");
        logger.Collector.GetSnapshot().Should().ContainSingle().Which.Message.Should().StartWith("Parsing failed");
    }
}
