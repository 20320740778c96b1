using System.Collections.Concurrent;

namespace DistDb.Tests.Harness.Soak;

/// <summary>The errors found. Thread-safe. The first one ends the run, to preserve the files and logs.</summary>
internal sealed class Findings : IDisposable
{
    private readonly ConcurrentQueue<(FindingKind Kind, string Text)> _all = [];
    private readonly CancellationTokenSource _any = new();

    /// <summary>Cancelled when the first error is found.</summary>
    public CancellationToken Any => _any.Token;

    public bool IsEmpty => _all.IsEmpty;

    public IReadOnlyCollection<(FindingKind Kind, string Text)> All => _all;

    public void Add(FindingKind kind, string text)
    {
        _all.Enqueue((kind, text));
        _any.Cancel();
    }

    public void Dispose() => _any.Dispose();
}
