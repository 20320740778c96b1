namespace DistDb.Tests.Support;

/// <summary>dnsmasq on a free loopback port. It knows only names in <c>.test</c>, and asks no other server.</summary>
internal sealed class DnsServer : IDisposable
{
    private readonly string _program = Prerequisites.Program("dnsmasq");
    private readonly int _port = FreePorts.Find(1);
    private DistDbProcess? _process;

    /// <summary>The value for <c>--dns-server</c>.</summary>
    public string Address => $"127.0.0.1:{_port}";

    /// <summary>Starts the server, or restarts it with other records.</summary>
    /// <param name="records">Options of dnsmasq, such as <c>--host-record=db.test,127.0.0.2</c>.</param>
    public void Serve(params IEnumerable<string> records)
    {
        _process?.Dispose();
        _process = DistDbProcess.StartProgram(
            Path.GetTempPath(),
            new Dictionary<string, string>(),
            _program,
            [
                .. "--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/test/ --bind-interfaces".Split(' '),
                "--listen-address=127.0.0.1",
                $"--port={_port}",
                .. records,
            ]
        );
    }

    public void Dispose() => _process?.Dispose();
}
