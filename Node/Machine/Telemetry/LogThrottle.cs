namespace DistDb.Node.Machine.Telemetry;

/// <summary>
/// Allows the same message to be logged once a minute, because a rejected client or node retries continuously. Thread safe.
/// </summary>
internal sealed class LogThrottle(TimeProvider time)
{
    // Maximum number of remembered messages. Messages may quote untrusted input, so there could be any number of different ones.
    private const int MessagesMax = 100;

    private static readonly TimeSpan _interval = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, long> _logged = [];

    /// <summary>Whether this message may be logged now; if so, it is recorded as logged.</summary>
    public bool IsDue(string message)
    {
        lock (_logged)
        {
            if (_logged.TryGetValue(message, out var at) && time.GetElapsedTime(at) < _interval)
            {
                return false;
            }

            if (_logged.Count >= MessagesMax)
            {
                _logged.Clear();
            }

            _logged[message] = time.GetTimestamp();
            return true;
        }
    }
}
