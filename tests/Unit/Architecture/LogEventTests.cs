using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using DistDb.Tests.Support;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Each log event has a unique ID and is documented in docs/log-events.md. New events must be added there.</summary>
public sealed partial class LogEventTests
{
    private static readonly List<LoggerMessageAttribute> _events =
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
        _events.Should().HaveCountGreaterThan(30);
        _events.Select(e => e.EventId).Should().OnlyHaveUniqueItems().And.OnlyContain(id => id > 0);
    }

    [Fact]
    public void Documented_log_events_match_the_code()
    {
        var documented = Rows()
            .Matches(Repository.Read("docs/log-events.md"))
            .Select(m =>
                (int.Parse(m.Groups["id"].Value, CultureInfo.InvariantCulture), m.Groups["level"].Value, m.Groups["message"].Value)
            );
        documented.Should().BeEquivalentTo(_events.Select(e => (e.EventId, e.Level.ToString().ToLowerInvariant(), e.Message)));
    }

    [GeneratedRegex(@"^\| (?<id>\d+) \| (?<level>\w+) \| (?<message>.*) \|$", RegexOptions.Multiline)]
    private static partial Regex Rows();
}
