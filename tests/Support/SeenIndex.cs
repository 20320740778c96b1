using System.Globalization;
using System.Text.RegularExpressions;

namespace DistDb.Tests.Support;

/// <summary>The highest log index in a cluster's responses, so that tests never read from a node that lags behind. Thread safe.</summary>
internal sealed partial class SeenIndex
{
    /// <summary>Results can be large, and the index follows the rows.</summary>
    private const int TailLength = 200;

    private readonly Lock _lock = new();

    /// <summary>Null before the first response.</summary>
    public long? Index { get; private set; }

    public void Record(Answer answer)
    {
        if (answer.IsOk && Position().Match(answer.Text, Math.Max(0, answer.Text.Length - TailLength)) is { Success: true } match)
        {
            lock (_lock)
            {
                Index = Math.Max(Index ?? 0, long.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture));
            }
        }
    }

    /// <summary>For a cluster that continues from an earlier state.</summary>
    public void Reset() => Index = null;

    [GeneratedRegex("""[,{]"index":(\d+),"node":""")]
    private static partial Regex Position();
}
