using System.Diagnostics;

namespace DistDb.Tests.Support;

/// <summary>Runs command lines as users type them, with the built <c>distdb</c> in the path.</summary>
internal static class BashCommand
{
    /// <summary>Runs a command and waits for its exit. Standard input is empty unless the command redirects it.</summary>
    /// <param name="folder">The working folder.</param>
    /// <param name="command">The command; may have several lines.</param>
    /// <param name="environment">Additional environment variables.</param>
    /// <returns>The exit code, and the standard output followed by the standard error.</returns>
    public static async Task<(int ExitCode, string Output)> RunAsync(
        string folder,
        string command,
        params IEnumerable<(string Name, string Value)> environment
    )
    {
        foreach (var program in ((string[])["curl", "jq", "openssl", "sqlite3"]).Intersect(command.Split([' ', '\n', '('])))
        {
            Prerequisites.Program(program);
        }

        var start = new ProcessStartInfo("/bin/bash", ["-c", command + "\n"])
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["PATH"] = $"{Path.GetDirectoryName(DistDbProcess.Executable)}:{start.Environment["PATH"]}";
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        using var process = Process.Start(start)!;
        process.StandardInput.Close();
        var output = process.StandardOutput.ReadToEndAsync();
        var error = process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();
        return (process.ExitCode, await output + await error);
    }
}
