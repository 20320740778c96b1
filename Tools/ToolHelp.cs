using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;

namespace DistDb.Tools;

/// <summary>
/// Extends <c>--help</c>. Options with a <see cref="HelpHeading"/> are listed under it, after the others. The text after the first empty
/// line of a command's description, such as examples, is shown at the end of the command's own help, but not in the list of all commands.
/// </summary>
internal sealed class ToolHelp(HelpAction usual, IReadOnlyDictionary<Command, string> more) : SynchronousCommandLineAction
{
    /// <summary>The additional help text of each command, if it has one.</summary>
    public IReadOnlyDictionary<Command, string> More => more;

    public override int Invoke(ParseResult parseResult)
    {
        var command = parseResult.CommandResult.Command;
        var output = parseResult.InvocationConfiguration.Output;
        if (command is RootCommand root)
        {
            WriteOverview(root, output);
            return ExitCode.Success;
        }

        var groups = command.Options.Where(option => !option.Hidden).ToLookup(HelpHeading.Of);
        SetHidden(true);
        var exitCode = usual.Invoke(parseResult);
        SetHidden(false);
        foreach (var group in groups.Where(group => group.Key is not null))
        {
            output.WriteLine($"{group.Key}:");
            output.WriteLine(Format(group));
            output.WriteLine();
        }

        if (more.TryGetValue(command, out var text))
        {
            output.WriteLine(text);
            output.WriteLine();
        }

        return exitCode;

        void SetHidden(bool isHidden)
        {
            foreach (var option in groups.Where(group => group.Key is not null).SelectMany(group => group))
            {
                option.Hidden = isHidden;
            }
        }
    }

    /// <summary>Installs this help for a command and all its subcommands.</summary>
    public static void AddTo(Command root)
    {
        var more = new Dictionary<Command, string>();
        Split(root, more);
        foreach (var option in root.Options.OfType<HelpOption>().Where(option => option.Action is HelpAction))
        {
            option.Action = new ToolHelp((HelpAction)option.Action!, more);
        }
    }

    /// <summary>Lists the program's commands by task. The usual help can only show one list.</summary>
    private static void WriteOverview(RootCommand root, TextWriter output)
    {
        var commands = root.Subcommands.Where(command => !command.Hidden).ToArray();
        var width = commands.Max(command => UsageOf(command).Length);
        output.WriteLine(root.Description);
        output.WriteLine();
        output.WriteLine("Usage:");
        output.WriteLine("  distdb <command> [options]");
        output.WriteLine("  distdb <command> --help, or distdb help <command>");
        output.WriteLine("  distdb --version, or distdb version");
        foreach (var group in commands.GroupBy(HelpHeading.Of))
        {
            output.WriteLine();
            output.WriteLine($"{group.Key ?? "Commands"}:");
            foreach (var command in group)
            {
                output.WriteLine($"  {UsageOf(command).PadRight(width)}  {command.Description}");
            }
        }

        static string UsageOf(Command command) =>
            command.Name + string.Concat(command.Arguments.Where(a => a.Arity.MinimumNumberOfValues > 0).Select(a => $" <{a.Name}>"));
    }

    /// <summary>Formats options like the usual help, by taking the last section of the help for a command that has only these.</summary>
    private string Format(IEnumerable<Option> options)
    {
        var command = new Command("group")
        {
            new HelpOption
            {
                Hidden = true,
                Action = new HelpAction { MaxWidth = usual.MaxWidth },
            },
        };
        command.AddRange(options);

        using var help = new StringWriter { NewLine = "\n" };
        _ = command.Parse("--help").Invoke(new() { Output = help });
        var section = help.ToString().TrimEnd().Split("\n\n")[^1];
        return section[(section.IndexOf('\n', StringComparison.Ordinal) + 1)..];
    }

    private static void Split(Command command, Dictionary<Command, string> more)
    {
        if (command.Description?.Split("\n\n", 2) is [var first, var rest])
        {
            command.Description = first;
            more[command] = rest;
        }

        foreach (var below in command.Subcommands)
        {
            Split(below, more);
        }
    }
}
