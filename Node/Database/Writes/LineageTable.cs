using System.Collections.Immutable;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Stores the cluster's <see cref="Lineage"/> in the cluster's file (docs/design/backups.md). It uses rows of <c>_distdb_settings</c>,
/// because a table of its own would make the file differ from that of a node with an earlier release during an upgrade. Each method throws
/// a <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class LineageTable(Connection connection)
{
    private const string TimelineRow = "timeline";
    private const string BranchRow = "timeline_branch";
    private const string LacksMainRow = "lacks_main";

    /// <summary>The prefix of a row's name, which is followed by the name of a database.</summary>
    private const string OriginRow = "origin ";

    // The lineage after the open entry; null if that entry has not changed it.
    private Lineage? _changed;

    /// <summary>
    /// The lineage as of the last commit. Its timeline is null if the timeline is simply the cluster's id, without a parent.
    /// </summary>
    public Lineage Committed { get; private set; } = Lineage.None;

    /// <summary>Loads the lineage after the file was opened.</summary>
    public void Read()
    {
        using var read = connection.CreateInternal("SELECT name, value FROM _distdb_settings WHERE typeof(value) = 'text'");
        Dictionary<string, string> rows = [];
        while (read.Step())
        {
            rows[read.Text(0)] = read.Text(1);
        }

        try
        {
            Committed = new(
                rows.TryGetValue(TimelineRow, out var id) ? new(Guid.Parse(id), Branch.Parse(rows.GetValueOrDefault(BranchRow))) : null,
                rows.Where(row => row.Key.StartsWith(OriginRow, StringComparison.Ordinal))
                    .ToImmutableDictionary(row => row.Key[OriginRow.Length..], row => DatabaseOrigin.Parse(row.Value)!),
                rows.ContainsKey(LacksMainRow)
            );
            _changed = null;
        }
        catch (Exception e) when (e is InvalidDataException or FormatException)
        {
            throw Files.DatabaseFile.Damaged(connection.Path, "its timeline is invalid");
        }
    }

    public void EndEntry(bool isCommitted) => (Committed, _changed) = ((isCommitted ? _changed : null) ?? Committed, null);

    /// <summary>Records an operation that has succeeded.</summary>
    public void Apply(Operation operation)
    {
        var before = _changed ?? Committed;
        var after = _changed = before.After(operation);
        Update(TimelineRow, lineage => lineage.Timeline?.Id.ToString("n"));
        Update(BranchRow, lineage => lineage.Timeline?.Branch?.ToString());
        Update(LacksMainRow, lineage => lineage.LacksMain ? "true" : null);
        if (operation.Subject is { } name)
        {
            Update(OriginRow + name, lineage => lineage.Origins.GetValueOrDefault(name)?.ToString());
        }

        void Update(string row, Func<Lineage, string?> valueOf)
        {
            if (valueOf(after) is var value && value != valueOf(before))
            {
                ClusterState.SetText(connection, row, value);
            }
        }
    }
}
