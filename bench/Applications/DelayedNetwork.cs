using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using DistDb.Tools;

namespace DistDb.Bench.Applications;

/// <summary>
/// Proxies on loopback that delay all data by half a round trip. They run in the program <c>delay.c</c>, which <c>compare.sh</c> compiles.
/// Disposing closes them and their connections.
/// </summary>
internal sealed class DelayedNetwork : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<int, int> _proxies = [];
    private readonly Process _process;

    /// <param name="roundTrip">The time that each proxy adds to a request and its response.</param>
    /// <exception cref="ToolException">The program is missing.</exception>
    public DelayedNetwork(TimeSpan roundTrip)
    {
        var program = Environment.GetEnvironmentVariable("DELAY_PROXY")
            ?? throw new ToolException("The application workloads need a proxy; run them with bench/compare.sh.", ExitCode.Failure);
        var delay = FormattableString.Invariant($"{(long)(roundTrip / 2).TotalMicroseconds}");
        _process = Process.Start(new ProcessStartInfo(program, [delay]) { RedirectStandardInput = true, RedirectStandardOutput = true })!;
    }

    /// <summary>Returns the port of the proxy for a server's port.</summary>
    public int Route(int port) => _proxies.GetOrAdd(port, target => Listen(new(IPAddress.Loopback, FreePorts.Find(1)), target).Port);

    /// <summary>Starts a proxy with the server's port on another loopback address. An embedded node must advertise its own port.</summary>
    public IPEndPoint RouteWithSamePort(int port) => Listen(new(IPAddress.Parse("127.0.0.2"), port), port);

    public async ValueTask DisposeAsync()
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private IPEndPoint Listen(IPEndPoint own, int target)
    {
        lock (_lock)
        {
            _process.StandardInput.WriteLine(FormattableString.Invariant($"{own.Address} {own.Port} {target}"));
            return _process.StandardOutput.ReadLine() is null ? throw new ToolException("The proxy has ended.", ExitCode.Failure) : own;
        }
    }
}
