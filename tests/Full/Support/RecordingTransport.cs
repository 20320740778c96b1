using System.Collections.Concurrent;
using DistDb.Data;
using DistDb.Data.Calls;

namespace DistDb.Tests.Support;

/// <summary>Records the calls of a data source, and can delay, redirect or replace them.</summary>
internal sealed class RecordingTransport : ICallTransport
{
    private readonly ConcurrentQueue<(Uri Server, Call Call)> _calls = [];
    private NetworkTransport _network = null!;

    /// <summary>Receives each call, and a function that sends it to its server or another one. Null to send calls as they are.</summary>
    public Func<Call, Func<Uri?, Task<Data.Calls.Answer>>, Task<Data.Calls.Answer>>? OnCall { get; set; }

    /// <summary>The failure of a call whose connection is lost before the answer.</summary>
    public static NodeFailure Lost => NodeFailure.Unreachable(new("http://localhost"), "the test has lost the answer", mayBeDone: true);

    /// <summary>Creates the data source whose calls pass here.</summary>
    public DistDbDataSource CreateSource(string connectionString)
    {
        var servers = ParsedConnectionString.Of(connectionString).Servers;
        var cluster = new Cluster(servers, new(HttpClients.Of(ca: null), token: null, servers)) { Transport = this };
        _network = cluster.Network;
        return new(connectionString, cluster);
    }

    /// <summary>Executes the next call, and then loses its answer.</summary>
    /// <param name="then">Runs before the client learns of the loss.</param>
    public void LoseNextAnswer(Action? then = null) =>
        OnCall = async (_, send) =>
        {
            OnCall = null;
            await send(null);
            then?.Invoke();
            throw Lost;
        };

    /// <summary>Returns the calls since the last time, without the signs of life of transactions.</summary>
    public List<(Uri Server, Call Call)> Take()
    {
        List<(Uri, Call)> taken = [];
        while (_calls.TryDequeue(out var call))
        {
            taken.Add(call);
        }

        return taken;
    }

    public Task<Data.Calls.Answer> CallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        if (call is { Kind: CallKind.Continue, Statements: [] })
        {
            return Send(null);
        }

        _calls.Enqueue((server, call));
        return OnCall?.Invoke(call, Send) ?? Send(null);

        Task<Data.Calls.Answer> Send(Uri? other) => _network.CallAsync(other ?? server, call, cancellation);
    }
}
