using System.Collections.Concurrent;

namespace DistDb.Sqlite;

/// <summary>Messages for the operator on standard error. The application's logger cannot be reached from here. Thread safe.</summary>
internal static class Notices
{
    /// <summary>An application with a file for each tenant would otherwise fill its log.</summary>
    private const int CountMax = 50;

    private static readonly ConcurrentDictionary<string, bool> _printed = [];

    /// <summary>Prints a message, unless this process has printed it before.</summary>
    public static void Print(string message)
    {
        if (!_printed.ContainsKey(message) && _printed.Count < CountMax && _printed.TryAdd(message, true))
        {
            Console.Error.WriteLine($"distdb: {message}{(_printed.Count == CountMax ? " No more such messages are printed." : "")}");
        }
    }
}
