using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Offline;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Each node sells tickets with idempotency keys, also offline, and its client repeats old requests. A ticket exists once, and has the
/// random code and the time that each answer has named. A key is never accepted for another ticket.
/// </summary>
internal sealed class TicketWorkload : Workload
{
    private const string Stamp = "random() || ' at ' || unixepoch('subsec')";

    private readonly string _database;
    private readonly List<Ticket> _tickets = [];

    public TicketWorkload(RandomCluster cluster, string database)
        : base(cluster)
    {
        _database = database;
        cluster.OutboxLost += node => _tickets.FindAll(ticket => ticket.Outbox == node).ForEach(ticket => ticket.IsLost = true);
    }

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema => ["CREATE TABLE tickets(number, stamp)"];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [
            .. Cluster.Members.Select(machine => RepeatAsync(() => SellAsync(machine), 0.5, stop)),
            RepeatAsync(() => ResolveConflictsAsync(_database, Retries), 2, stop),
        ];

    public override async Task CheckAsync()
    {
        await EmptyOutboxesAsync(_database, Retries);
        var found = await Cluster.QueryUntilDoneAsync(_database, "SELECT number, stamp FROM tickets");
        var stamps = found.Rows.Rows.ToLookup(row => row[0].Integer, row => row[1].Text);
        foreach (var ticket in _tickets)
        {
            RequireCount(ticket.IsLost ? Outcome.Unknown : ticket.Outcome, stamps[ticket.Number].Count(), $"the ticket {ticket.Number}");
            Require(
                ticket.IsLost || stamps[ticket.Number].Union(ticket.Stamps).Count() <= 1,
                $"The ticket {ticket.Number} has {stamps[ticket.Number].FirstOrDefault()}, not {string.Join(", ", ticket.Stamps)}."
            );
        }
    }

    private bool Retries(OfflineWrite write)
    {
        var isTwin =
            write.Conflict!.Failure.Code == FailureCode.UnexpectedKeys && _tickets.Single(ticket => ticket.Key == write.Id).HasTwin;
        Require(isTwin || IsAccidental(write), $"The offline write {write.Id} is a conflict: {write.Conflict}");
        return !isTwin;
    }

    private async Task SellAsync(SimulatedMachine machine)
    {
        if (!(machine.Node?.Monitor.View.AppliedIndex >= Cluster.SetUpAt) || Cluster.MayStop.Contains(machine.Id))
        {
            return;
        }

        // An offline write is repeated on its own node.
        var earlier = _tickets.FindAll(ticket => (ticket.Outbox ?? machine.Id) == machine.Id && !ticket.IsLost);
        var ticket = earlier.Count > 0 && Random.Next(3) == 0 ? Random.Pick(earlier[^1], Random.Pick(earlier)) : null;
        if (ticket is null)
        {
            _tickets.Add(ticket = new(Cluster.NextNumber(), Random.Next(3) > 0 ? machine.Id : null));
        }

        if (ticket is { Outcome: Outcome.Done, Outbox: null } && Random.Next(3) == 0)
        {
            var forged = await SendAsync(machine.Process!, ticket, -ticket.Number, FailureCode.IdReused);
            Require(forged is not WriteResult.Done, $"The key of the ticket {ticket.Number} was accepted for another one.");
            return;
        }

        var result = await SendAsync(machine.Process!, ticket, ticket.Number);
        if (((result as WriteResult.Done)?.Results ?? (result as WriteResult.Tentative)?.Results) is [var sold])
        {
            Cluster.Count(ticket.Outcome == Outcome.Done ? "ticket, repeated" : "ticket");
            ticket.Outcome = Outcome.Done;
            ticket.Stamps.AddRange(
                sold.Rows is { Rows: [[var stamp]] } && (result is WriteResult.Done || !ticket.HasTwin) ? [stamp.Text] : []
            );
        }
        else if (ticket.Outcome == Outcome.NotDone)
        {
            ticket.Outcome = OutcomeOf(result);
            ticket.HasTwin = ticket.Outcome == Outcome.Unknown;
        }
    }

    private async Task<WriteResult?> SendAsync(SimulatedProcess process, Ticket ticket, long number, params FailureCode[] expected)
    {
        var sql = $"INSERT INTO tickets VALUES (?, {Stamp}){(ticket.Number % 2 == 0 ? " RETURNING stamp" : "")}";
        var write = RandomCluster.Write(_database) with
        {
            Statements = [TestDatabase.Sql(sql, SqlValue.From(number))],
            IdempotencyKey = ticket.Key,
        };
        return await (
            ticket.Outbox is null
                ? Cluster.WriteAsync(process, write, expected)
                : Cluster.WriteOfflineAsync(process, write, FailureCode.Conflict)
        );
    }

    /// <param name="Number">Unique.</param>
    /// <param name="Outbox">The node that sells it offline; null for a plain write.</param>
    private sealed record Ticket(long Number, int? Outbox)
    {
        public Outcome Outcome { get; set; } = Outcome.NotDone;

        /// <summary>Whether its outbox is lost, with or without it.</summary>
        public bool IsLost { get; set; }

        /// <summary>
        /// Whether an attempt had no result. If that was executed, a tentative repetition has another stamp, and becomes a conflict.
        /// </summary>
        public bool HasTwin { get; set; }

        public string Key => $"ticket-{Number}";

        public List<string> Stamps { get; } = [];
    }
}
