namespace DistDb.Node.Machine.Platform;

/// <summary>Formats commands that users copy into their shell.</summary>
/// <param name="IsPowerShell">Whether the shell is PowerShell; otherwise it is a POSIX shell.</param>
internal sealed record ShellSyntax(bool IsPowerShell)
{
    /// <summary>The syntax of this system's usual shell.</summary>
    public static ShellSyntax Current { get; } = new(OperatingSystem.IsWindows());

    /// <summary>A command that runs a program with arguments.</summary>
    public string Run(IEnumerable<string> words) => (IsPowerShell ? "& " : "") + string.Join(' ', words.Select(QuoteIfNeeded));

    /// <summary>A command that sets an environment variable.</summary>
    public string Export(string name, string value) =>
        IsPowerShell ? $"$env:{name} = {Quote(value)}" : $"export {name}={QuoteIfNeeded(value)}";

    private string QuoteIfNeeded(string word)
    {
        // In PowerShell, a comma makes a list.
        var plain = IsPowerShell ? @"-_./:\" : "-_./:,=";
        return word.Length > 0 && word.All(c => char.IsAsciiLetterOrDigit(c) || plain.Contains(c)) ? word : Quote(word);
    }

    private string Quote(string word) => $"'{word.Replace("'", IsPowerShell ? "''" : @"'\''", StringComparison.Ordinal)}'";
}
