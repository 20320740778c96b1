using System.Globalization;
using System.IO.Hashing;
using System.Text;

namespace DistDb.Tests.Simulator;

/// <summary>What has happened in a simulation: lines for a person, and a hash that also covers every message.</summary>
/// <param name="loop">The clock.</param>
/// <param name="folder">The run's temporary folder, which is left out because it differs between runs.</param>
internal sealed class Timeline(EventLoop loop, string folder)
{
    private readonly XxHash64 _hash = new();
    private readonly List<string> _lines = [];

    /// <summary>Whether details have lines too.</summary>
    public bool IsDetailed { get; set; }

    /// <summary>The lines, each with its time in seconds and its source.</summary>
    public IReadOnlyList<string> Lines => _lines;

    /// <summary>Equal for two runs only if the same has happened in both, at the same times.</summary>
    public ulong Hash => _hash.GetCurrentHashAsUInt64();

    /// <summary>Adds a line.</summary>
    /// <param name="source">Such as <c>node 1</c> or <c>fault</c>.</param>
    /// <param name="text">What has happened.</param>
    public void Add(string source, string text)
    {
        var line = Format(source, text);
        _lines.Add(line);
        _hash.Append(Encoding.UTF8.GetBytes(line));
    }

    /// <summary>Adds one of the thousands of messages and requests.</summary>
    /// <param name="content">What goes into the hash.</param>
    /// <param name="describe">Returns the source and the text of its line.</param>
    public void AddDetail(ReadOnlySpan<byte> content, Func<(string Source, string Text)> describe)
    {
        _hash.Append(BitConverter.GetBytes(loop.Now.Ticks));
        _hash.Append(content);
        if (IsDetailed && describe() is var (source, text))
        {
            _lines.Add(Format(source, text));
        }
    }

    private string Format(string source, string text)
    {
        text = text.Replace(folder + Path.DirectorySeparatorChar, "", StringComparison.Ordinal);
        return string.Create(CultureInfo.InvariantCulture, $"{loop.Now.TotalSeconds, 9:0.0000} {source, -8} {text}");
    }
}
