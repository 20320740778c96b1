using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace DistDb.Sqlite;

/// <summary>
/// The handles of replicated connections, statements and blobs. They are odd numbers, and SQLite's pointers never are, so a call for an
/// ordinary file needs no lookup. Thread safe.
/// </summary>
internal static class Handles
{
    private static readonly ConcurrentDictionary<nint, object> _objects = [];
    private static long _last = 1;

    public static nint Add(object value)
    {
        var handle = (nint)Interlocked.Add(ref _last, 2);
        _objects[handle] = value;
        return handle;
    }

    /// <summary>Returns the object of a handle; null if that belongs to the local library.</summary>
    /// <exception cref="ObjectDisposedException">The handle was closed.</exception>
    public static T? Find<T>(nint handle)
        where T : class =>
        (handle & 1) == 0 ? null
        : _objects.TryGetValue(handle, out var value) ? (T)value
        : throw new ObjectDisposedException(typeof(T).Name);

    /// <inheritdoc cref="Find{T}(nint)"/>
    public static T? Find<T>(SafeHandle? handle)
        where T : class => Find<T>(handle?.DangerousGetHandle() ?? 0);

    /// <summary>Gives a handle another object.</summary>
    public static void Replace(nint handle, object value) => _objects[handle] = value;

    public static void Remove(nint handle) => _objects.TryRemove(handle, out _);
}
