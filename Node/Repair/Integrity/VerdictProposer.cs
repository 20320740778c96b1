using System.Collections.Concurrent;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Ensures that each database with a known difference gets a verdict (docs/design/integrity.md). The leader has such a database compared,
/// and raises an alarm at once if the marks alone rule out a majority. The other nodes record the results, in case they become the leader.
/// Thread safe.
/// </summary>
/// <param name="submit">Appends an alarm to the log.</param>
internal sealed partial class VerdictProposer(
    DatabaseSet databases,
    ReplicaPosition position,
    AppliedState applied,
    MemberDirectory directory,
    PeerReports reports,
    ReplicaVerifier verifier,
    HealthMonitor health,
    Func<Operation, Task<WriteResult>> submit,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>How long the leader waits for a coordinator's verdict before it compares the database again.</summary>
    private const long VerdictWaitMs = 2000;

    // The last comparison of each database that has needed a verdict or was under an alarm, and when its result arrived.
    private readonly ConcurrentDictionary<string, (VerificationResult Result, long AtMs)> _compared = [];

    // The databases for which an alarm is being proposed.
    private readonly ConcurrentDictionary<string, byte> _raising = [];

    /// <summary>The marks of this node's files that need a verdict.</summary>
    public IReadOnlyList<MarkReport> OwnMarks =>
        [
            .. (
                from name in databases.Marks.All.Keys.Order(StringComparer.Ordinal)
                where !applied.Rules.Alarms.ContainsKey(name)
                // The position is read first, so that a mark which a repair has just cleared never seems newer than that repair.
                let asOf = position.AppliedOf(name)
                let mark = databases.Marks.Of(name)
                where mark is not null
                select new MarkReport(name, asOf, new(mark.Index), mark.IsOfRejection, mark.Reason)
            ).Take(NodeReport.MarksMax),
        ];

    /// <summary>Takes note of a comparison's result.</summary>
    public void OnVerified(VerificationResult result)
    {
        if (result is not { Database: { } name, Repairs: true })
        {
            return;
        }

        _compared[name] = (result, runtime.Time.GetTickMs());

        if (!result.Accuses(directory.Self))
        {
            health.Update(name, file => result.Clears(directory.Self, directory.Membership) ? file.Cleared(result.Index.Previous) : file);
        }
        else if (VerdictOperation.IsOfClients(name))
        {
            // The check is part of the update, so that a copy which is installed just now cannot inherit the doubt.
            var nowMs = runtime.Time.GetTickMs();
            health.Update(name, file => databases.IsSettledAfter(name, result.Index.Value) ? file : file.Doubted(result.Index, nowMs));
        }
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isLeader">Whether this node leads, and has nearly caught up.</param>
    public void Sweep(bool isLeader)
    {
        var alarms = applied.Rules.Alarms;
        foreach (var last in _compared)
        {
            var (name, result) = (last.Key, last.Value.Result);
            if (databases.IsSettledAfter(name, result.Index.Value) || !(result.NeedsVerdict || alarms.ContainsKey(name)))
            {
                _compared.TryRemove(last);
            }
        }

        foreach (var name in health.Doubted)
        {
            if (health.Of(name).Doubt is var (index, _) && (alarms.ContainsKey(name) || databases.IsSettledAfter(name, index.Value)))
            {
                health.Update(name, file => file.Cleared(index));
            }
        }

        if (!isLeader)
        {
            // The leader may have missed that comparison, and would then never propose its verdict again.
            verifier.Examine([.. health.Doubted.Where(name => runtime.Time.GetTickMs() - health.Of(name).Doubt?.AtMs >= VerdictWaitMs)]);
            return;
        }

        var marks = (
            from node in directory.Peers.Prepend(directory.Self)
            from mark in node == directory.Self ? OwnMarks : reports.MarksOf(node)
            where !alarms.ContainsKey(mark.Database) && !databases.IsSettledAfter(mark.Database, mark.AsOf.Value)
            select (Node: node, Mark: mark)
        ).ToLookup(report => report.Mark.Database);
        var voterCount = directory.Membership.Voters.Count();
        foreach (var database in marks)
        {
            var ofVoters = database.Where(report => directory.Membership.IsVoter(report.Node) && !report.Mark.IsOfRejection).ToList();
            if (ofVoters.Count > 0 && voterCount - ofVoters.Count < Quorum.Size(voterCount) && _raising.TryAdd(database.Key, 0))
            {
                var alarm = new AlarmOperation(
                    database.Key,
                    ofVoters.Min(report => report.Mark.AsOf).Value,
                    ofVoters.Min(report => report.Mark.Since).Value,
                    ofVoters[0].Mark.Reason
                );
                _ = runtime.Run(() => RaiseAsync(alarm)).LogFailureAsync(logger, "Raising an alarm");
            }
        }

        var undecided = marks
            .Select(database => database.Key)
            .Union(health.Doubted)
            .Union(alarms.Where(alarm => MayEnd(alarm.Key, alarm.Value)).Select(alarm => alarm.Key))
            .Union(_compared.Where(last => LacksVerdict(last.Value.Result, last.Value.AtMs)).Select(last => last.Key));
        verifier.Examine([.. undecided.Order(StringComparer.Ordinal)]);
    }

    private async Task RaiseAsync(AlarmOperation alarm)
    {
        try
        {
            if (await submit(alarm) is WriteResult.NotDone { Failure: var failure })
            {
                // The marks remain, so a later sweep proposes it again.
                LogNotRaised(alarm.Name, failure.Detail);
                await Task.Delay(TimeSpan.FromMilliseconds(VerdictWaitMs), runtime.Time);
            }
        }
        finally
        {
            _raising.TryRemove(alarm.Name, out _);
        }
    }

    /// <summary>
    /// Whether another comparison could end an alarm: there has been none since the alarm, or a voter that missed the last one is back.
    /// </summary>
    private bool MayEnd(string name, Alarm alarm) =>
        !_compared.TryGetValue(name, out var last)
        || last.Result.Index.Value < alarm.Index
        || directory.Membership.Voters.Any(voter =>
            last.Result.HealthOf(voter) == ComparisonVerdict.Silent && (voter == directory.Self || reports.DiskOf(voter) is not null)
        );

    /// <summary>Whether a comparison's verdict has not arrived, for example because its coordinator has failed.</summary>
    private bool LacksVerdict(VerificationResult result, long atMs) =>
        result.NeedsVerdict
        && runtime.Time.GetTickMs() - atMs >= VerdictWaitMs
        && !(applied.Rules.Alarms.GetValueOrDefault(result.Database!)?.Index > result.Index.Value);

    [LoggerMessage(EventId = 487, Level = LogLevel.Warning, Message = "The alarm for \"{Database}\" was not raised. {Reason}")]
    private partial void LogNotRaised(string database, string reason);
}
