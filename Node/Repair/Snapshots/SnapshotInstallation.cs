using System.Globalization;
using DistDb.Node.Cluster;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair.Snapshots;

/// <summary>
/// Installs a snapshot of the cluster's file atomically. This takes two steps: the file and the checkpoint are replaced, and the log is
/// made to reach the snapshot's entry. A marker file with the snapshot's name exists meanwhile. After a crash, the next start completes the
/// installation.
/// <code>
/// snapshots/entries      its <see cref="SnapshotEntries"/>, if it has any
/// snapshots/installing   "index term membership directory", one line; the membership in base64, or "-"
/// </code>
/// </summary>
internal static class SnapshotInstallation
{
    /// <summary>Records the installation on disk. From here on it is completed, even after a restart.</summary>
    public static void Begin(NodeFolder folder, ReceivedSnapshot snapshot)
    {
        // Move the entries out of the snapshot's directory, because that directory is gone before the log is written.
        File.Delete(EntriesPath(folder));
        if (File.Exists(snapshot.EntriesPath))
        {
            File.Move(snapshot.EntriesPath, EntriesPath(folder));
        }

        DatabaseFile.SealFolder(snapshot.Folder, snapshot.Index.Value, snapshot.Positions);

        // The names of the marker and of the snapshot directory must be on disk before the databases are changed.
        DurableFile.Write(
            MarkerPath(folder),
            string.Create(
                CultureInfo.InvariantCulture,
                $"{snapshot.Index.Value} {snapshot.Term.Value} {Text(snapshot.Membership)} {Path.GetFileName(snapshot.Folder)}\n"
            )
        );
    }

    /// <summary>The second step. It can be repeated. Call it on the thread that writes the log.</summary>
    /// <exception cref="RaftStorageException">The log cannot be written.</exception>
    public static void ReplaceLog(NodeFolder folder, RaftStorage log, ReceivedSnapshot snapshot)
    {
        // A log that matches the snapshot is kept, because it may contain entries that other nodes need.
        var (index, term) = SnapshotEntries.ReadBase(EntriesPath(folder), snapshot);
        if (!log.Holds(index, term))
        {
            log.InstallBase(index, term, snapshot.Membership);
        }

        foreach (var batch in SnapshotEntries.Read(EntriesPath(folder)))
        {
            if (batch.SkipWhile(entry => entry.Index <= log.BaseIndex || log.Holds(entry.Index, entry.Term)).ToList() is [_, ..] lacking)
            {
                log.Append(hardState: null, lacking);
            }
        }

        if (log.CommitIndex < snapshot.Index)
        {
            log.SetCommitIndex(snapshot.Index);
        }
    }

    /// <summary>Both steps are complete.</summary>
    public static void End(NodeFolder folder)
    {
        File.Delete(MarkerPath(folder));
        FolderSync.Flush(folder.SnapshotPath);
        File.Delete(EntriesPath(folder));
    }

    /// <summary>Completes an interrupted installation when a node starts, before its databases are opened.</summary>
    /// <exception cref="RaftStorageException">The log cannot be written.</exception>
    public static void Recover(NodeFolder folder, RaftStorage storage)
    {
        if (!File.Exists(MarkerPath(folder)))
        {
            return;
        }

        var words = File.ReadAllText(MarkerPath(folder)).TrimEnd('\n').Split(' ', 4);
        var index = new LogIndex(long.Parse(words[0], CultureInfo.InvariantCulture));
        var term = new Term(long.Parse(words[1], CultureInfo.InvariantCulture));
        var membership = words[2] == "-" ? null : MembershipCodec.Decode(Convert.FromBase64String(words[2]));
        var snapshot = new ReceivedSnapshot(Path.Combine(folder.SnapshotPath, words[3]), index, term) { Membership = membership };
        DatabaseFile.ReplaceFolder(folder.DatabasesPath, snapshot.Folder);
        ReplaceLog(folder, storage, snapshot);

        // Before the marker is deleted: a start that found only the repair's marker would move these good databases to quarantine.
        DatabaseQuarantine.End(folder);
        End(folder);
    }

    private static string Text(Membership? membership) =>
        membership is null ? "-" : Convert.ToBase64String(MembershipCodec.Encode(membership));

    private static string EntriesPath(NodeFolder folder) => Path.Combine(folder.SnapshotPath, SnapshotEntries.FileName);

    private static string MarkerPath(NodeFolder folder) => Path.Combine(folder.SnapshotPath, "installing");
}
