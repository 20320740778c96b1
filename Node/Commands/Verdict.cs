using System.Collections.Immutable;

namespace DistDb.Node.Commands;

/// <summary>Decides what happens to a database whose replicas differ (docs/design/integrity.md).</summary>
/// <param name="Name">The database, or <see cref="DatabaseName.Cluster"/>.</param>
/// <param name="ComparedAt">The entry at which the replicas were examined. The leader refuses the verdict if the database was created,
/// restored or repaired after that.</param>
internal abstract record VerdictOperation(string Name, long ComparedAt) : Operation
{
    /// <summary>Whether clients write to a file. The cluster's file and the query history get no marks and no alarms.</summary>
    public static bool IsOfClients(string name) => name != DatabaseName.Cluster && name != DatabaseName.HistoryQuery.Value;
}

/// <summary>Makes a database serve only local reads, until it is repaired, restored or dropped.</summary>
/// <param name="Since">The first entry at which the replicas are known to differ.</param>
/// <param name="Reason">The difference, as sentences for operators.</param>
internal sealed record AlarmOperation(string Name, long ComparedAt, long Since, string Reason) : VerdictOperation(Name, ComparedAt);

/// <summary>Makes the nodes with the wrong content replace their files, and ends the database's alarm.</summary>
internal sealed record RepairOperation(string Name, long ComparedAt) : VerdictOperation(Name, ComparedAt)
{
    /// <summary>The nodes whose files were damaged, or differed from the majority's.</summary>
    public IReadOnlyList<int> Replaced { get; init; } = [];

    /// <summary>The ids of the marks that were found in files with the right content.</summary>
    public IReadOnlyList<ulong> ClearedMarks { get; init; } = [];

    /// <summary>Whether all voters have left out the writes of an entry, because SQLite rejected its commit.</summary>
    public bool ConfirmsRejection { get; init; }

    /// <summary>The log id of the node whose file an operator has chosen. All others replace theirs. Null if a majority decides.</summary>
    public ulong? Keeper { get; init; }
}

/// <summary>The state of a database whose replicas differ, while no majority is known to be right.</summary>
/// <param name="Index">The entry that has raised it.</param>
/// <param name="Since">See <see cref="AlarmOperation.Since"/>.</param>
/// <param name="Reason">The difference, as sentences for operators. It can quote statements, and name their token.</param>
internal sealed record Alarm(long Index, long Since, string Reason)
{
    /// <summary>The alarms of all databases after an operation that has succeeded. The first alarm of a database is kept.</summary>
    /// <param name="index">The operation's entry.</param>
    public static ImmutableDictionary<string, Alarm> After(ImmutableDictionary<string, Alarm> alarms, Operation? operation, long index) =>
        operation switch
        {
            AlarmOperation raise when !alarms.ContainsKey(raise.Name) => alarms.Add(raise.Name, new(index, raise.Since, raise.Reason)),
            RepairOperation repair => alarms.Remove(repair.Name),
            DropDatabaseOperation drop => alarms.Remove(drop.Name),
            LoadDatabaseOperation load => alarms.Remove(load.Name),
            _ => alarms,
        };

    /// <summary>The error for the clients of a database. It omits the reason, which may quote another client's statement.</summary>
    public static Failure RefusalOf(string database) =>
        new(
            FailureCode.Repairing,
            $"The replicas of the database \"{database}\" differ, and no majority is known to be right. Nothing was done. Only reads "
                + "with consistency \"local\" work until this is resolved; distdb doctor shows the cause and how to clear the alarm."
        );
}
