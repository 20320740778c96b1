using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// Owns the lanes, tracks how much of the committed log has been dispatched to them, and updates the <see cref="ReplicaPosition"/>. Part of
/// the <see cref="WriteScheduler"/>; not thread safe.
/// </summary>
internal sealed class LaneSet
{
    private readonly ReplicaPosition _position;
    private readonly WorkerPool _workers;
    private readonly TimeProvider _time;
    private readonly Dictionary<string, Lane> _lanes = [];
    private readonly LogTraffic _traffic;
    private bool _hasTermChanged;

    public LaneSet(ReplicaPosition position, WorkerPool workers, TimeProvider time)
    {
        (_position, _workers, _time, _traffic) = (position, workers, time, new(time));
        (Cluster, History) = (this[DatabaseName.Cluster], this[DatabaseName.HistoryQuery.Value]);
    }

    /// <summary>The lane of the cluster's file. It also applies the entries that need several lanes.</summary>
    public Lane Cluster { get; }

    /// <summary>The lane of the query history. It has no backlog, because it reads all entries (<see cref="Recorded"/>).</summary>
    public Lane History { get; }

    public IReadOnlyCollection<Lane> All => _lanes.Values;

    /// <summary>The database lanes that may have a step to run, in scheduling order.</summary>
    public LinkedList<Lane> Candidates { get; } = new();

    /// <summary>All entries up to this one are applied, or in the backlog of their lanes.</summary>
    public LogIndex Dispatched { get; private set; }

    /// <summary>The term of that entry.</summary>
    public Term Term { get; private set; }

    /// <summary>Whether the next entry needs all lanes. It is in the cluster's backlog, and later entries wait in the log.</summary>
    public bool HasBarrier { get; private set; }

    /// <summary>The last entry that has been recorded in the query history.</summary>
    public LogIndex Recorded
    {
        get;
        set => _position.Record(field = value);
    }

    /// <summary>The last entry that has been applied to all files, including the query history.</summary>
    public LogIndex Applied => FindApplied(Recorded, _lanes.Values);

    /// <summary>The lanes with entries that should be applied by now.</summary>
    public IEnumerable<Lane> Lagging => _lanes.Values.Where(lane => lane is { Backlog.Count: > 0, Deferral: not { IsLate: false } });

    /// <summary>The last entry that all lanes have applied, or have deferred on purpose.</summary>
    public LogIndex Reached => FindApplied(Dispatched, Lagging);

    public Lane this[string name] => Find(name) ?? (_lanes[name] = new(name, _time));

    public Lane? Find(string name) => _lanes.GetValueOrDefault(name);

    /// <summary>The lanes that a scope lists explicitly. An exclusive scope needs all other lanes as well.</summary>
    public IEnumerable<Lane> Of(EntryScope scope) =>
        scope.Others.Count == 0 ? [this[scope.Lane]] : [this[scope.Lane], .. scope.Others.Select(n => this[n])];

    /// <summary>Whether no worker holds any lane of a scope.</summary>
    public bool IsUnheld(EntryScope scope) => scope.IsExclusive ? _workers.Running.Count == 0 : Of(scope).All(lane => lane.Worker is null);

    /// <summary>Whether all lanes of a scope are free and have applied all their entries.</summary>
    public bool IsDrained(EntryScope scope) => IsUnheld(scope) && (scope.IsExclusive ? All : Of(scope)).All(lane => lane.IsDrained);

    /// <summary>Whether a committed entry is next in every lane that it needs, and those lanes are free.</summary>
    public bool IsNext(LaneEntry entry) =>
        IsUnheld(entry.Scope)
        && (entry.Scope.IsExclusive ? All : Of(entry.Scope)).All(lane =>
            lane.IsFree && !(lane.Backlog.TryPeek(out var next) && next.Index != entry.Index)
        );

    /// <summary>Makes a lane a candidate for a step, because its state has changed. This also ends its deferral.</summary>
    public void Touch(Lane lane)
    {
        lane.Deferral?.End();
        lane.CandidateNode ??= lane == Cluster ? null : Candidates.AddLast(lane);
    }

    /// <summary>Ends a lane's candidacy until the next <see cref="Touch"/>.</summary>
    public void Skip(Lane lane)
    {
        if (lane.CandidateNode is { } node)
        {
            Candidates.Remove(node);
            lane.CandidateNode = null;
        }
    }

    /// <summary>
    /// Like <see cref="Touch"/>, for a lane that a client needs. A lane with deferred entries goes to the front, because hundreds of other
    /// lanes may have become due together, for example on a new leader.
    /// </summary>
    public void Hurry(Lane lane)
    {
        lane.NeededAt = _time.GetTimestamp();
        if (lane.Deferral is not null)
        {
            Skip(lane);
            lane.CandidateNode = Candidates.AddFirst(lane);
        }

        Touch(lane);
    }

    public void TouchAll()
    {
        foreach (var lane in _lanes.Values)
        {
            Touch(lane);
        }
    }

    /// <summary>Hands the next committed entry to its lanes.</summary>
    /// <param name="entry">The entry after <see cref="Dispatched"/>.</param>
    /// <param name="scope">The lanes that the entry needs; null for none.</param>
    /// <param name="mayDefer">Returns whether nothing on this node waits for a lane's entries.</param>
    public void Dispatch(Entry entry, EntryScope? scope, Func<string, bool> mayDefer)
    {
        Invariant.Check(entry.Index == Dispatched.Next && !HasBarrier, "entries are dispatched in order");
        BeginTerm(entry.Term);
        _traffic.Add(entry);
        foreach (var lane in scope is null ? [] : Of(scope))
        {
            // All entries of a lane share the lane's scope object, because there may be millions of them.
            lane.Backlog.Enqueue(new(entry.Index, entry.Term, lane.Scope == scope ? lane.Scope : scope!));
            lane.Last = entry.Index;
            if (!(_traffic.IsBusy && mayDefer(scope!.Lane) && entry.IsQuick() && TryDefer(lane, entry)))
            {
                Touch(lane);
            }

            if (lane.Backlog.Count == 1)
            {
                _position.SetBacklog(lane.Name, entry.Index);
            }
        }

        HasBarrier = scope is { IsExclusive: true };
        if (HasBarrier)
        {
            TouchAll();
            return;
        }

        _position.Dispatch(Dispatched = entry.Index);
    }

    /// <summary>Removes the entries of a scope up to an index from its lanes, because they are in the files.</summary>
    public void Advance(EntryScope scope, LogIndex index)
    {
        foreach (var lane in Of(scope))
        {
            Invariant.Check(lane.Backlog.Count > 0 && index <= lane.Last, "only committed entries are applied");
            while (lane.Backlog.TryPeek(out var entry) && entry.Index <= index)
            {
                lane.Backlog.Dequeue();
            }

            lane.Deferral = lane.Deferral?.Last > index ? lane.Deferral : null;
            _position.SetBacklog(lane.Name, lane.Backlog.TryPeek(out var next) ? next.Index : null);
        }

        if (scope.IsExclusive)
        {
            HasBarrier = false;
            _position.Dispatch(Dispatched = index);
        }
    }

    /// <summary>Releases a lane after its step has ended and has answered its clients.</summary>
    public void Release(Lane lane)
    {
        lane.Worker = null;
        Touch(lane);
        if (lane.OwesTerm && !(lane.Backlog.TryPeek(out var next) && next.Term < Term))
        {
            (lane.OwesTerm, _hasTermChanged) = (false, true);
        }
    }

    /// <summary>The arguments for <see cref="PendingWrites.AppliedTerm"/>, if they have changed.</summary>
    public (Term Term, IReadOnlySet<string> Behind)? TakeTerm()
    {
        if (!_hasTermChanged)
        {
            return null;
        }

        _hasTermChanged = false;
        return (Term, _lanes.Values.Where(lane => lane.OwesTerm).Select(lane => lane.Name).ToHashSet());
    }

    /// <summary>Removes the lanes without work.</summary>
    public void Retire()
    {
        foreach (var lane in _lanes.Values)
        {
            if (lane.IsIdle && lane != Cluster && lane != History)
            {
                _lanes.Remove(lane.Name);
            }
        }
    }

    /// <summary>Starts over after the files were opened. They contain all entries up to the index. No entry may be open.</summary>
    public void Restart(LogIndex index, Term term)
    {
        foreach (var lane in _lanes.Values)
        {
            Invariant.Check(lane.Open is null, "files are not replaced while an entry is open");
            lane.Backlog.Clear();
            (lane.PostponedAt, lane.Deferral) = (null, null);
            (lane.OwesTerm, lane.AloneUpTo) = (false, LogIndex.Zero);
            Touch(lane);
        }

        _position.Restart(index);
        (Dispatched, Recorded, Term, HasBarrier, _hasTermChanged) = (index, index, term, false, true);
    }

    private static LogIndex FindApplied(LogIndex last, IEnumerable<Lane> lanes) =>
        lanes.Aggregate(last, (min, lane) => lane.Backlog.TryPeek(out var next) ? LogIndex.Min(min, next.Index.Previous) : min);

    /// <summary>Tries to defer a lane's newest entry until more entries arrive. Returns whether it was deferred.</summary>
    private bool TryDefer(Lane lane, Entry entry)
    {
        var isInDemand = lane.NeededAt is { } neededAt && _time.GetElapsedTime(neededAt) < Deferral.DemandTime;
        var isResting = lane is { IsFree: true, CandidateNode: null } && (lane.Backlog.Count == 1 || lane.Deferral is not null);
        return isResting && !isInDemand && (lane.Deferral ??= new(_traffic, _time)).TryAdd(entry) && lane.Backlog.Count < Lane.SharedMax;
    }

    private void BeginTerm(Term term)
    {
        if (term == Term)
        {
            return;
        }

        (Term, _hasTermChanged) = (term, true);
        foreach (var lane in _lanes.Values)
        {
            // A worker may have applied its entry without having answered yet.
            lane.OwesTerm = lane.Backlog.Count > 0 || lane.Worker is not null;
            // An open entry of an earlier term will never be committed.
            Touch(lane);
        }
    }
}
