using System.CommandLine;
using System.Runtime.CompilerServices;

namespace DistDb.Tools;

/// <summary>The headings under which <c>--help</c> lists options and commands.</summary>
internal static class HelpHeading
{
    private static readonly ConditionalWeakTable<Symbol, string> _headings = [];

    /// <summary>Adds options to a command, and lists them under a heading.</summary>
    public static void Add(this Command command, string heading, IEnumerable<Option> options)
    {
        foreach (var option in options)
        {
            command.Add(option);
            _headings.AddOrUpdate(option, heading);
        }
    }

    /// <summary>Adds options without a heading.</summary>
    public static void AddRange(this Command command, IEnumerable<Option> options) => options.ToList().ForEach(command.Add);

    /// <summary>Adds commands to the program, and lists them under a heading.</summary>
    public static void Add(this RootCommand root, string heading, IEnumerable<Command> commands)
    {
        foreach (var command in commands)
        {
            root.Add(command);
            _headings.AddOrUpdate(command, heading);
        }
    }

    /// <summary>The heading of an option or command; null for the usual one.</summary>
    public static string? Of(Symbol symbol) => _headings.TryGetValue(symbol, out var heading) ? heading : null;
}
