using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Storage;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Simulator;

/// <summary>The machine of one node: its disk and clock, and the node's current process.</summary>
internal sealed class SimulatedMachine : IDisposable
{
    private readonly SimulatedCluster _cluster;
    private (int SyncCount, bool LosesPower, string FirstFile)? _doom;

    // Completes when the current process has opened its files, or has failed to.
    private Task _starting = Task.CompletedTask;

    public SimulatedMachine(SimulatedCluster cluster, int id, double clockRate)
    {
        (_cluster, Id) = (cluster, id);
        Folder = new(cluster.Folder, new(id));
        Clock = new(cluster.Loop, clockRate);
        Disk = new(cluster.Loop, Folder);
        Disk.Syncing += CountSync;
    }

    /// <summary>Raised when its process changes no more files: just before it is killed, or when it has stopped.</summary>
    public event Action? Ending;

    public int Id { get; }

    /// <summary>The loop in which it runs.</summary>
    public EventLoop Loop => _cluster.Loop;

    public NodeFolder Folder { get; }

    public SimulatedClock Clock { get; }

    public SimulatedDisk Disk { get; }

    /// <summary>The current process; null if there is none.</summary>
    public SimulatedProcess? Process { get; private set; }

    /// <summary>The node of the current process; null if there is none, or it is still starting.</summary>
    public ClusterNode? Node => Process?.Node;

    /// <summary>The node that is stopping in an orderly way, or null. It accepts no requests, but still stores log entries.</summary>
    public ClusterNode? StoppingNode { get; private set; }

    /// <summary>The log archive of the processes that start from now on; null for none.</summary>
    public LogArchiveOptions? Archive { get; set; }

    /// <summary>Completes when the last process has ended, and its files can be used.</summary>
    public Task Ended { get; private set; } = Task.CompletedTask;

    /// <summary>Starts a process with the existing files, unless there is one. For the errors, see <see cref="ClusterNode"/>.</summary>
    public async Task StartAsync(ClusterSettings cluster, ReplicationOptions options, DatabaseOptions databases)
    {
        await Ended;
        if (Process is not null)
        {
            return;
        }

        _cluster.Timeline.Add($"node {Id}", "starts");
        var runtime = new SimulatedRuntime(_cluster.Loop, Clock, Disk);
        var process = Process = new(this, runtime);
        var starting = runtime.NewCompletion();
        _starting = starting.Task;
        try
        {
            process.Start(new(_cluster.Folder, new(Id)), cluster, options, databases, _cluster.Network.Connect(Id, Clock));
            _cluster.Network.Reconnect();
        }
        catch
        {
            Process = null;
            _cluster.Network.Disconnect(Id);
            throw;
        }
        finally
        {
            starting.SetResult();
        }
    }

    /// <summary>Stops the process in an orderly way.</summary>
    /// <param name="drains">Whether it first transfers its leadership, as it does for a signal.</param>
    public Task StopAsync(bool drains)
    {
        if (Process is { } process)
        {
            _cluster.Timeline.Add($"node {Id}", "stops");
            (Process, _doom, Clock.IsFrozen) = (null, null, false);
            Ended = EndAsync(process);
        }

        return Ended;

        async Task EndAsync(SimulatedProcess process)
        {
            await _starting;
            StoppingNode = process.Node;
            await (drains ? process.Node!.DrainAsync() : Task.CompletedTask);
            await process.EndAsync();
            Ending?.Invoke();
            StoppingNode = null;
            _cluster.Network.Disconnect(Id);
        }
    }

    /// <summary>
    /// Kills the process at this moment. Threads cannot be killed, so its folder is copied now. The process then stops unseen, and the copy
    /// replaces the folder.
    /// </summary>
    /// <param name="losesPower">Whether the machine loses its power, and with it writes that were not synced.</param>
    public void Kill(bool losesPower = false)
    {
        if (Process is not { } process)
        {
            return;
        }

        _cluster.Timeline.Add($"node {Id}", losesPower ? "loses its power" : "is killed");
        Ending?.Invoke();
        (Process, process.IsKilled, _doom, Disk.Hangs, Clock.IsFrozen) = (null, true, null, false, false);
        _cluster.Network.Disconnect(Id, isSilent: losesPower);
        var copy = Folder.Path + ".killed";
        Ended = ReplaceAsync(Disk.CopyTo(copy, losesPower));

        async Task ReplaceAsync(Dictionary<string, byte[]> synced)
        {
            // The caller may be in the middle of the node's code.
            await Task.Yield();
            await _starting;
            await process.EndAsync();
            Disk.Synced?.Clear();

            // The node must not notice that its folder is a copy.
            Array.ForEach(Directory.GetFiles(copy, CopyMark.Pattern), File.Delete);
            Array.ForEach(Directory.GetFiles(Folder.Path, CopyMark.Pattern), f => File.Move(f, Path.Combine(copy, Path.GetFileName(f))));
            Directory.Delete(Folder.Path, recursive: true);
            Directory.Move(copy, Folder.Path);
            foreach (var (name, content) in synced)
            {
                Disk.Synced?.Add(Path.Combine(Folder.Path, name), content);
            }
        }
    }

    /// <summary>Kills this or the next process just before or after one of its next syncs.</summary>
    /// <param name="count">Counts the moments before and after each sync, from 1; null to cancel an earlier call.</param>
    /// <param name="losesPower">See <see cref="Kill"/>.</param>
    /// <param name="firstFile">The count begins at the first sync of a file whose name starts with this.</param>
    public void KillAtSync(int? count, bool losesPower = false, string firstFile = "") =>
        _doom = count is null ? null : (count.Value, losesPower, firstFile);

    /// <summary>Lets the files of a stopped node be changed, and takes the result as synced.</summary>
    public async Task ChangeFilesAsync(Action change)
    {
        await Ended;
        Disk.Synced?.Clear();
        change();
        Folder.Create();
        Disk.SyncAll();
    }

    /// <summary>Receives the log of the current process.</summary>
    public void Log(LogLevel level, EventId kind, string message, Exception? exception) =>
        _cluster.Log(Id, level, kind, message, exception);

    public void Dispose() => Disk.Dispose();

    private void CountSync(string path)
    {
        if (
            Process is null
            || _doom is not var (count, losesPower, firstFile)
            || !Path.GetFileName(path).StartsWith(firstFile, StringComparison.Ordinal)
        )
        {
            return;
        }

        _doom = (count - 1, losesPower, "");
        if (count == 1)
        {
            _cluster.Timeline.Add($"node {Id}", $"syncs {path}");
            Kill(losesPower);
        }
    }
}
