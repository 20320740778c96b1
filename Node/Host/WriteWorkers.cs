using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Storage;

namespace DistDb.Node.Host;

/// <summary>
/// The only threads that write to the databases. Each worker repeatedly asks the <see cref="WriteScheduler"/> for the next step, and
/// performs it.
/// </summary>
/// <param name="stopped">Cancelled by <see cref="Stop"/>, so that steps stop waiting for the Raft loop. This class disposes it.</param>
internal sealed class WriteWorkers(
    WriteScheduler scheduler,
    WriteSteps steps,
    RaftLoop raft,
    DiskAccount disk,
    NodeRuntime runtime,
    CancellationTokenSource stopped
) : IDisposable
{
    private readonly TaskCompletionSource _ended = runtime.NewCompletion();
    private readonly TaskCompletionSource _failed = runtime.NewCompletion();
    private int _workerCount;

    /// <summary>Fails with the first error of a worker, even while stuck workers keep <see cref="RunAsync"/> from ending.</summary>
    public Task Failed => _failed.Task;

    /// <summary>Ends <see cref="RunAsync"/> as soon as the files contain all writes that this node has acknowledged. Thread safe.</summary>
    public void Stop()
    {
        scheduler.Stop();
        stopped.Cancel();
    }

    public void Dispose() => stopped.Dispose();

    /// <summary>Runs until <see cref="Stop"/>, or until a worker fails. Closing the files afterwards rolls back the open entries.</summary>
    /// <exception cref="DatabaseTamperedException">This replica does not see what the leader saw, and there is no node to repair it
    /// from.</exception>
    /// <exception cref="StorageFailedException">The database cannot be written.</exception>
    /// <exception cref="RaftStorageException">The log cannot be read.</exception>
    public Task RunAsync()
    {
        StartWorker();
        return _ended.Task;
    }

    /// <summary>Starts another thread. Thread safe.</summary>
    public void StartWorker()
    {
        Interlocked.Increment(ref _workerCount);
        _ = runtime.StartThread("distdb writes", Work, StatementLimits.WriterStackBytes);
    }

    private void Work()
    {
        try
        {
            var signal = runtime.CreateSignal();
            var worker = new Worker(signal.Set);

            // Steps that can be refused or repeated open their own disk scopes. Other steps, such as a commit, must wait for space.
            using var scope = new DiskScope(DiskUse.Essential) { Waits = true };

            // This happens inside the try block, so that an error while reading the log stops the node like any other error.
            scheduler.Committed(raft.CommitIndex);
            while (scheduler.Next(worker) is var step and not WriteStep.Stop)
            {
                if (step is WriteStep.Sleep(var duration))
                {
                    signal.Wait(duration);
                }
                else
                {
                    runtime.AllowPreemption();
                    steps.PerformOrRepair(worker, step);
                }
            }
        }
        catch (Exception e)
        {
            // The failed worker keeps its lanes, so that no other worker uses their files. If stopping the node interrupted a wait for disk
            // space, that is not a failure, because the entries are in the log. Any other refusal is a failure, or the node would exit
            // without reporting why.
            var wasWaiting = !disk.AllowsWaits && DiskFullException.Find(e) is not null;
            if (!wasWaiting)
            {
                _failed.TrySetException(e);
            }

            Stop();
        }
        finally
        {
            if (Interlocked.Decrement(ref _workerCount) == 0)
            {
                _ = Failed.Exception?.InnerException is { } failure ? _ended.TrySetException(failure) : _ended.TrySetResult();
            }
        }
    }
}
