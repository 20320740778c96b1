using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database;

/// <summary>
/// Selects the SQLite that executes log entries. All replicas use the library that the log specifies, so that they stay identical while
/// nodes are upgraded one by one. A log entry changes it (docs/design/upgrades.md). It needs all lanes, except for
/// <see cref="FingerprintAt"/>.
/// </summary>
internal sealed class SqliteSelector(DatabaseCache databases, DatabaseList list)
{
    private volatile SqliteRecord? _recorded;

    /// <summary>
    /// Whether the files must be reopened, because an entry recorded a different library from the one that has them open.
    /// </summary>
    public bool NeedsOtherLibrary { get; private set; }

    /// <inheritdoc cref="DatabaseSet.FingerprintAt"/>
    public string FingerprintAt(long index) =>
        _recorded is { Previous: { } previous } record && index < record.Since
            ? previous
            : _recorded?.Library ?? databases.Options.Library.Fingerprint;

    /// <summary>Why the leader cannot change the library, or null.</summary>
    public Failure? FindRefusal(UseSqliteOperation operation) =>
        SqliteLibrary.Find(operation.Fingerprint) is null
            ? new(FailureCode.Conflict, $"This node does not have SQLite {operation.Version}. Nothing was changed.")
        : list.Names.Any(DatabaseName.IsStaging)
            ? new(FailureCode.Conflict, "A restore is in progress. Nothing was changed; try again when it is complete.")
        : null;

    /// <summary>Notes which library the open entry has recorded.</summary>
    public void NoteRecorded(string fingerprint) => NeedsOtherLibrary = fingerprint != databases.Options.Library.Fingerprint;

    /// <summary>Selects the library that the files need. They must be closed.</summary>
    /// <exception cref="StorageFailedException">This node does not have the library.</exception>
    public void Select()
    {
        NeedsOtherLibrary = false;
        databases.UseLibrary(FindRecorded());
    }

    /// <summary>The library to which an entry changes.</summary>
    /// <exception cref="StorageFailedException">This node does not have the library.</exception>
    public SqliteLibrary Find(UseSqliteOperation operation, long entry) =>
        SqliteLibrary.Find(operation.Fingerprint) ?? throw Missing($"SQLite {operation.Version} since entry {entry}");

    /// <summary>
    /// Executes the entry that changes the library: recomputes stored values of expressions in all files, which must be closed. The
    /// cluster's file is last, so that after a crash the entry is repeated for the files that lack it.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public RecomputeReport Change(SqliteLibrary library, EntryContext entry, WriteCommand command)
    {
        RecomputeReport report = new();
        databases.UseLibrary(library);
        // The history has no expressions, and may lack earlier entries.
        foreach (var name in list.Names.Where(n => n != DatabaseName.HistoryQuery.Value))
        {
            if (list.Missing.ContainsKey(name))
            {
                list.Advance(name, entry.Index);
                list.SetSynced(name, entry.Index);
                continue;
            }

            Commit(name, writer => report.Add(name, writer.Recompute()));
        }

        Commit(DatabaseName.Cluster, writer => writer.Apply(new(command, default), ordinal: 0, collectRows: false));
        return report;

        void Commit(string name, Action<DatabaseWriter> write)
        {
            using var writer = DatabaseWriter.Open(databases.PathOf(name), databases.Options, list.HasForeignKeys(name));
            if (writer.AppliedIndex < entry.Index)
            {
                writer.Begin(name == DatabaseName.Cluster ? entry with { ChangesBytesMax = null } : entry);
                write(writer);
                writer.Commit();
            }

            list.SetPosition(name, writer.AppliedIndex);
            DatabaseFile.FlushLog(writer.Path);
            list.SetSynced(name, writer.AppliedIndex);
        }
    }

    private SqliteLibrary FindRecorded()
    {
        var current = databases.Options.Library;
        var path = databases.PathOf(DatabaseName.Cluster);
        if (!File.Exists(path))
        {
            return current;
        }

        try
        {
            using var connection = Connection.OpenReader(path);
            _recorded = SqliteRecord.Read(connection);
        }
        catch (StorageFailedException)
        {
            // Not a valid database. Opening it will report the reason.
            return current;
        }

        return _recorded is { } record ? SqliteLibrary.Find(record.Library) ?? throw Missing($"SQLite {record.Library}") : current;
    }

    private StorageFailedException Missing(string library) =>
        new(
            $"The cluster uses {library}, which this version of DistDb does not have. The databases in {databases.Folder} are "
                + "unchanged. Start the node with the "
                + "version that the other nodes run.",
            SqliteErrors.CannotOpen
        );
}
