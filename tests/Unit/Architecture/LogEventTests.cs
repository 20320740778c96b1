using System.Reflection;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Each log event has a unique ID, by which docs/log-events.md lists it.</summary>
public sealed class LogEventTests
{
    /// <summary>The log events of all parts of a node.</summary>
    internal static List<LoggerMessageAttribute> Events { get; } =
    [
        .. NodeAssemblies
            .All.SelectMany(assembly => assembly.GetTypes())
            .SelectMany(t =>
                t.GetMethods(
                    BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly
                )
            )
            .Select(m => m.GetCustomAttribute<LoggerMessageAttribute>())
            .OfType<LoggerMessageAttribute>(),
    ];

    [Fact]
    public void Log_events_have_unique_ids()
    {
        Events.Should().HaveCountGreaterThan(30);
        Events.Select(e => e.EventId).Should().OnlyHaveUniqueItems().And.OnlyContain(id => id > 0);
    }
}
