using System.Buffers.Binary;
using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Offline;
using DistDb.Node.Replication.Writes;

namespace DistDb.Tests.Simulator;

/// <summary>Knows all writes of clients in a simulation, and compares their answers with what the nodes apply.</summary>
internal sealed class WriteChecker
{
    private static readonly WriteResult.NotDone _rejected = new(new(FailureCode.Conflict, "It is a conflict, or was discarded."));

    private readonly List<Ticket> _tickets = [];
    private readonly List<Batch> _batches = [];

    // The committed entries from index 1 on; null for those without writes. And for each lane, the indexes of its entries.
    private readonly List<Batch?> _committed = [];
    private readonly Dictionary<string, List<LogIndex>> _indexes = SimulatedFiles.Lanes.ToDictionary(
        lane => lane,
        _ => new List<LogIndex> { default }
    );

    // For each process and database, its last write that was committed.
    private readonly Dictionary<(int Node, ulong Incarnation, string Lane), long> _lastApplied = [];

    /// <summary>The number of writes that clients know to be done.</summary>
    public int AcknowledgedCount { get; private set; }

    /// <summary>The number of writes that outboxes have accepted and that are committed.</summary>
    public int SubmittedCount { get; private set; }

    /// <summary>Whether a node's outbox lets later writes pass a conflict.</summary>
    public static bool ContinuesAfterConflict(int node) => node % 3 == 2;

    /// <summary>Creates a client's write.</summary>
    /// <param name="command">Its number in <see cref="SimulatedDatabase.Commands"/>. Clients may repeat it in another write.</param>
    /// <param name="isQueued">Whether later writes must not overtake it.</param>
    /// <param name="database">Its database.</param>
    /// <param name="operation">Its operation, or null.</param>
    public WriteCommand Create(long command, bool isQueued, string database, Operation? operation)
    {
        _tickets.Add(new(command, isQueued));
        return new()
        {
            Database = database,
            Operation = operation,
            Client = (_tickets.Count - 1).ToString(CultureInfo.InvariantCulture),
        };
    }

    /// <summary>
    /// The data of an entry with at least one write. It begins with a command, as <see cref="SimulatedDatabase"/> expects.
    /// </summary>
    public byte[] Encode(Batch batch)
    {
        var data = new byte[sizeof(long) + sizeof(int)];
        BinaryPrimitives.WriteInt64LittleEndian(data, CommandOf(batch.Writes[0]));
        BinaryPrimitives.WriteInt32LittleEndian(data.AsSpan(sizeof(long)), _batches.Count);
        _batches.Add(batch);
        return data;
    }

    public Batch? Decode(Entry entry) =>
        entry.Kind == EntryKind.Command ? _batches[BinaryPrimitives.ReadInt32LittleEndian(entry.Data.Span[sizeof(long)..])] : null;

    public long CommandOf(WriteCommand write) => write.Offline is { IsFence: true } ? 0 : TicketOf(write).Command;

    /// <summary>The receipts of a lane after a committed entry. Dropping and restoring a database keep them here.</summary>
    public SimulatedReceipts ReceiptsAt(string lane, LogIndex index) =>
        _indexes[lane]
            .Where(own => own > LogIndex.Zero && own <= index)
            .Select(own => _committed[(int)own.Value - 1]!)
            .LastOrDefault(batch => batch.Scope.Lane == lane)
            ?.Receipts
        ?? SimulatedReceipts.Empty;

    /// <summary>A client has sent an offline write, which must not overtake the earlier ones in its node's outbox.</summary>
    public void OnSent(WriteCommand write, IEnumerable<OfflineWrite> earlier) =>
        TicketOf(write).Earlier = [.. earlier.Select(other => TicketOf(other.Command))];

    /// <summary>An outbox has stored a new write, a conflict, or a retry.</summary>
    /// <param name="write">The write.</param>
    /// <param name="earlier">The writes before it in its queue.</param>
    public void OnKept(OfflineWrite write, IEnumerable<OfflineWrite> earlier)
    {
        Check(write.DatabaseId == write.Database, "An outbox knows the database of each write", $"{write.Number} is for another one");
        var ticket = TicketOf(write.Command);
        ticket.EarlierInOutbox ??= [.. earlier.Select(other => TicketOf(other.Command))];
        ticket.WasRejected |= write.Conflict is not null;
        ticket.Result = write.Conflict is null ? null : _rejected;
        Compare(ticket);
    }

    /// <summary>An outbox has deleted a write.</summary>
    public void OnRemoved(OfflineWrite write, bool isDiscarded)
    {
        var ticket = TicketOf(write.Command);
        Check(isDiscarded || ticket.AppliedAt is not null, "An outbox loses no write", $"{write.Number} was deleted before its commit");
        (ticket.IsDiscarded, ticket.Result) = (isDiscarded, isDiscarded ? _rejected : null);
        SubmittedCount += isDiscarded ? 0 : 1;
        Compare(ticket);
    }

    /// <summary>The last entry of a lane up to an index that some node knows to be committed; zero if there is none.</summary>
    public LogIndex LastOf(string lane, LogIndex index) =>
        _indexes[lane].BinarySearch(index) is var found && found >= 0 ? index : _indexes[lane][~found - 1];

    /// <summary>The committed entries with writes after one index, up to another.</summary>
    public IEnumerable<(LogIndex Index, Batch Batch)> FindCommitted(LogIndex after, LogIndex last)
    {
        for (var index = after.Next; index <= last; index = index.Next)
        {
            if (_committed[(int)index.Value - 1] is { } batch)
            {
                yield return (index, batch);
            }
        }
    }

    /// <summary>A node is about to tell its scheduler that its log is committed up to an entry.</summary>
    public void OnCommitted(MemoryLogStore log, LogIndex last)
    {
        for (var index = new LogIndex(_committed.Count + 1); index <= last; index = index.Next)
        {
            _committed.Add(Decode(log[index]));
            foreach (var (lane, previous) in _committed[^1]?.Previous ?? [])
            {
                Check(previous == _indexes[lane][^1], "Leaders execute on all earlier entries", $"{index} follows {previous} in {lane}");
                _indexes[lane].Add(index);
            }

            foreach (var write in (_committed[^1]?.Writes ?? []).Where(write => write.Offline is not { IsFence: true }))
            {
                var (ticket, process) = (TicketOf(write), (write.Id.Node, write.Id.Incarnation, write.Lane));
                Check(ticket.AppliedAt is null, "Exactly once", $"{write.Id} is in {ticket.AppliedAt} and {index}");
                var before = _lastApplied.GetValueOrDefault(process);
                Check(!ticket.IsQueued || before < write.Id.Sequence, "Queued writes keep their order", $"{write.Id} follows {before}");
                Check(
                    (write.Offline?.TimeMs is null ? ticket.Earlier : ticket.EarlierInOutbox!).TrueForAll(earlier =>
                        earlier.AppliedAt is not null
                        || earlier.IsDiscarded
                        || (earlier.WasRejected && ContinuesAfterConflict(write.Id.Node))
                    ),
                    "An outbox keeps its order",
                    $"{write.Id} overtakes an earlier write"
                );
                _lastApplied[process] = Math.Max(before, write.Id.Sequence);
                ticket.AppliedAt = index;
                Compare(ticket);
            }
        }
    }

    /// <summary>A client has received its answer.</summary>
    public void OnAnswered(WriteCommand write, WriteResult result)
    {
        var ticket = TicketOf(write);
        Check(
            result is WriteResult.Tentative == ticket.EarlierInOutbox is not null,
            "Answers are true",
            $"the outbox does not match {result}"
        );
        ticket.Result = result is WriteResult.Tentative ? ticket.Result : result;
        AcknowledgedCount += result is WriteResult.Done ? 1 : 0;
        Compare(ticket);
    }

    /// <summary>The nodes have applied the whole log.</summary>
    public void OnConverged() =>
        Check(
            !_tickets.Exists(t => t is { Result: WriteResult.Done, AppliedAt: null }),
            "Answers are true",
            "an acknowledged write was lost"
        );

    /// <exception cref="SafetyViolationException">The condition is false.</exception>
    public static void Check(bool condition, string property, string detail)
    {
        if (!condition)
        {
            throw new SafetyViolationException(property, detail);
        }
    }

    private static void Compare(Ticket ticket)
    {
        if (ticket is { AppliedAt: { } index, Result: { } result and not WriteResult.NotDone { Failure.Code: FailureCode.OutcomeUnknown } })
        {
            Check((result as WriteResult.Done)?.Index == index, "Answers are true", $"a write in entry {index} got {result}");
        }
    }

    private Ticket TicketOf(WriteCommand write) => _tickets[int.Parse(write.Client!, CultureInfo.InvariantCulture)];

    /// <summary>The content of an entry.</summary>
    /// <param name="Writes">Its writes.</param>
    /// <param name="Scope">Its lanes.</param>
    /// <param name="Previous">For each of them, the position of the leader's file.</param>
    internal sealed record Batch(WriteCommand[] Writes, EntryScope Scope, Dictionary<string, LogIndex> Previous)
    {
        /// <summary>The receipts of its lane afterwards.</summary>
        public required SimulatedReceipts Receipts { get; init; }

        /// <summary>The results of its writes.</summary>
        public required Dictionary<WriteId, IReadOnlyList<StatementResult>> Results { get; init; }
    }

    private sealed record Ticket(long Command, bool IsQueued)
    {
        public LogIndex? AppliedAt { get; set; }

        public WriteResult? Result { get; set; }

        /// <summary>The offline writes that were in the outbox when its client sent it.</summary>
        public List<Ticket> Earlier { get; set; } = [];

        /// <summary>The writes before it when it was added to the outbox; null if it never was.</summary>
        public List<Ticket>? EarlierInOutbox { get; set; }

        /// <summary>Whether it is or was a conflict.</summary>
        public bool WasRejected { get; set; }

        public bool IsDiscarded { get; set; }
    }
}
