using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// Manages the connections between this node and its peers. For each peer, there is one outgoing and one incoming connection, and a second
/// connection for large messages is opened when needed. They use the nodes' HTTP ports (see <see cref="SharedPort"/>), and messages are
/// delivered only from authenticated connections.
/// <para>Each incoming connection has a dedicated thread with blocking reads. A message then wakes only one thread, whereas an asynchronous
/// read would wake two.</para>
/// </summary>
/// <param name="options">The secret, limits and timeouts.</param>
internal sealed partial class PeerTransport(PeerTransportOptions options, ILogger<PeerTransport> logger) : BackgroundService, IPeerTransport
{
    // Far below the time after which the sender replaces a bulk connection, but not a packet for each one received.
    private const long PartReceiptIntervalMs = 100;

    private readonly PeerDirectory _directory = new(options, logger);
    private readonly HandshakeLimiter _handshakes = new(options.HandshakesMax);
    private readonly CancellationTokenSource _stopping = new();
    private Action<NodeId, PeerMessage>? _receive;

    public IReadOnlyCollection<NodeId> NonMembers => _directory.NonMembers;

    public bool HasMetCluster => _directory.HasMetCluster;

    public Action<string>? Expelled
    {
        get => _directory.Expelled;
        set => _directory.Expelled = value;
    }

    public Action<PeerIdentity>? Claimed { get; set; }

    public void Introduce(Func<PeerIdentity> self, Action<NodeId, PeerMessage> receive) => (_directory.Self, _receive) = (self, receive);

    public void SetPeers(IReadOnlyDictionary<NodeId, PeerRecord> peers, IReadOnlyDictionary<NodeId, ulong> removed) =>
        _directory.SetPeers(peers, removed);

    public void Send(NodeId peer, PeerMessage message) => _directory.LinkTo(peer)?.Send(message);

    public LinkState StateOf(NodeId peer)
    {
        var link = _directory.LinkTo(peer);
        var identity = link?.Identity;
        return new(identity is not null, link?.Problem, DateTimeOffset.UtcNow - _directory.ContactOf(peer).LastReceivedAt, identity)
        {
            IsOtherCluster = link?.IsOtherCluster == true,
        };
    }

    public PartCounts PartsOf(NodeId peer) => _directory.ContactOf(peer).Parts;

    public PeerIdentity? IdentityOf(NodeId peer) => _directory.ContactOf(peer).Identity;

    /// <summary>Serves a connection from another node on a new thread until it is closed.</summary>
    /// <param name="socket">The connection. It must not have been used asynchronously, because then reads would use the thread
    /// pool.</param>
    public void Accept(Socket socket) => _ = options.Runtime.StartThread("distdb peer", () => Serve(socket));

    /// <summary>
    /// Closes all incoming connections and accepts no more. The outgoing ones are closed when this service stops.
    /// </summary>
    public void EndIncomingLinks() => _stopping.Cancel();

    public override void Dispose()
    {
        _stopping.Dispose();
        base.Dispose();
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            var links = Parallel.ForEachAsync(
                _directory.Started.ReadAllAsync(stoppingToken),
                new ParallelOptions { MaxDegreeOfParallelism = int.MaxValue, CancellationToken = stoppingToken },
                async (link, cancellationToken) => await link.RunAsync(cancellationToken)
            );
            await foreach (var ended in Task.WhenEach(links, new PeerDiscovery(options, _directory, logger).RunAsync(stoppingToken)))
            {
                // A failure stops the node immediately. A normal stop waits until the links are closed.
                await (ended.IsCanceled ? links : ended);
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The node is stopping, or its start failed. In the second case, the host would report an exception here as a failure of this
            // service.
        }
    }

    private void Serve(Socket socket)
    {
        var remote = $"{(socket.RemoteEndPoint as IPEndPoint)?.Address}";
        try
        {
            // Disposing the socket ends a blocking call on it.
            using var lifetime = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
            using var closing = lifetime.Token.UnsafeRegister(s => ((Socket)s!).Dispose(), socket);
            TcpOptions.ConfigureLink(socket);
            using var plain = new NetworkStream(socket, ownsSocket: true);
            var tls = options.GetServerTlsOptions();
            if (!AgreeOnTls(plain, tls is not null))
            {
                return;
            }

            using Stream stream = tls is null ? plain : new SslStream(plain);
            if (Authenticate(stream, tls, remote, lifetime) is { } handshake)
            {
                Receive(stream, handshake, lifetime);
            }
        }
        catch (Exception e) when (e is PeerRefusedException or InvalidDataException)
        {
            // The connection is closed properly. From this, the dialer infers the reason (see PeerLink).
            _directory.ReportRefusal(remote, e.Message);
        }
        catch (Exception e) when (e is IOException or SocketException or AuthenticationException or ObjectDisposedException)
        {
            // The connection was closed; the other node will reconnect.
        }
        catch (Exception e)
        {
            LogFailure(e, remote);
        }
    }

    private static bool AgreeOnTls(NetworkStream stream, bool usesTls)
    {
        var own = usesTls ? PeerFrames.TlsGreeting : PeerFrames.PlainGreeting;
        var greeting = stream.ReadByte();
        stream.WriteByte(own);
        return greeting == own;
    }

    /// <summary>The acceptor's part of the handshake, up to the dialer's introduction; null if the dialer disconnected.</summary>
    private PeerHandshake? Authenticate(Stream stream, SslServerAuthenticationOptions? tls, string remote, CancellationTokenSource lifetime)
    {
        using var timeout = new CancellationTokenSource(options.ConnectTimeout);
        using var closing = timeout.Token.UnsafeRegister(l => ((CancellationTokenSource)l!).Cancel(), lifetime);
        if (_handshakes.Enter(timeout))
        {
            _directory.ReportRefusal(
                remote,
                $"more than {options.HandshakesMax} connections are waiting for their handshake, and this was the oldest"
            );
        }

        try
        {
            if (tls is not null)
            {
                ((SslStream)stream).AuthenticateAsServer(tls);
            }

            var handshake = new PeerHandshake(options.GetSecrets());
            using var buffer = new FrameBuffer();
            if (!PeerFrames.Receive(stream, buffer, PeerFrames.HandshakeBytesMax))
            {
                return null;
            }

            PeerFrames.Send(stream, handshake.CreateChallenge(buffer.Written));
            if (!PeerFrames.Receive(stream, buffer, PeerFrames.HandshakeBytesMax))
            {
                return null;
            }

            handshake.CheckResponse(buffer.Written);
            PeerFrames.Send(stream, handshake.Introduce(_directory.Self()));
            if (!PeerFrames.Receive(stream, buffer, PeerFrames.HandshakeBytesMax))
            {
                return null;
            }

            handshake.ReadIntroduction(buffer.Written);
            return handshake;
        }
        finally
        {
            _handshakes.Leave(timeout);
        }
    }

    /// <summary>Sends the decision to an authenticated node and, if it is accepted, receives its messages.</summary>
    private void Receive(Stream stream, PeerHandshake handshake, CancellationTokenSource lifetime)
    {
        using var link = new IncomingLink(handshake.Peer!, lifetime);
        try
        {
            if (link.Identity.ClaimsAcceptor)
            {
                Claimed?.Invoke(link.Identity);
            }

            var isBulk = link.Identity.IsBulk;
            var verdict = isBulk ? _directory.AdmitBulk(link) : _directory.Admit(handshake.Self!, link);
            PeerFrames.Send(stream, handshake.CreateVerdict(verdict));
            if (verdict.Kind != PeerVerdictKind.Welcome)
            {
                throw new PeerRefusedException(verdict.Reason);
            }

            using var authenticator = new FrameAuthenticator(handshake.DeriveSessionKey());
            var contact = _directory.ContactOf(link.Peer);
            using var buffer = new FrameBuffer();
            using var buffered = new BufferedStream(stream, PeerFrames.PartBytesMax);
            var receiptDueMs = 0L;
            void ReceivePart()
            {
                contact.ReceivePart(buffer.Written, isBulk);
                authenticator.Preview(buffer.Written);
                if (isBulk && Environment.TickCount64 >= receiptDueMs)
                {
                    receiptDueMs = Environment.TickCount64 + PartReceiptIntervalMs;
                    stream.WriteByte(PeerFrames.PartReceipt);
                }
            }

            while (PeerFrames.Receive(buffered, buffer, PeerFrames.FrameBytesMax, ReceivePart))
            {
                handshake.RequireSecretIn(options.GetSecrets());
                var payload = authenticator.Open(buffer.Written);
                if (isBulk)
                {
                    stream.WriteByte(PeerFrames.FrameReceipt);
                }
                else
                {
                    contact.Receive();
                }

                foreach (var message in PeerMessageCodec.ReadAll(payload, link.Peer, options.Self))
                {
                    _receive?.Invoke(link.Peer, message);
                }
            }
        }
        finally
        {
            _directory.Leave(link);
        }
    }

    [LoggerMessage(EventId = 304, Level = LogLevel.Error, Message = "A connection from the node at {Remote} failed because of a bug.")]
    private partial void LogFailure(Exception exception, string remote);
}
