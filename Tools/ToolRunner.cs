using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using System.Runtime.InteropServices;
using DistDb.Data;
using DistDb.Node;

namespace DistDb.Tools;

/// <summary>Runs a tool and converts every result to an exit code and at most one line on standard error, without stack traces.</summary>
internal static class ToolRunner
{
    /// <summary>Parses and runs a command line; a usage error prints a few lines and returns exit code 2.</summary>
    public static Task<int> InvokeAsync(Command root, IReadOnlyList<string> arguments, InvocationConfiguration? configuration = null)
    {
        configuration ??= new();
        ToolHelp.AddTo(root);
        var parsed = root.Parse(arguments);
        return parsed.Action is ParseErrorAction ? Task.FromResult(ExplainUsage(parsed, configuration)) : parsed.InvokeAsync(configuration);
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
                    return Fail(parsed, e.Message, e.UnreachableReason is null ? ExitCode.Failure : ExitCode.Unreachable);
                }
                catch (DistDbException e)
                {
                    return Fail(parsed, e.Message, e.Code == DistDbException.Unreachable ? ExitCode.Unreachable : ExitCode.Failure);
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

    private static int ExplainUsage(ParseResult parsed, InvocationConfiguration configuration)
    {
        var command = parsed.CommandResult.Command;
        if (command is RootCommand && parsed.UnmatchedTokens is [var word, ..])
        {
            // The parser reports three errors for this, the first of which says that no command was given.
            configuration.Error.WriteLine($"distdb: unknown command or option \"{word}\".");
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

    /// <summary>The command's path, such as <c>token create </c>; empty for the program itself.</summary>
    private static string PathOf(CommandResult command) =>
        command is { Command: not RootCommand, Parent: CommandResult parent } ? $"{PathOf(parent)}{command.Command.Name} " : "";

    private static int Fail(ParseResult parsed, string message, int exitCode)
    {
        parsed.InvocationConfiguration.Error.WriteLine($"distdb: {message}");
        return exitCode;
    }
}
