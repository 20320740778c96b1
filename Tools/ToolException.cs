namespace DistDb.Tools;

/// <summary>Ends a tool with an error message on standard error and an exit code.</summary>
/// <param name="message">What happened and what to do, as a sentence.</param>
/// <param name="exitCode">One of <see cref="ExitCode"/>.</param>
internal sealed class ToolException(string message, int exitCode = Tools.ExitCode.Failure) : Exception(message)
{
    public int ExitCode { get; } = exitCode;
}
