using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using DistDb.Data.Core;
using DistDb.Node.Platform;

namespace DistDb.Tools.Run;

/// <summary>Runs a program with the startup hook, and reports if the hook does not take effect.</summary>
internal static class HookedProgram
{
    private const string HooksVariable = "DOTNET_STARTUP_HOOKS";

    /// <summary>
    /// The hook runs before <c>Main</c>, but a script or a build may come first. So the program is not stopped after this.
    /// </summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);

    /// <summary>Runs it to its end, with this process's terminal.</summary>
    /// <param name="start">The program and its arguments.</param>
    /// <param name="routes">The value of a <see cref="HookVariables.Replicate"/> for each file.</param>
    /// <param name="error">Receives the warnings.</param>
    /// <returns>Its exit code, or 128 plus the signal that has ended it. Never 0 if the hook has not taken effect.</returns>
    /// <exception cref="IOException">The hook cannot be written.</exception>
    /// <exception cref="Win32Exception">The program cannot be started.</exception>
    public static async Task<int> RunAsync(ProcessStartInfo start, Dictionary<string, string> routes, TextWriter error)
    {
        var folder = Directory.CreateTempSubdirectory("distdb-run-").FullName;
        List<PosixSignalRegistration> signals = [];
        try
        {
            var pending = Path.Combine(folder, "pending");
            await File.WriteAllTextAsync(pending, "");
            SetVariables(start.Environment, routes.Values, HookFiles.ExtractForUser(fallback: folder), pending);
            var watch = new HookWatch(pending, routes.Keys);
            var child = new Lazy<Process>(() => Process.Start(start)!);
            signals = ChildProcesses.ForwardSignals(child);
            var program = child.Value;
            var exit = program.WaitForExitAsync();
            for (string? reported = null; await Task.WhenAny(exit, Task.Delay(_patience)) != exit; )
            {
                if (watch.FindProblem() is { } found && found != reported)
                {
                    await error.WriteLineAsync($"distdb: {reported = found}");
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

    private static void SetVariables(IDictionary<string, string?> variables, IEnumerable<string> routes, string hook, string pending)
    {
        // The file .env can have the secrets of the cluster, or settings that the program reads with its own rules.
        var withheld = variables.Keys.Where(name => name.StartsWith(HookVariables.Replicate, StringComparison.Ordinal) || IsSecret(name));
        withheld.Concat(EnvironmentFile.Loaded).ToList().ForEach(name => variables.Remove(name));
        foreach (var (index, route) in routes.Index())
        {
            variables[$"{HookVariables.Replicate}_{index + 1}"] = route;
        }

        _ = variables.TryGetValue(HooksVariable, out var hooks);
        var others = (hooks ?? "")
            .Split(Path.PathSeparator)
            .Where(other => other != "" && Path.GetFileName(other) != Path.GetFileName(hook));
        variables[HooksVariable] = string.Join(Path.PathSeparator, others.Append(hook));
        variables[HookVariables.Pending] = pending;
    }

    /// <summary>
    /// Whether a variable has one of DistDb's secrets or names its file, such as DISTDB_CLUSTER_SECRET, with which a program could create
    /// an admin's token. The program gets its own token in its routes. Names with two underscores are the application's configuration.
    /// </summary>
    private static bool IsSecret(string name) =>
        name.ToUpperInvariant().Split('_') is ["DISTDB", not "", ..] words && words.Any(word => word is "SECRET" or "TOKEN" or "KEY");
}
