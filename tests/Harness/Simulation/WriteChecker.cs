using System.Buffers.Binary;
using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;

namespace DistDb.Tests.Harness.Simulation;

/// <summary>Knows all writes of clients in a simulation, and compares their answers with what the nodes apply.</summary>
internal sealed class WriteChecker
{
    private readonly List<Ticket> _tickets = [];
    private readonly List<WriteCommand[]> _batches = [];

    // For each process, its last write that was applied.
    private readonly Dictionary<(int Node, ulong Incarnation), long> _lastApplied = [];

    /// <summary>The number of writes that clients know to be done.</summary>
    public int AcknowledgedCount { get; private set; }

    /// <summary>Creates a client's write.</summary>
    /// <param name="command">Its number in <see cref="SimulatedDatabase.Commands"/>. Clients may repeat it in another write.</param>
    /// <param name="isQueued">Whether later writes must not overtake it.</param>
    public WriteCommand Create(long command, bool isQueued)
    {
        _tickets.Add(new(command, isQueued));
        return new() { Client = (_tickets.Count - 1).ToString(CultureInfo.InvariantCulture) };
    }

    /// <summary>
    /// The data of an entry with at least one write. It begins with a command, as <see cref="SimulatedDatabase"/> expects.
    /// </summary>
    public byte[] Encode(WriteCommand[] writes)
    {
        var data = new byte[sizeof(long) + sizeof(int)];
        BinaryPrimitives.WriteInt64LittleEndian(data, CommandOf(writes[0]));
        BinaryPrimitives.WriteInt32LittleEndian(data.AsSpan(sizeof(long)), _batches.Count);
        _batches.Add(writes);
        return data;
    }

    public WriteCommand[] Decode(Entry entry) =>
        entry.Kind == EntryKind.Command ? _batches[BinaryPrimitives.ReadInt32LittleEndian(entry.Data.Span[sizeof(long)..])] : [];

    public long CommandOf(WriteCommand write) => TicketOf(write).Command;

    /// <summary>A node has applied an entry. Each entry is applied on some node before the next one is on any.</summary>
    public void OnApplied(Entry entry)
    {
        foreach (var write in Decode(entry))
        {
            var (ticket, process) = (TicketOf(write), (write.Id.Node, write.Id.Incarnation));
            Check(
                (ticket.AppliedAt ?? entry.Index) == entry.Index,
                "Exactly once",
                $"{write.Id} is in {ticket.AppliedAt} and {entry.Index}"
            );
            if (ticket.AppliedAt is null)
            {
                var last = _lastApplied.GetValueOrDefault(process);
                Check(!ticket.IsQueued || last < write.Id.Sequence, "Queued writes keep their order", $"{write.Id} follows {last}");
                _lastApplied[process] = Math.Max(last, write.Id.Sequence);
                ticket.AppliedAt = entry.Index;
                Compare(ticket);
            }
        }
    }

    /// <summary>A client has received its answer.</summary>
    public void OnAnswered(WriteCommand write, WriteResult result)
    {
        var ticket = TicketOf(write);
        ticket.Result = result;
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

    private sealed record Ticket(long Command, bool IsQueued)
    {
        public LogIndex? AppliedAt { get; set; }

        public WriteResult? Result { get; set; }
    }
}
