using System.Text.RegularExpressions;

namespace DistDb.Tests.Support;

/// <summary>Finds the examples in documents, so that tests can run them.</summary>
internal static class Markdown
{
    /// <summary>Returns the content of each code block of a language, such as <c>sh</c>, with its last line break.</summary>
    /// <param name="language">The name after the opening fence, or several with <c>|</c> between them.</param>
    /// <param name="text">The document.</param>
    public static string[] CodeBlocks(string language, string text) =>
        [
            .. Regex
                .Matches(text, $"```(?:{language})\n(.*?)```", RegexOptions.Singleline | RegexOptions.IgnoreCase)
                .Select(block => block.Groups[1].Value),
        ];
}
