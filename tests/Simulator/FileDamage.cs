using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Deletes and changes the files of nodes while they are down. Changes affect only the table <c>canary</c>, so the clients of the other
/// tables must never see a wrong value, and a change that has spread is easy to recognize.
/// </summary>
internal sealed class FileDamage(RandomCluster cluster, Nemesis nemesis)
{
    /// <summary>Changes the canary, with another effect on a node that has a second one.</summary>
    public const string Touch = "UPDATE canary SET n = n + 1";

    /// <summary>Returns <see cref="Note"/> once, unless the file was changed.</summary>
    public const string Look = "SELECT note FROM canary";

    /// <summary>The text of a sound canary.</summary>
    public const string Note = "the canary sings";

    /// <summary>The text after a disk has changed one byte of it. The checksum is then wrong, so no client may ever get this.</summary>
    public const string FlippedNote = "the canary sinks";

    private readonly Dictionary<string, (int Node, int SentCount)> _changed = [];

    /// <summary>Creates the canary.</summary>
    public static IReadOnlyList<string> Schema { get; } =
    ["CREATE TABLE canary(n INTEGER NOT NULL, note TEXT NOT NULL)", $"INSERT INTO canary VALUES (0, '{Note}')"];

    /// <summary>Undoes a change that has reached all nodes.</summary>
    public static IReadOnlyList<string> Mend { get; } = ["DELETE FROM canary WHERE rowid > 1", $"UPDATE canary SET note = '{Note}'"];

    /// <summary>Whether the node that was last given a changed file of a database has offered a copy of it since.</summary>
    public bool WasCopied(string database) =>
        _changed.TryGetValue(database, out var change)
        && cluster
            .Network.Sent.Skip(change.SentCount)
            .Any(letter => letter.From == change.Node && (letter.Message as SnapshotOffer)?.Database == database);

    /// <summary>Deletes a node's whole folder, with its log and outbox.</summary>
    /// <param name="machine">The node. One of two voters, and a founder, are started with <c>--rebuild</c> from now on.</param>
    /// <param name="keepsCommand">Whether the operator forgets that for a founder.</param>
    public Task LoseFolderAsync(SimulatedMachine machine, bool keepsCommand = false)
    {
        cluster.LoseOutbox(machine);
        if (cluster.Voters.Count == 2 || (cluster.IsFounder(machine) && !keepsCommand))
        {
            cluster.Rebuild(machine);
        }

        return DamageAsync(machine, "lost folder", () => Directory.Delete(machine.Folder.Path, recursive: true));
    }

    /// <summary>Deletes all databases of a node.</summary>
    public Task LoseDatabasesAsync(SimulatedMachine machine) =>
        DamageAsync(machine, "lost databases", () => Directory.Delete(machine.Folder.DatabasesPath, recursive: true));

    /// <summary>Deletes one database of a node.</summary>
    public Task LoseAsync(SimulatedMachine machine, string database) =>
        DamageAsync(machine, $"lost file {database}", () => DatabaseFile.Delete(machine.Folder.DatabasePath(database)));

    /// <summary>Changes one database of a node, in a way that the next write, the next comparison, or a checksum reveals.</summary>
    public Task ChangeAsync(SimulatedMachine machine, string database)
    {
        var path = machine.Folder.DatabasePath(database);
        _changed[database] = (machine.Id, cluster.Network.Sent.Count);
        return cluster.Random.Next(4) switch
        {
            0 => DamageAsync(machine, $"changed value in {database}", () => Execute(path, "UPDATE canary SET note = 'the canary is dead'")),
            1 => DamageAsync(machine, $"overwritten page in {database}", () => Execute(path, Look, then: Overwrite)),
            2 => DamageAsync(machine, $"flipped byte in {database}", () => Execute(path, Look, then: Flip)),
            _ => DamageAsync(machine, $"added row in {database}", () => Execute(path, "INSERT INTO canary VALUES (0, 'a cuckoo')")),
        };

        void Overwrite()
        {
            cluster.HasDamagedFiles = true;
            FilePages.Overwrite(path, Note);
        }

        void Flip()
        {
            cluster.HasDamagedFiles = true;
            FilePages.Replace(path, Note, FlippedNote);
        }
    }

    /// <summary>
    /// Changes a value in a database that has a canary, so that only a comparison or a statement that uses it can notice.
    /// </summary>
    public Task ChangeAsync(SimulatedMachine machine, string database, string sql) =>
        DamageAsync(machine, $"changed value in {database}", () => Execute(machine.Folder.DatabasePath(database), sql));

    /// <summary>Whether a running node's file of a database has an unchanged canary.</summary>
    public bool IsSound(SimulatedMachine machine, string database)
    {
        if (machine.Node is null)
        {
            return false;
        }

        try
        {
            using var connection = PlainSqlite.Open(cluster.CopyDatabase(machine.Node!, database));
            return PlainSqlite.Texts(connection, Look) is [Note];
        }
        catch (Exception e) when (e is SqliteException or StorageFailedException or IOException)
        {
            // The file is damaged, or waits for a copy.
            return false;
        }
    }

    /// <summary>Does nothing if the file has no canary, because of a repair or a power failure.</summary>
    /// <param name="path">The file.</param>
    /// <param name="sql">The statement.</param>
    /// <param name="then">Runs when the file is closed, and contains its write-ahead log.</param>
    private static void Execute(string path, string sql, Action? then = null)
    {
        if (!File.Exists(path))
        {
            return;
        }

        using (var connection = PlainSqlite.Open(path))
        {
            if (PlainSqlite.Texts(connection, "SELECT name FROM sqlite_schema WHERE name = 'canary'").Count == 0)
            {
                return;
            }

            PlainSqlite.Run(connection, sql);
        }

        then?.Invoke();
    }

    private async Task DamageAsync(SimulatedMachine machine, string name, Action damage)
    {
        cluster.HasChangedFiles = true;
        cluster.Promises.Harmed.Add(machine.Id);
        machine.Kill();
        machine.Disk.Hangs = false;
        await machine.ChangeFilesAsync(() =>
        {
            nemesis.Report(name, machine);
            damage();
        });
    }
}
