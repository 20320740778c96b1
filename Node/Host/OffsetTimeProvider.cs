using System.Globalization;

namespace DistDb.Node.Host;

/// <summary>
/// The machine's clock plus an offset from a file, in milliseconds. For tests in which the clocks of nodes on one machine jump or differ.
/// Affects only the time of day, not the measurement of durations. If the file is missing or invalid, the offset is 0, because a test may
/// just be writing it.
/// </summary>
/// <param name="path">The file, read at most every <see cref="ReadIntervalMs"/> milliseconds.</param>
internal sealed class OffsetTimeProvider(string path) : TimeProvider
{
    /// <summary>Short enough for tests, and long enough to cost almost nothing.</summary>
    public const int ReadIntervalMs = 100;

    public string OffsetFile { get; } = path;

    private readonly Lock _lock = new();
    private long? _readAtMs;
    private TimeSpan _offset;

    public override DateTimeOffset GetUtcNow()
    {
        lock (_lock)
        {
            var now = Environment.TickCount64;
            if (_readAtMs is not { } readAt || now - readAt >= ReadIntervalMs)
            {
                _readAtMs = now;
                _offset = Read();
            }

            return DateTimeOffset.UtcNow + _offset;
        }
    }

    private TimeSpan Read()
    {
        try
        {
            return long.TryParse(File.ReadAllText(OffsetFile), CultureInfo.InvariantCulture, out var ms)
                ? TimeSpan.FromMilliseconds(ms)
                : TimeSpan.Zero;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return TimeSpan.Zero;
        }
    }
}
