using DistDb.Node.Backups.Archive;
using DistDb.Node.Commands;

namespace DistDb.Tests.Support;

/// <summary>A cluster's timeline without a cluster. A new timeline begins at once.</summary>
/// <param name="current">The timeline at the start, or null if the cluster has none yet.</param>
/// <param name="contains">Decides <see cref="ContainsAsync"/> from an entry and its last write.</param>
internal sealed class FakeTimelineGuard(Timeline? current, Func<long, long?, bool?> contains) : ITimelineGuard
{
    public Timeline? Current { get; set; } = current;

    public long BaseIndex { get; set; }

    public Task<bool?> ContainsAsync(long index, long? lastWrite, CancellationToken cancellationToken) =>
        Task.FromResult(contains(index, lastWrite));

    public Task BranchAsync(Timeline parent, long lastIndex, string evidence, CancellationToken cancellationToken)
    {
        Current = parent.BranchAt(Guid.NewGuid(), lastIndex, timeMs: DateTimeOffset.MaxValue.ToUnixTimeMilliseconds(), sharesLog: true);
        return Task.CompletedTask;
    }
}
