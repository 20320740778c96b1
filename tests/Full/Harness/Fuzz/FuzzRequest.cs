using System.Text;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary>A generated request.</summary>
/// <param name="Node">The receiving node.</param>
/// <param name="Method">The HTTP method; null for raw bytes.</param>
/// <param name="Path">The path and query string.</param>
/// <param name="Accept">The Accept header, or null.</param>
/// <param name="Body">The body, or the raw bytes.</param>
internal sealed record FuzzRequest(int Node, string? Method, string Path, string? Accept, byte[] Body)
{
    private const int ShownMax = 2000;

    public bool IsRaw => Method is null;

    /// <summary>Formats the request for a report; bytes that are not printable ASCII as <c>\x00</c>.</summary>
    public override string ToString()
    {
        var text = new StringBuilder(
            IsRaw ? $"node {Node}: " : $"node {Node}: {Method} {Path}{(Accept is null ? "" : $" (Accept: {Accept})")} "
        );
        foreach (var b in Body.AsSpan(0, Math.Min(Body.Length, ShownMax)))
        {
            text.Append(b is >= 32 and < 127 ? ((char)b).ToString() : $"\\x{b:x2}");
        }

        return Body.Length > ShownMax ? $"{text}... ({Body.Length} bytes)" : text.ToString();
    }
}
