using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace DistDb.Node.Machine.Telemetry;

/// <summary>
/// The instruments in which a node's components record events. Values that can be read on request (sizes, indexes, lag) are gauges on the
/// same <see cref="Meter"/>, defined elsewhere. Without a listener, recording only checks a flag. Names follow OpenTelemetry, with a
/// separate unit; <see cref="MetricStore"/> converts them for Prometheus. Thread safe.
/// </summary>
internal sealed class NodeInstruments : IDisposable
{
    public const string MeterName = "DistDb";

    /// <summary>Buckets in seconds, from a sync on a fast disk to the default timeout of a request.</summary>
    private static readonly InstrumentAdvice<double> _requestTimes = new()
    {
        HistogramBucketBoundaries = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    };

    /// <summary>Buckets in seconds, for operations on complete databases.</summary>
    private static readonly InstrumentAdvice<double> _longTimes = new()
    {
        HistogramBucketBoundaries = [0.01, 0.05, 0.1, 0.5, 1, 5, 15, 60, 300, 1800],
    };

    /// <summary>Buckets up to the maximum number of writes in a log entry.</summary>
    private static readonly InstrumentAdvice<int> _batchSizes = new()
    {
        HistogramBucketBoundaries = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024],
    };

    private const int SyncsAveraged = 16;

    private readonly Counter<long> _requests;
    private readonly Histogram<double> _requestDuration;
    private readonly Histogram<double> _readDuration;
    private readonly Histogram<double> _writeDuration;
    private readonly Counter<long> _logEntries;
    private readonly Counter<long> _logBytes;
    private readonly Histogram<double> _logSync;
    private readonly Histogram<double> _execute;
    private readonly Histogram<double> _commit;
    private readonly Histogram<double> _apply;
    private readonly Histogram<int> _batchWrites;
    private readonly Counter<long> _leaderChanges;
    private readonly Counter<long> _elections;
    private readonly Histogram<double> _snapshotMake;
    private readonly Counter<long> _snapshotsSent;
    private readonly Counter<long> _snapshotSentBytes;
    private readonly Histogram<double> _snapshotReceive;
    private readonly Counter<long> _snapshotReceivedBytes;
    private readonly Counter<long> _conflicts;
    private readonly Counter<long> _delegatedLocks;
    private readonly Counter<long> _resumptions;
    private readonly Counter<long> _leasedReads;
    private readonly Counter<long> _verifications;
    private readonly Histogram<double> _verificationDuration;
    private double _logSyncMs;

    /// <param name="meters">Creates and owns the meter; null for a meter that ends with this object.</param>
    public NodeInstruments(IMeterFactory? meters = null)
    {
        Meter = meters?.Create(MeterName) ?? new(MeterName);
        _requests = Meter.CreateCounter<long>(
            "distdb.http.requests",
            "{request}",
            "Completed client requests, by route, command and HTTP status."
        );
        _requestDuration = Meter.CreateHistogram(
            "distdb.http.request.duration",
            "s",
            "Duration of client requests, by route and command, without event streams.",
            advice: _requestTimes
        );
        _readDuration = Meter.CreateHistogram(
            "distdb.read.duration",
            "s",
            "Time until the first rows of a query by this node's clients.",
            advice: _requestTimes
        );
        _writeDuration = Meter.CreateHistogram(
            "distdb.write.duration",
            "s",
            "Time until a write by this node's clients was committed and applied on this node.",
            advice: _requestTimes
        );
        _logEntries = Meter.CreateCounter<long>("distdb.log.appended.entries", "{entry}", "Entries appended to this node's Raft log.");
        _logBytes = Meter.CreateCounter<long>("distdb.log.appended", "By", "Data size of the entries appended to this node's Raft log.");
        _logSync = Meter.CreateHistogram("distdb.log.sync.duration", "s", "Time to sync the Raft log to disk.", advice: _requestTimes);
        _execute = Meter.CreateHistogram(
            "distdb.execute.duration",
            "s",
            "Time for the leader to execute the writes of a log entry before proposing it.",
            advice: _requestTimes
        );
        _commit = Meter.CreateHistogram(
            "distdb.commit.duration",
            "s",
            "Time from the proposal of an entry by this leader until it was committed.",
            advice: _requestTimes
        );
        _apply = Meter.CreateHistogram(
            "distdb.apply.duration",
            "s",
            "Time to apply a committed entry to the databases; on followers, this includes its execution.",
            advice: _requestTimes
        );
        _batchWrites = Meter.CreateHistogram(
            "distdb.batch.writes",
            "{write}",
            "Client writes per log entry proposed by this leader.",
            advice: _batchSizes
        );
        _leaderChanges = Meter.CreateCounter<long>("distdb.raft.leader.changes", "{change}", "Leader changes observed by this node.");
        _elections = Meter.CreateCounter<long>("distdb.raft.elections", "{election}", "Elections started by this node.");
        _snapshotMake = Meter.CreateHistogram(
            "distdb.snapshot.make.duration",
            "s",
            "Time to create a snapshot for a peer.",
            advice: _longTimes
        );
        _snapshotsSent = Meter.CreateCounter<long>("distdb.snapshots.sent", "{snapshot}", "Snapshots completely sent to peers.");
        _snapshotSentBytes = Meter.CreateCounter<long>("distdb.snapshot.sent", "By", "Bytes of snapshots sent to peers.");
        _snapshotReceive = Meter.CreateHistogram(
            "distdb.snapshot.receive.duration",
            "s",
            "Time to receive and check a snapshot.",
            advice: _longTimes
        );
        _snapshotReceivedBytes = Meter.CreateCounter<long>("distdb.snapshot.received", "By", "Bytes of snapshots received from peers.");
        _conflicts = Meter.CreateCounter<long>(
            "distdb.transaction.conflicts",
            "{conflict}",
            "Concurrent transactions that this leader has rolled back because a result had changed, by database."
        );
        _delegatedLocks = Meter.CreateCounter<long>(
            "distdb.transaction.delegated_locks",
            "{lock}",
            "Write locks that this leader has granted to the node of a transaction's client."
        );
        _resumptions = Meter.CreateCounter<long>(
            "distdb.transaction.resumptions",
            "{transaction}",
            "Write locks that this leader was asked to continue after the failure of a node, by outcome: resumed or ended."
        );
        _leasedReads = Meter.CreateCounter<long>(
            "distdb.leased_reads",
            "{read}",
            "Reads with the consistency leased, by outcome: under a lease, or after asking the leader."
        );
        _verifications = Meter.CreateCounter<long>(
            "distdb.verifications",
            "{verification}",
            "Verifications completed on this node, by result."
        );
        _verificationDuration = Meter.CreateHistogram(
            "distdb.verification.duration",
            "s",
            "Duration of a verification of all replicas.",
            advice: _longTimes
        );
    }

    public Meter Meter { get; }

    /// <summary>The instruments with labels. All others have a single series, which exists from the start.</summary>
    internal IReadOnlyCollection<Instrument> Labelled =>
        [_requests, _requestDuration, _conflicts, _resumptions, _leasedReads, _verifications];

    /// <summary>Records a response to a client.</summary>
    /// <param name="route">The route's pattern; empty for none.</param>
    /// <param name="command">The command of a request to <c>/query</c>; empty for other requests and unknown commands.</param>
    /// <param name="started">The timestamp of the request's arrival; null if its duration is meaningless.</param>
    public void RequestAnswered(string route, string command, string code, long? started)
    {
        var (onRoute, ofCommand) = (Label("route", route), Label("command", command));
        _requests.Add(1, onRoute, ofCommand, Label("code", code));
        if (started is { } at)
        {
            _requestDuration.Record(Stopwatch.GetElapsedTime(at).TotalSeconds, onRoute, ofCommand);
        }
    }

    /// <summary>Records the time until a query returned its first rows.</summary>
    public void ReadDone(TimeSpan duration) => _readDuration.Record(duration.TotalSeconds);

    public void WriteDone(TimeSpan duration) => _writeDuration.Record(duration.TotalSeconds);

    public void LogSynced(TimeSpan duration)
    {
        _logSync.Record(duration.TotalSeconds);
        var ms = duration.TotalMilliseconds;
        Volatile.Write(ref _logSyncMs, _logSyncMs == 0 ? ms : _logSyncMs + ((ms - _logSyncMs) / SyncsAveraged));
    }

    /// <summary>Moving average of the duration of the log's disk syncs in milliseconds; null before the first one.</summary>
    public double? LogSyncMs => Volatile.Read(ref _logSyncMs) is > 0 and var ms ? Math.Round(ms, 1) : null;

    public void LogAppended(int entries, long bytes)
    {
        _logEntries.Add(entries);
        _logBytes.Add(bytes);
    }

    /// <summary>Records that this leader has executed a batch of writes.</summary>
    public void BatchExecuted(int writes, TimeSpan duration)
    {
        _execute.Record(duration.TotalSeconds);
        _batchWrites.Record(writes);
    }

    /// <summary>Records that a majority has this leader's entry.</summary>
    /// <param name="duration">The time since its proposal.</param>
    public void EntryCommitted(TimeSpan duration) => _commit.Record(duration.TotalSeconds);

    /// <summary>Records that an entry was applied.</summary>
    /// <param name="duration">The time that it took. A shared commit counts for its last entry.</param>
    public void EntryApplied(TimeSpan duration) => _apply.Record(duration.TotalSeconds);

    public void LeaderChanged() => _leaderChanges.Add(1);

    public void ElectionBegun() => _elections.Add(1);

    /// <summary>Records that a snapshot was created for peers.</summary>
    public void SnapshotMade(TimeSpan duration) => _snapshotMake.Record(duration.TotalSeconds);

    public void SnapshotPieceSent(int bytes, bool isLast)
    {
        _snapshotSentBytes.Add(bytes);
        if (isLast)
        {
            _snapshotsSent.Add(1);
        }
    }

    public void SnapshotPieceReceived(int bytes) => _snapshotReceivedBytes.Add(bytes);

    /// <summary>Records that a snapshot was received completely and verified.</summary>
    public void SnapshotReceived(TimeSpan duration) => _snapshotReceive.Record(duration.TotalSeconds);

    /// <summary>Records the end of a comparison of all replicas.</summary>
    /// <param name="outcome">One of a few fixed values.</param>
    public void Verified(string outcome, TimeSpan duration)
    {
        _verifications.Add(1, Label("outcome", outcome));
        _verificationDuration.Record(duration.TotalSeconds);
    }

    /// <summary>Records that a concurrent transaction has failed with <c>busy</c>.</summary>
    public void TransactionConflicted(string database) => _conflicts.Add(1, Label(MetricFamily.DatabaseLabel, database));

    /// <summary>Records that this leader has granted a write lock.</summary>
    public void LockGranted() => _delegatedLocks.Add(1);

    /// <summary>Records that this leader has decided about a resumed lock. One whose commit is already in the log may fail here.</summary>
    public void TransactionResumed(bool hasSucceeded) => _resumptions.Add(1, Label("outcome", hasSucceeded ? "resumed" : "ended"));

    /// <summary>Records a read that may use a lease.</summary>
    public void LeasedRead(bool hasLease) => _leasedReads.Add(1, Label("outcome", hasLease ? "lease" : "asked"));

    /// <summary>Ends the series of a dropped database, so that the next one with its name does not continue them.</summary>
    public void ForgetDatabase(string database) => DatabaseForgotten?.Invoke(database);

    public event Action<string>? DatabaseForgotten;

    public void Dispose() => Meter.Dispose();

    private static KeyValuePair<string, object?> Label(string name, string value) => new(name, value);
}
