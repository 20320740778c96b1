using System.Collections.Immutable;
using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Stores the <see cref="Alarm"/>s in rows of <c>_distdb_settings</c> in the cluster's file, so that a node knows them even if it lacks
/// their databases. Each method throws a <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class AlarmTable(Connection connection)
{
    /// <summary>
    /// The prefix of a row's name, which is followed by the name of a database. The row's value contains the members of the alarm,
    /// separated by spaces.
    /// </summary>
    private const string Row = "alarm ";

    // The alarms after the open entry; null if that entry has not changed them.
    private ImmutableDictionary<string, Alarm>? _changed;

    /// <summary>The alarms as of the last commit, by database name.</summary>
    public ImmutableDictionary<string, Alarm> Committed { get; private set; } = [];

    /// <summary>Loads the alarms after the file was opened.</summary>
    public void Read()
    {
        using var read = connection.CreateInternal($"SELECT name, value FROM _distdb_settings WHERE name GLOB '{Row}*'");
        (Committed, _changed) = ([], null);
        while (read.Step())
        {
            var alarm =
                read.Text(1).Split(' ', 3) is [var first, var second, var reason]
                && long.TryParse(first, CultureInfo.InvariantCulture, out var index)
                && long.TryParse(second, CultureInfo.InvariantCulture, out var since)
                    ? new Alarm(index, since, reason)
                    : throw Files.DatabaseFile.Damaged(connection.Path, "one of its alarms is invalid");
            Committed = Committed.Add(read.Text(0)[Row.Length..], alarm);
        }
    }

    public void EndEntry(bool isCommitted) => (Committed, _changed) = ((isCommitted ? _changed : null) ?? Committed, null);

    /// <summary>Updates a database's alarm after an operation on that database has succeeded in an entry.</summary>
    public void Apply(string database, Operation operation, long index)
    {
        var before = _changed ?? Committed;
        _changed = Alarm.After(before, operation, index);
        if (_changed == before)
        {
            return;
        }

        var alarm = _changed.GetValueOrDefault(database);
        var value = alarm is null ? null : string.Create(CultureInfo.InvariantCulture, $"{alarm.Index} {alarm.Since} {alarm.Reason}");
        ClusterState.SetText(connection, Row + database, value);
    }
}
