using System.Collections.Concurrent;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace DistDb.Tests.Integration.Transport;

/// <summary>A <see cref="PeerTransport"/> with a real web server on a free loopback port. Records received messages and events.</summary>
internal sealed class TransportNode : IAsyncDisposable, ILogger<PeerTransport>
{
    private static readonly byte[] _secret = Encoding.ASCII.GetBytes("a secret of the cluster");

    private readonly WebApplication _web;
    private readonly CancellationTokenSource _talk = new();
    private int _knocks;
    private Task _talking = Task.CompletedTask;

    private TransportNode(int id, ulong logId, PeerTransportOptions options, int port, X509Certificate2? certificate)
    {
        Id = new(id);
        LogId = logId;
        var tls = certificate is null ? null : new SslServerAuthenticationOptions { ServerCertificate = certificate };
        Transport = new(options with { Self = Id, GetServerTlsOptions = () => tls }, this);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls($"http://127.0.0.1:{port}");
        builder.Services.AddSingleton<IConnectionListenerFactory>(provider => new SharedPort(
            socket =>
            {
                Interlocked.Increment(ref _knocks);
                Transport.Accept(socket);
            },
            provider.GetRequiredService<IMemoryPoolFactory<byte>>(),
            NullLogger<SharedPort>.Instance
        ));
        _web = builder.Build();
    }

    public NodeId Id { get; }

    public ulong LogId { get; }

    public bool IsJoining { get; set; }

    public bool IsAdvertised { get; set; }

    public Guid ClusterId { get; set; }

    public PeerTransport Transport { get; }

    public Uri Address { get; private set; } = null!;

    /// <summary>The texts of received reports, with their senders.</summary>
    public ConcurrentQueue<(NodeId From, string Text)> Heard { get; } = new();

    /// <summary>The received messages that are not reports.</summary>
    public ConcurrentQueue<PeerMessage> Others { get; } = new();

    public ConcurrentQueue<string> Expulsions { get; } = new();

    public ConcurrentQueue<string> Log { get; } = new();

    /// <summary>Number of incoming connection attempts.</summary>
    public int Knocks => Volatile.Read(ref _knocks);

    /// <summary>Short delays for fast tests, but a long handshake timeout for busy machines.</summary>
    public static PeerTransportOptions Options { get; } =
        new()
        {
            Self = new(0),
            GetSecrets = () => [_secret],
            ReconnectDelayMin = TimeSpan.FromMilliseconds(10),
            ReconnectDelayMax = TimeSpan.FromMilliseconds(50),
            ConnectTimeout = TimeSpan.FromSeconds(20),
            SilenceMax = TimeSpan.FromMinutes(1),
        };

    /// <summary>Starts the server without connecting to any peer.</summary>
    public static async Task<TransportNode> CreateAsync(
        int id,
        bool isJoining = false,
        ulong? logId = null,
        PeerTransportOptions? options = null,
        int port = 0,
        X509Certificate2? certificate = null
    )
    {
        var node = new TransportNode(id, logId ?? (ulong)id + 100, options ?? Options, port, certificate) { IsJoining = isJoining };
        await node._web.StartAsync();
        node.Address = new UriBuilder(node._web.Urls.Single()) { Scheme = certificate is null ? "http" : "https" }.Uri;
        node.Transport.Introduce(node.Introduce, node.Receive);
        node.Transport.Expelled = node.Expulsions.Enqueue;
        return node;
    }

    /// <summary>Starts the server and connects to the given peers.</summary>
    public static async Task<TransportNode> RunAsync(
        int id,
        IEnumerable<TransportNode> peers,
        bool isJoining = false,
        ulong? logId = null,
        PeerTransportOptions? options = null
    )
    {
        var node = await CreateAsync(id, isJoining, logId, options);
        node.SetPeers(peers);
        await node.RunAsync();
        return node;
    }

    public Task RunAsync() => Transport.StartAsync(CancellationToken.None);

    public void SetPeers(IEnumerable<TransportNode> peers, params IEnumerable<TransportNode> removed) =>
        Transport.SetPeers(
            peers.ToDictionary(p => p.Id, p => new PeerRecord(p.Address, p.LogId)),
            removed.ToDictionary(p => p.Id, p => p.LogId)
        );

    public bool IsLinkedTo(TransportNode other) => Transport.StateOf(other.Id).IsConnected;

    public string? ProblemWith(TransportNode other) => Transport.StateOf(other.Id).Problem;

    public bool HasGuest(TransportNode other) => Transport.NonMembers.Contains(other.Id);

    public void Send(TransportNode to, string text) => Transport.Send(to.Id, new NodeReport(0, 0, Encoding.UTF8.GetBytes(text), default));

    public bool HasHeard(TransportNode from, string text) => Heard.Contains((from.Id, text));

    /// <summary>Waits until both nodes have exchanged messages.</summary>
    public async Task TalkWithAsync(TransportNode other)
    {
        await Wait.UntilAsync($"{Id} and {other.Id} are linked", () => IsLinkedTo(other) && other.IsLinkedTo(this));
        var text = Guid.NewGuid().ToString();
        await Wait.UntilAsync($"{Id} and {other.Id} hear each other", () =>
        {
            Send(other, text);
            other.Send(this, text);
            return HasHeard(other, text) && other.HasHeard(this, text);
        });
    }

    /// <summary>Sends a message every few milliseconds in the background.</summary>
    public void KeepTalkingTo(TransportNode other) =>
        _talking = Task.Run(async () =>
        {
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
            while (!_talk.IsCancellationRequested && await timer.WaitForNextTickAsync())
            {
                Send(other, "still here");
            }
        });

    public Task FallSilentAsync()
    {
        _talk.Cancel();
        return _talking;
    }

    /// <summary>Ends the node and releases its port.</summary>
    public async ValueTask DisposeAsync()
    {
        await FallSilentAsync();
        await Transport.StopAsync(CancellationToken.None);
        Transport.EndIncomingLinks();
        await _web.StopAsync();
        await _web.DisposeAsync();
        Transport.Dispose();
        _talk.Dispose();
    }

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => Log.Enqueue(formatter(state, exception));

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    /// <summary>The identity of this node.</summary>
    public PeerIdentity Introduce() =>
        new()
        {
            Node = Id.Value,
            LogId = LogId,
            HasHistory = !IsJoining,
            Address = Address.GetLeftPart(UriPartial.Authority),
            IsJoining = IsJoining,
            IsAdvertised = IsAdvertised,
            ClusterSize = 3,
            ClusterId = ClusterId,
            Sqlite = "3.53.4",
            SqliteLibraries = ["3.53.4"],
            Version = "1",
        };

    private void Receive(NodeId from, PeerMessage message)
    {
        if (message is NodeReport report)
        {
            Heard.Enqueue((from, Encoding.UTF8.GetString(report.Status.Span)));
        }
        else
        {
            Others.Enqueue(message);
        }
    }
}
