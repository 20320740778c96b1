using System.CommandLine;
using System.Runtime.CompilerServices;

namespace DistDb.Tools.NodeCommands;

/// <summary>The headings under which <c>--help</c> lists options.</summary>
internal static class OptionHeading
{
    private static readonly ConditionalWeakTable<Option, string> _headings = [];

    /// <summary>Adds options to a command, and lists them under a heading.</summary>
    public static void Add(this Command command, string heading, IEnumerable<Option> options)
    {
        foreach (var option in options)
        {
            command.Add(option);
            _headings.AddOrUpdate(option, heading);
        }
    }

    /// <summary>The heading of an option; null for the usual one.</summary>
    public static string? Of(Option option) => _headings.TryGetValue(option, out var heading) ? heading : null;
}
