namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Lets one request at a time do something, and serves the waiting tokens in turn. A token with many requests therefore delays another
/// token by only one of them. The caller limits how many wait. Thread safe.
/// </summary>
internal sealed class TurnQueue
{
    private readonly Lock _lock = new();

    // In the order of their arrival.
    private readonly List<Turn> _waiting = [];

    // The shares that have had a turn since the queue was last idle, the most recent last.
    private readonly List<string> _served = [];
    private Turn? _current;

    /// <summary>Waits for a turn, which lasts until the result is disposed.</summary>
    /// <param name="share">See <see cref="Commands.SharedLimit.ShareOf"/>.</param>
    /// <exception cref="OperationCanceledException">Cancelled while waiting.</exception>
    public async Task<IDisposable> TakeAsync(string share, CancellationToken cancellationToken)
    {
        var turn = new Turn(this, share);
        Change(() => _waiting.Add(turn));
        try
        {
            await turn.Begun.Task.WaitAsync(cancellationToken);
            return turn;
        }
        catch (OperationCanceledException)
        {
            turn.Dispose();
            throw;
        }
    }

    /// <summary>Changes the queue, and begins the next turn if none is in progress.</summary>
    private void Change(Action change)
    {
        lock (_lock)
        {
            change();
            if (_current is not null)
            {
                return;
            }

            _current = _waiting.MinBy(turn => _served.IndexOf(turn.Share));
            if (_current is null)
            {
                _served.Clear();
                return;
            }

            _waiting.Remove(_current);
            _served.Remove(_current.Share);
            _served.Add(_current.Share);
            _current.Begun.SetResult();
        }
    }

    private sealed class Turn(TurnQueue queue, string share) : IDisposable
    {
        public string Share => share;

        public TaskCompletionSource Begun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Dispose() =>
            queue.Change(() =>
            {
                queue._waiting.Remove(this);
                queue._current = queue._current == this ? null : queue._current;
            });
    }
}
