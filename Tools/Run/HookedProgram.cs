using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using DistDb.Data.Core;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Run;

/// <summary>Runs a program with the startup hook, and stops it if the hook does not take effect.</summary>
internal static class HookedProgram
{
    private const string HooksVariable = "DOTNET_STARTUP_HOOKS";

    private static readonly TimeSpan _checkInterval = TimeSpan.FromSeconds(1);

    /// <summary>Runs it to its end, with this process's terminal.</summary>
    /// <param name="routes">The value of a <see cref="HookVariables.Replicate"/> for each file.</param>
    /// <param name="grace">
    /// How long a problem may last; zero for no limit. It can end by itself: a build may come first, or the program may copy a seed file to
    /// its path before it opens it.
    /// </param>
    /// <returns>Its exit code, or 128 plus the signal that has ended it.</returns>
    /// <exception cref="ToolException">The program has not replicated its files.</exception>
    /// <exception cref="IOException">The hook cannot be written.</exception>
    /// <exception cref="Win32Exception">The program cannot be started.</exception>
    public static async Task<int> RunAsync(ProcessStartInfo start, Dictionary<string, string> routes, TimeSpan grace)
    {
        var folder = Directory.CreateTempSubdirectory("distdb-run-").FullName;
        List<PosixSignalRegistration> signals = [];
        try
        {
            var files = routes.Keys.Index().ToDictionary(file => $"{HookVariables.Replicate}_{file.Index + 1}", file => file.Item);
            var watch = new HookWatch(folder, files, requiresAllFiles: grace > TimeSpan.Zero);
            SetVariables(start.Environment, HookFiles.ExtractForUser(fallback: folder), folder);
            files.ToList().ForEach(file => start.Environment[file.Key] = routes[file.Value]);
            var child = new Lazy<Process>(() => Process.Start(start)!);
            signals = ChildProcesses.ForwardSignals(child);
            var program = child.Value;
            var exit = program.WaitForExitAsync();
            var (known, since) = (default(string), 0L);
            while (grace > TimeSpan.Zero && !await HasEndedAsync(exit))
            {
                var found = watch.FindProblem();
                (known, since) = (found, found == known ? since : Stopwatch.GetTimestamp());
                if (found is not null && Stopwatch.GetElapsedTime(since) >= grace)
                {
                    // Each further write would be missing from the cluster. SQLite's files survive a kill.
                    program.Kill(entireProcessTree: true);
                    await exit;
                    throw new ToolException(
                        $"{found} The program was stopped after {grace.TotalSeconds} s, and its writes are only in its local files. If it "
                            + "just needs longer to open its database, raise --grace."
                    );
                }
            }

            await exit;
            return watch.FindProblem() is { } problem
                ? throw new ToolException(problem, program.ExitCode == ExitCode.Success ? ExitCode.Failure : program.ExitCode)
                : program.ExitCode;
        }
        finally
        {
            signals.ForEach(signal => signal.Dispose());

            // Systems clean up old temporary directories, and a server runs for months.
            if (Directory.Exists(folder))
            {
                Directory.Delete(folder, recursive: true);
            }
        }
    }

    private static async Task<bool> HasEndedAsync(Task exit)
    {
        await exit.WaitAsync(_checkInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return exit.IsCompleted;
    }

    private static void SetVariables(IDictionary<string, string?> variables, string hook, string reports)
    {
        // The file .env can have the secrets of the cluster, or settings that the program reads with its own rules.
        var withheld = variables.Keys.Where(name => name.StartsWith(HookVariables.Replicate, StringComparison.Ordinal) || IsSecret(name));
        withheld.Concat(EnvironmentFile.Loaded).ToList().ForEach(name => variables.Remove(name));
        _ = variables.TryGetValue(HooksVariable, out var hooks);
        var others = (hooks ?? "")
            .Split(Path.PathSeparator)
            .Where(other => other != "" && Path.GetFileName(other) != Path.GetFileName(hook));
        variables[HooksVariable] = string.Join(Path.PathSeparator, others.Append(hook));
        variables[HookVariables.Reports] = reports;
    }

    /// <summary>
    /// Whether a variable has one of DistDb's secrets or names its file, such as DISTDB_CLUSTER_SECRET, with which a program could create
    /// an admin's token. The program gets its own token in its routes. Names with two underscores are the application's configuration.
    /// </summary>
    private static bool IsSecret(string name) =>
        name.ToUpperInvariant().Split('_') is ["DISTDB", not "", ..] words && words.Any(word => word is "SECRET" or "TOKEN" or "KEY");
}
