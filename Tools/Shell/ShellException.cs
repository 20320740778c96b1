namespace DistDb.Tools.Shell;

/// <summary>A statement or command failed; an interactive shell continues.</summary>
/// <param name="message">What happened and what to do, as a sentence.</param>
/// <param name="line">The line of the error, from 1; null for the current statement.</param>
/// <param name="inner">The provider's error, or null.</param>
internal sealed class ShellException(string message, int? line = null, Exception? inner = null) : Exception(message, inner)
{
    public int? Line { get; } = line;

    /// <summary>Whether the message already contains the location.</summary>
    public bool IsPlaced { get; init; }
}
