using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using System.Runtime.InteropServices;
using DistDb.Data;
using DistDb.Node.Machine.Settings;

namespace DistDb.Tools;

/// <summary>Runs a tool and converts every result to an exit code and at most one line on standard error, without stack traces.</summary>
internal static class ToolRunner
{
    /// <summary>Parses and runs a command line; a usage error prints a few lines and returns exit code 2.</summary>
    public static Task<int> InvokeAsync(Command root, IReadOnlyList<string> arguments, InvocationConfiguration? configuration = null)
    {
        configuration ??= new();
        ToolHelp.AddTo(root);
        var parsed = root.Parse(Normalize(root, arguments));
        var runsCommand = parsed.Action == parsed.CommandResult.Command.Action;
        return parsed.Action is ParseErrorAction || (runsCommand && (FindUnknownOption(parsed) ?? FindMissingValue(parsed)) is not null)
            ? Task.FromResult(ExplainUsage(parsed, configuration))
            : parsed.InvokeAsync(configuration);
    }

    /// <summary>Sets the action of a command.</summary>
    /// <param name="run">The action. It must end soon after it is cancelled. The first Ctrl-C cancels it; a second one ends the
    /// process.</param>
    /// <param name="ownsInterrupts">Whether the command handles Ctrl-C itself.</param>
    public static void SetTool(this Command command, Func<ParseResult, CancellationToken, Task<int>> run, bool ownsInterrupts = false) =>
        command.SetAction(
            async (parsed, outer) =>
            {
                using var interrupt = CancellationTokenSource.CreateLinkedTokenSource(outer);
                using var interrupted = ownsInterrupts ? null : PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
                using var terminated = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
                var cancellation = interrupt.Token;
                try
                {
                    VariableNames.Check(parsed);
                    return await run(parsed, cancellation);
                }
                catch (ToolException e)
                {
                    return Fail(parsed, e.Message, e.ExitCode);
                }
                catch (SettingsException e)
                {
                    return Fail(parsed, e.Message, ExitCode.WrongUsage);
                }
                catch (NodeFailure e)
                {
                    return Fail(parsed, ApiAdvice.ForTools(e), e.UnreachableReason is null ? ExitCode.Failure : ExitCode.Unreachable);
                }
                catch (DistDbException e)
                {
                    var exitCode = e.Code == DistDbException.Unreachable ? ExitCode.Unreachable : ExitCode.Failure;
                    return Fail(parsed, ApiAdvice.ForTools(e), exitCode);
                }
                catch (Exception e) when (e is IOException or InvalidDataException)
                {
                    return Fail(parsed, $"{e.Message.TrimEnd('.')}.", ExitCode.Failure);
                }
                catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
                {
                    return Fail(parsed, "Interrupted.", ExitCode.Failure);
                }

                void Stop(PosixSignalContext signal)
                {
                    if (!interrupt.IsCancellationRequested)
                    {
                        signal.Cancel = true;
                        interrupt.Cancel();
                    }
                }
            }
        );

    /// <summary>
    /// Returns an error message if an option is followed by another option instead of its value, or null. The parser uses the second option
    /// as the value, so <c>--null $EMPTY --preview</c> would import the file.
    /// </summary>
    public static string? FindMissingValue(ParseResult parsed)
    {
        string[] names = ["--help", .. parsed.CommandResult.Command.Options.SelectMany(option => option.Aliases.Append(option.Name))];
        return (
            from result in parsed.CommandResult.Children.OfType<OptionResult>()
            from token in result.Tokens
            where names.Contains(token.Value)
            select $"{result.Option.Name} needs a value, but is followed by the option {token.Value}."
        ).FirstOrDefault();
    }

    /// <summary>Accepts forms that users know from other programs: <c>help [command]</c>, <c>token help</c> and <c>version</c>.</summary>
    private static string[] Normalize(Command root, IReadOnlyList<string> arguments)
    {
        return arguments.ToArray() switch
        {
            [] => ["--help"],
            ["help", .. var command] => HelpFor(command),

            // After a command without subcommands, "help" is an argument, such as the name of a database.
            [var group, "help", .. var command] when IsGroup(group) => HelpFor([group, .. command]),
            ["version" or "-v" or "-V"] => ["--version"],
            var others => others,
        };

        bool IsGroup(string name) => root.Subcommands.Any(command => command.Name == name && command.Subcommands.Count > 0);

        // With --help, the parser would ignore an unknown command, and show the general help instead of an error.
        string[] HelpFor(string[] command) => root.Parse(command).UnmatchedTokens.Count > 0 ? command : [.. command, "--help"];
    }

    /// <summary>
    /// Returns the first word before <c>--</c> that looks like an option but is not one, or null. The parser does not report such a word
    /// if it can use the word as the value of a positional argument.
    /// </summary>
    private static string? FindUnknownOption(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        var values = command.Arguments.SelectMany(argument => parsed.GetResult(argument)?.Tokens ?? []).Select(token => token.Value);

        // In "distdb run dotnet App.dll --urls ...", the options after the first word belong to the other program.
        string[] words = command.TreatUnmatchedTokensAsErrors ? [.. values, .. parsed.UnmatchedTokens] : [.. values.Take(1)];
        return parsed
            .Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash)
            .Where(token => token is { Type: TokenType.Argument, Value: ['-', < '0' or > '9', ..] } && words.Contains(token.Value))
            // SQL that begins with a comment also begins with two hyphens, but it has a second line.
            .FirstOrDefault(token => !token.Value.Contains('\n'))
            ?.Value.Split('=')[0];
    }

    private static int ExplainUsage(ParseResult parsed, InvocationConfiguration configuration)
    {
        var command = parsed.CommandResult.Command;
        if (command.Subcommands.Count > 0 && parsed.UnmatchedTokens is [var word, ..])
        {
            // The parser reports three errors for this, the first of which says that no command was given.
            configuration.Error.WriteLine($"distdb: unknown command or option \"{word}\".{Suggest(command, word)}");
        }
        else if (FindUnknownOption(parsed) is { } option)
        {
            configuration.Error.WriteLine(
                command.Options.Any(known => known.Name == option || known.Aliases.Contains(option))
                    ? $"distdb: Put {option} after the command, as in \"distdb {PathOf(parsed.CommandResult)}{option} ...\"."
                    : $"distdb: The option \"{option}\" is unknown.{Suggest(command, option)}"
            );
        }
        else if (FindMissingValue(parsed) is { } problem)
        {
            configuration.Error.WriteLine($"distdb: {problem}");
        }
        else
        {
            // The parser's messages do not name the missing arguments.
            Argument[] missing =
            [
                .. command.Arguments.Where(a => a.Arity.MinimumNumberOfValues > 0 && parsed.GetResult(a) is null or { Tokens.Count: 0 }),
            ];
            if (missing.Length > 0)
            {
                configuration.Error.WriteLine(
                    $"distdb: {PathOf(parsed.CommandResult)}needs {string.Join(" and ", missing.Select(a => $"<{a.Name}>"))}."
                );
            }

            foreach (
                var error in parsed.Errors.Where(e =>
                    e.SymbolResult is not ArgumentResult { Argument: var argument } || !missing.Contains(argument)
                )
            )
            {
                configuration.Error.WriteLine($"distdb: {error.Message}");
            }
        }

        configuration.Error.WriteLine($"See: distdb {PathOf(parsed.CommandResult)}--help");
        return ExitCode.WrongUsage;
    }

    /// <summary>A sentence that names the subcommand or option that an unknown word resembles; empty if there is none.</summary>
    private static string Suggest(Command command, string word)
    {
        IEnumerable<string> names =
        [
            .. command.Subcommands.Concat<Symbol>(command.Options).Where(symbol => !symbol.Hidden).Select(symbol => symbol.Name),
            .. command is RootCommand ? (string[])["help", "version"] : ["--help"],
        ];
        return Spelling.FindNearest(word, names.Where(name => name != word)) is { } nearest ? $" Did you mean \"{nearest}\"?" : "";
    }

    /// <summary>The command's path, such as <c>token create </c>; empty for the program itself.</summary>
    private static string PathOf(CommandResult command) =>
        command is { Command: not RootCommand, Parent: CommandResult parent } ? $"{PathOf(parent)}{command.Command.Name} " : "";

    private static int Fail(ParseResult parsed, string message, int exitCode)
    {
        parsed.InvocationConfiguration.Error.WriteLine($"distdb: {ToolConsole.PrintableLines(message)}");
        return exitCode;
    }
}
