using DistDb.Node.Telemetry;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Telemetry;

public sealed class BackgroundTaskTests
{
    [Fact]
    public async Task Only_failures_are_logged()
    {
        var logger = new Messages();
        await Task.CompletedTask.LogFailureAsync(logger, "Completing");
        await Task.FromCanceled(new(canceled: true)).LogFailureAsync(logger, "Stopping");
        await Task.FromException(new FormatException()).LogFailureAsync(logger, "Parsing");
        logger.All.Should().ContainSingle().Which.Should().StartWith("Parsing failed");
    }

    private sealed class Messages : ILogger
    {
        public List<string> All { get; } = [];

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => All.Add(formatter(state, exception));
    }
}
