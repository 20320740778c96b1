using System.Collections.Immutable;
using DistDb.Data.Calls;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Makes the strong and leased reads of a process see the commits before each of its lock holders (ADR 58). Only the node of a group knows
/// of its commits, but the application's next read may go to any node. So the read first has that node send them. Thread safe.
/// </summary>
internal sealed class GroupMembers
{
    private ImmutableList<TransactionChannel> _members = [];

    /// <summary>The members of all connections of the application, whichever addresses and tokens they use.</summary>
    public static GroupMembers OfProcess { get; } = new();

    /// <summary>Makes reads wait for the commits before a transaction. This must happen before the application gets the lock.</summary>
    public void Add(TransactionChannel member) => ImmutableInterlocked.Update(ref _members, all => all.Add(member));

    /// <summary>The commits before a transaction have a result, or it has ended.</summary>
    public void Remove(TransactionChannel member) => ImmutableInterlocked.Update(ref _members, all => all.Remove(member));

    /// <summary>Whether a call may have to <see cref="WaitAsync"/> first. An immediate or resumed transaction need not.</summary>
    public bool Concern(Call call) =>
        !Volatile.Read(ref _members).IsEmpty
        && call.Has(CallOptions.Strong)
        && call.Transaction is null
        && call is { Kind: CallKind.Query or CallKind.Run } or { Kind: CallKind.Begin, Mode: not TransactionMode.Immediate };

    /// <summary>Waits until every node shows the commits before the current members of a database.</summary>
    /// <param name="reader">The cluster that is about to be read.</param>
    /// <param name="database">The database.</param>
    /// <param name="cancellation">Cancels the wait, and so the read.</param>
    /// <exception cref="NodeFailure">A member's node is overloaded, so the read must be tried again.</exception>
    public async Task WaitAsync(Cluster reader, string database, CancellationToken cancellation)
    {
        foreach (var member in Volatile.Read(ref _members))
        {
            if (!database.Equals(member.Database, StringComparison.OrdinalIgnoreCase) || !MayBeSame(reader.Id, member.Cluster.Id))
            {
                continue;
            }

            var place = member.Place;
            try
            {
                var flush = new Call(CallKind.Continue, []) { Transaction = place.Id, Options = CallOptions.Strong };
                await member.Cluster.TryAsync(place.Server, flush, cancellation).ConfigureAwait(false);
            }
            catch (NodeFailure e) when (e.Code != ErrorCodes.Overloaded)
            {
                // A member is resumed only after the commits before it. If it cannot be, it must not take the reads of all other threads
                // with it. It fails instead of the read, because it could write what the application has computed from old rows.
                var isResumed = TransactionChannel.IsLossOfNode(e) && await member.TryLeaveAsync(place, cancellation).ConfigureAwait(false);
                member.MissedCommits = isResumed ? member.MissedCommits : e;
            }

            Remove(member);
        }
    }

    /// <summary>Different connection strings may lead to one cluster. An outage of another cluster must not delay the read.</summary>
    private static bool MayBeSame(Guid cluster, Guid other) => cluster == other || cluster == Guid.Empty || other == Guid.Empty;
}
