using System.Runtime.InteropServices;
using DistDb.Data;
using DistDb.Data.Core;
using Spectre.Console;

namespace DistDb.Tools.Shell;

/// <summary>Runs statements and commands from a prompt or a script, and reports errors.</summary>
internal sealed class ShellRunner
{
    /// <summary>The most characters of a script that wait in memory. By default, a node accepts no larger transaction.</summary>
    private const int GroupLengthMax = 16 << 20;

    private readonly ShellSession _session;
    private readonly ShellCommands _commands;
    private readonly SqlCompletion _completion;
    private readonly IAnsiConsole _errorConsole;

    /// <summary>The line on which the previous statement or command ended.</summary>
    private int _line;

    public ShellRunner(ShellSession session, TextWriter errors)
    {
        _session = session;
        _errorConsole = ToolConsole.Create(errors);
        _commands = new(session, RunScriptAsync);
        _completion = new(_commands.All);
    }

    /// <summary>Runs scripts until the first failure.</summary>
    /// <param name="scripts">The values of <c>-c</c>. Without any, the script is the standard input.</param>
    public async Task<int> RunScriptsAsync(string[] scripts, CancellationToken cancellation)
    {
        using var interrupt = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        using var signal = PosixSignalRegistration.Create(PosixSignal.SIGINT, context =>
        {
            context.Cancel = true;
            interrupt.Cancel();
        });
        try
        {
            if (scripts.Length == 0)
            {
                await RunScriptAsync(await ScriptReader.OpenAsync(Console.OpenStandardInput(), interrupt.Token), "-", interrupt.Token);
            }

            foreach (var script in scripts.TakeWhile(_ => !_commands.HasQuit))
            {
                await RunScriptAsync(new StringReader(script), "-c", interrupt.Token);
            }

            _session.Output.Close();
            return _session.Unfinished is { } unfinished ? throw new ToolException(unfinished) : ExitCode.Success;
        }
        catch (ShellException e)
        {
            throw new ToolException(e.Message);
        }
        catch (OperationCanceledException) when (interrupt.IsCancellationRequested)
        {
            throw new ToolException("Interrupted. If the last statement was a write, it may still have been executed.");
        }
        finally
        {
            await _session.Output.Writer.FlushAsync(CancellationToken.None);
        }
    }

    /// <summary>Runs the interactive prompt until the user quits.</summary>
    public async Task<int> PromptAsync(CancellationToken cancellation)
    {
        CancellationTokenSource? running = null;
        using var signal = PosixSignalRegistration.Create(PosixSignal.SIGINT, context =>
        {
            context.Cancel = true;
            Volatile.Read(ref running)?.Cancel();
        });
        var history = ShellHistory.Open(ShellHistory.DefaultPath(), out var problem);
        if (problem is not null)
        {
            _session.Note($"The history cannot be saved: {problem}");
        }

        var members = _session.Cluster.Nodes.Count;
        _session.Note(
            "DistDb, at "
                + $"{_session.Cluster.Current.GetLeftPart(UriPartial.Authority)}{(members > 1 ? $" of {members} nodes" : "")}. "
                + "End SQL with a semicolon; .help lists commands; Ctrl-D quits."
        );
        var editor = new LineEditor(CreateTerminal(), () => history.Entries, IsComplete, _completion.Complete);
        while (!_commands.HasQuit)
        {
            RefreshCompletion(cancellation);
            var (outcome, text) = Read(editor);
            if (outcome == EditorOutcome.Ended)
            {
                break;
            }

            if (outcome == EditorOutcome.Text)
            {
                history.Add(text);
                using var source = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
                Volatile.Write(ref running, source);
                await TryAsync(text, source.Token);
                Volatile.Write(ref running, null);
            }
        }

        Quit();
        return ExitCode.Success;
    }

    /// <summary>Runs a text and then what is typed, without a prompt, until the user quits.</summary>
    public async Task RunTypedAsync(string first, TextReader input, CancellationToken cancellation)
    {
        await TryAsync(first, cancellation);
        while (!_commands.HasQuit && ReadPlain("", input) is (EditorOutcome.Text, var text))
        {
            await TryAsync(text, cancellation);
        }

        Quit();
    }

    private void Quit()
    {
        _session.Output.Close();
        if (_session.Unfinished is { } unfinished)
        {
            _session.Warn(unfinished);
        }
    }

    private static bool IsComplete(string text) =>
        (ScriptReader.IsCommand(text) && !text.Contains('\n', StringComparison.Ordinal)) || StatementSplitter.IsComplete(text);

    private static EditorTerminal CreateTerminal() =>
        new(
            () => Console.ReadKey(intercept: true),
            () => Console.KeyAvailable,
            () => (Console.WindowWidth, Console.WindowHeight),
            Console.Out
        );

    private (EditorOutcome Outcome, string Text) Read(LineEditor editor)
    {
        var prompt = $"{_session.Database}{(_session.IsInTransaction ? "*" : "")}> ";
        if (Environment.GetEnvironmentVariable("TERM") is null or "" or "dumb")
        {
            return ReadPlain(prompt, Console.In);
        }

        // At the prompt, Ctrl-C is a key; while a statement runs, it is a signal.
        Console.TreatControlCAsInput = true;
        try
        {
            return editor.Read(prompt);
        }
        finally
        {
            Console.TreatControlCAsInput = false;
        }
    }

    /// <summary>Reads lines without the editor, for terminals that cannot move the cursor.</summary>
    public static (EditorOutcome Outcome, string Text) ReadPlain(string prompt, TextReader input)
    {
        var text = "";
        while (true)
        {
            Console.Out.Write(text.Length == 0 ? prompt : "...> ".PadLeft(prompt.Length));
            if (input.ReadLine() is not { } line)
            {
                return (EditorOutcome.Ended, "");
            }

            text = text.Length == 0 ? line : $"{text}\n{line}";
            if (IsComplete(text))
            {
                return (EditorOutcome.Text, text);
            }
        }
    }

    private async Task TryAsync(string text, CancellationToken cancellation)
    {
        try
        {
            using var reader = new StringReader(text);
            _line = 0;
            await foreach (var statement in ScriptReader.ReadAsync(reader, cancellation))
            {
                await DoAsync([statement], isScript: false, cancellation);
                if (_commands.HasQuit)
                {
                    return;
                }
            }

            _session.Output.EndLine();
        }
        catch (Exception e) when (e is ShellException or InvalidDataException or IOException or NodeFailure { UnreachableReason: null })
        {
            Fail(ApiAdvice.ForTools(e));
        }
        catch (NodeFailure e)
        {
            Fail($"{e.Message} The other nodes cannot be reached either.");
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            Fail("Cancelled. If this was a write, it may still have been executed.");
        }
    }

    private void Fail(string message) => _errorConsole.Line($"Error: {message}", new(Color.Red));

    private async Task RunScriptAsync(TextReader reader, string name, CancellationToken cancellation)
    {
        _line = 0;
        await foreach (var group in GroupAsync(ScriptReader.ReadAsync(reader, cancellation)))
        {
            try
            {
                await DoAsync(group, isScript: true, cancellation);
            }
            catch (NodeFailure e) when (e.UnreachableReason is null)
            {
                throw new ShellException($"{name}:{group[0].Line}: {ApiAdvice.ForTools(e)}") { IsPlaced = true };
            }
            catch (ShellException e) when (!e.IsPlaced)
            {
                throw new ShellException($"{name}:{e.Line ?? group[0].Line}: {e.Message}") { IsPlaced = true };
            }

            if (_commands.HasQuit)
            {
                return;
            }
        }
    }

    /// <summary>
    /// Joins the writes of a transaction with the statement after them, because a dump would otherwise need a round trip for each row. A
    /// script stops at its first error, so that changes only when the error is reported.
    /// </summary>
    private async IAsyncEnumerable<IReadOnlyList<ScriptStatement>> GroupAsync(IAsyncEnumerable<ScriptStatement> statements)
    {
        var (group, length) = (new List<ScriptStatement>(), 0L);
        await foreach (var statement in statements)
        {
            var isCommand = ScriptReader.IsCommand(statement.Text);
            if (isCommand && group.Count > 0)
            {
                yield return group;
                (group, length) = ([], 0);
            }

            var shape = new StatementShape(statement.Text);
            var isSilent = shape is { Control: null } and ({ IsRead: false } or { Pragma: { IsOfSession: true, Argument: not null } });
            var mayWait = shape.Control?.Verb == TransactionVerb.Begin || (isSilent && (group.Count > 0 || _session.IsInTransaction));
            group.Add(statement);
            length += statement.Text.Length;
            if (isCommand || !mayWait || length > GroupLengthMax)
            {
                yield return group;
                (group, length) = ([], 0);
            }
        }

        if (group.Count > 0)
        {
            yield return group;
        }
    }

    /// <param name="group">A shell command, or statements.</param>
    private async Task DoAsync(IReadOnlyList<ScriptStatement> group, bool isScript, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        try
        {
            if (group[0].Line != _line)
            {
                _session.Output.EndLine();
            }

            await (
                ScriptReader.IsCommand(group[0].Text)
                    ? _commands.RunAsync(group[0].Text, cancellation)
                    : _session.ExecuteAsync(group, isScript, cancellation)
            );
        }
        catch (InvalidDataException e)
        {
            throw new ShellException(e.Message);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ShellException($"The output cannot be written, so it is incomplete: {e.Message.TrimEnd('.')}.");
        }
        finally
        {
            _line = group[^1].Line + group[^1].Text.AsSpan().Count('\n');
            _session.Output.EndCommand();
        }
    }

    /// <summary>Loads table names for completion in the background. Until they arrive, only keywords are completed.</summary>
    private void RefreshCompletion(CancellationToken cancellation)
    {
        if (_session.HasChangedSchema || _completion.Database != _session.Database)
        {
            _completion.Database = _session.Database;
            _session.HasChangedSchema = false;
            _ = LearnNamesAsync(cancellation);
        }
    }

    private async Task LearnNamesAsync(CancellationToken cancellation)
    {
        try
        {
            var cluster = _session.Cluster;
            _completion.Databases =
            [
                .. await cluster.Client.GetDatabasesAsync(
                    cluster.Current,
                    _session.Database,
                    hasDetails: true,
                    DistDbConsistency.Local,
                    cancellation
                ),
                .. await cluster.Client.GetDatabasesAsync(cluster.Current, "*", hasDetails: false, DistDbConsistency.Local, cancellation),
            ];
        }
        catch (Exception e) when (e is NodeFailure or OperationCanceledException or ObjectDisposedException)
        {
            // The user did not start this request; if there is an error, the next statement will report it.
            _session.HasChangedSchema = true;
        }
    }
}
