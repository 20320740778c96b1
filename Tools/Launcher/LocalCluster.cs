using System.ComponentModel;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using DistDb.Node.Api;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Tls;
using DistDb.Node.Storage;

namespace DistDb.Tools.Launcher;

/// <summary>One run of <c>distdb cluster</c>: starts the nodes, watches them or runs a command, and stops them.</summary>
internal sealed class LocalCluster(ClusterPlan plan, TextWriter output, TextWriter error)
{
    // The exit codes of a shell.
    private const int CommandNotExecutable = 126;
    private const int CommandNotFound = 127;
    private const int CommandInterrupted = 130;

    private const int LogLinesShown = 20;

    private static readonly TimeSpan _startTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _stopTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan _probeTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _probeInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Twice the interval at which nodes report their status to each other.</summary>
    private static readonly TimeSpan _reportDelay = TimeSpan.FromMilliseconds(500);

    private readonly List<LaunchedNode> _nodes = [];
    private Process? _command;

    /// <summary>Returns when all processes have exited.</summary>
    /// <param name="stop">Stops the command, and then the nodes.</param>
    /// <exception cref="ToolException">The cluster or the command did not start, or all nodes have exited.</exception>
    public async Task<int> RunAsync(CancellationToken stop)
    {
        RequireFreePorts();
        PrepareFolder();
        try
        {
            foreach (var id in plan.Ids)
            {
                stop.ThrowIfCancellationRequested();
                _nodes.Add(new(id, plan.CommandOf(id), plan.Folder.LogOf(id)));
            }

            await WaitUntilReadyAsync(stop);
            ClusterBanner.WriteNodes(output, plan, _nodes);
            if (plan.Command.Length > 0)
            {
                return await RunCommandAsync(stop);
            }

            ClusterBanner.WriteAdvice(output, plan, ShellSyntax.Current);
            await WatchAsync(stop);
            throw new ToolException("All nodes have exited.");
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            WriteIfOpen(output, $"{output.NewLine}Stopping ...");
        }
        finally
        {
            await StopAsync();
        }

        WriteIfOpen(output, $"All nodes have stopped. Their data is in {plan.Folder.Root}.");

        // A signal is the normal way to stop the cluster, but an interrupted command has failed.
        return plan.Command.Length > 0 ? CommandInterrupted : ExitCode.Success;
    }

    private static void WriteIfOpen(TextWriter writer, string line)
    {
        try
        {
            writer.WriteLine(line);
        }
        catch (IOException)
        {
            // The terminal was closed, so there is no place for a report. The nodes must still be stopped.
        }
    }

    private void RequireFreePorts()
    {
        foreach (var port in plan.Ids.Select(id => plan.BasePort + id))
        {
            try
            {
                using var listener = new TcpListener(IPAddress.Loopback, port);
                listener.Start();
            }
            catch (SocketException e)
            {
                throw new ToolException(
                    e.SocketErrorCode == SocketError.AddressAlreadyInUse
                        ? $"The port {port} is in use; stop the program that uses it, or use another --base-port."
                        : $"The port {port} cannot be used ({e.Message.TrimEnd('.')}); use another --base-port."
                );
            }
        }
    }

    private void PrepareFolder()
    {
        try
        {
            if (plan.IsFresh)
            {
                plan.Folder.Clear();
            }

            RequireFittingMembers();
            plan.Folder.CreateLogs(plan.Ids);
            if (plan.HasTls)
            {
                plan.Folder.Certificates.Ensure(DateTimeOffset.UtcNow);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ToolException(
                $"The directory {plan.Folder.Root} cannot be used ({e.Message.TrimEnd('.')}); use another --data directory."
            );
        }
    }

    /// <summary>A larger <c>n</c> grows the cluster. A smaller one would leave members down, and could cost the majority.</summary>
    private void RequireFittingMembers()
    {
        if (plan.Folder.ReadMembers() is not { } stored)
        {
            return;
        }

        var (root, ids) = (plan.Folder.Root, stored.Present.ToList());
        var cluster = $"The cluster in {root} has the members {string.Join(", ", ids)}";
        const string Fresh = "To delete its data and start a new cluster, add --fresh.";
        if (ids.FindAll(id => id > plan.NodeCount && NodeFolder.HasLog(root, new(id))) is [.., var last])
        {
            throw new ToolException(
                $"{cluster}, but <n> is {plan.NodeCount}. Nothing was started. To shrink the cluster, start it with <n> = {last}, and run "
                    + $"\"distdb members remove {last}\". {Fresh}"
            );
        }

        var removed = plan.Ids.Where(id => !ids.Contains(id) && stored.Removed.Contains(id) && NodeFolder.HasLog(root, new(id)));
        if (removed.Select(id => NodeFolder.PathOf(root, new(id))).FirstOrDefault() is { } old)
        {
            throw new ToolException(
                $"{cluster}, and {old} belongs to a node that was removed. Nothing was started. To add that node again, delete its "
                    + $"directory. {Fresh}"
            );
        }
    }

    private async Task WaitUntilReadyAsync(CancellationToken stop)
    {
        using var handler = new SocketsHttpHandler { UseProxy = false };
        if (plan.HasTls)
        {
            handler.SslOptions = CertificateTrust.Read(plan.Folder.Certificates.CaPath).CreateClientOptions();
        }

        using var http = new HttpClient(handler) { Timeout = _probeTimeout };
        var start = Stopwatch.GetTimestamp();
        var hasTokens = false;
        foreach (var node in _nodes)
        {
            await WaitAsync(node, FindWhyNotReadyAsync);
        }

        foreach (var node in _nodes)
        {
            await WaitAsync(node, FindOutdatedViewAsync);
        }

        // A cluster with tokens does not show its nodes here, so their reports can only be given time to arrive.
        await Task.Delay(hasTokens && _nodes.Count > 1 ? _reportDelay : TimeSpan.Zero, stop);

        async Task WaitAsync(LaunchedNode node, Func<LaunchedNode, Task<string?>> findProblem)
        {
            while (await ProbeAsync(findProblem(node)) is { } reason)
            {
                await Task.Delay(_probeInterval, stop);
                if (_nodes.Find(other => other.Exited.IsCompleted) is { } exited)
                {
                    throw ShowLog(exited, $"Node {exited.Id} did not start.");
                }

                if (Stopwatch.GetElapsedTime(start) >= _startTimeout)
                {
                    throw ShowLog(node, $"Node {node.Id} is not ready after {_startTimeout.TotalSeconds} s: {reason}");
                }
            }
        }

        async Task<string?> FindWhyNotReadyAsync(LaunchedNode node)
        {
            using var response = await http.GetAsync(new Uri($"{plan.UrlOf(node.Id)}/health/ready"), stop);
            return response.IsSuccessStatusCode ? null : await response.Content.ReadAsStringAsync(stop);
        }

        static async Task<string?> ProbeAsync(Task<string?> probe)
        {
            try
            {
                return await probe;
            }
            catch (Exception e)
                when (e is HttpRequestException or SocketException or TaskCanceledException { InnerException: TimeoutException })
            {
                return e.GetBaseException().Message;
            }
        }

        // Tools and clients learn the addresses and the state of all nodes from one of them, which gets reports from the others.
        async Task<string?> FindOutdatedViewAsync(LaunchedNode node)
        {
            using var response = await http.GetAsync(new Uri($"{plan.UrlOf(node.Id)}/cluster"), stop);
            if (!response.IsSuccessStatusCode)
            {
                hasTokens = true;
                return null;
            }

            var members = (await response.Content.ReadFromJsonAsync(ApiJsonContext.Default.ClusterStatus, stop))!.Nodes;
            return plan
                .Ids.Select(id =>
                    members.FirstOrDefault(member => member.Id == id) switch
                    {
                        { } moved when moved.Address != plan.UrlOf(id) => $"It still has the address {moved.Address} for node {id}.",
                        { Reachable: true, Status.Ready: true } => null,
                        _ => $"It does not see node {id} as ready; the log of that node is {plan.Folder.LogOf(id)}.",
                    }
                )
                .FirstOrDefault(reason => reason is not null);
        }
    }

    /// <summary>Prints the end of a node's log.</summary>
    /// <returns>The exception that reports the failure.</returns>
    private ToolException ShowLog(LaunchedNode node, string failure)
    {
        error.WriteLine($"Last lines of {node.Log}:");
        foreach (var line in node.ReadLastLines(LogLinesShown))
        {
            error.WriteLine($"  {line}");
        }

        return new(failure);
    }

    private async Task<int> RunCommandAsync(CancellationToken stop)
    {
        var name = plan.Command[0];
        var program = ChildProcesses.FindProgram(name, AppContext.BaseDirectory)
            ?? throw new ToolException($"The command {name} was not found, or is not executable.", CommandNotFound);
        var start = new ProcessStartInfo(program, plan.Command[1..]) { Environment = { ["DISTDB_URL"] = plan.UrlOf(0) } };
        if (plan.HasTls)
        {
            start.Environment["DISTDB_CA"] = plan.Folder.Certificates.CaPath;
        }

        try
        {
            _command = Process.Start(start)!;
        }
        catch (Win32Exception e)
        {
            throw new ToolException(e.Message, CommandNotExecutable);
        }

        await _command.WaitForExitAsync(stop);
        stop.ThrowIfCancellationRequested();
        foreach (var node in _nodes.Where(node => node.Process.HasExited))
        {
            error.WriteLine($"Node {node.Id} exited while the command was running. Its log is {node.Log}.");
        }

        return _command.ExitCode;
    }

    /// <summary>Reports each node that exits, and returns after the last one.</summary>
    private async Task WatchAsync(CancellationToken stop)
    {
        var byExit = _nodes.ToDictionary(node => node.Exited);
        await foreach (var exit in Task.WhenEach(byExit.Keys).WithCancellation(stop))
        {
            var node = byExit[exit];
            error.WriteLine(
                $"Node {node.Id} exited unexpectedly (exit code {node.Process.ExitCode}). Its log is {node.Log}. To start it again:"
            );
            error.WriteLine($"  {ShellSyntax.Current.Run(node.Command)}");
        }
    }

    /// <summary>Stops the command first, because it may still need the cluster, and then all nodes at the same time.</summary>
    private async Task StopAsync()
    {
        if (_command is not null)
        {
            ChildProcesses.RequestStop(_command);
            await WaitOrKillAsync(_command, "The command");
            _command.Dispose();
        }

        _nodes.ForEach(node => node.RequestStop());
        await Task.WhenAll(_nodes.Select(node => WaitOrKillAsync(node.Process, $"Node {node.Id}")));
        await Task.WhenAll(_nodes.Select(node => node.Exited));
        _nodes.ForEach(node => node.Dispose());
    }

    private async Task WaitOrKillAsync(Process process, string name)
    {
        try
        {
            await process.WaitForExitAsync().WaitAsync(_stopTimeout);
        }
        catch (TimeoutException)
        {
            WriteIfOpen(error, $"{name} did not stop within {_stopTimeout.TotalSeconds} s; killing it.");
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync();
        }
    }
}
