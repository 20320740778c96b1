using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Threading.Channels;
using DistDb.Data.Core;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// An outgoing connection to one address. Connects, authenticates, sends the queued messages, and reconnects after a failure. The other
/// node responds over its own connection. Without a connection, queued messages are dropped, because they would be outdated later.
/// Bulky messages use a second connection (<see cref="BulkLink"/>).
/// </summary>
/// <param name="peer">The expected node; null for a host, where any member may run.</param>
/// <param name="directory">Checks the identity of the other node, and receives the events of this connection.</param>
internal sealed partial class PeerLink(
    NodeId? peer,
    HostAddress address,
    PeerTransportOptions options,
    PeerDirectory directory,
    ILogger logger
)
{
    // Silence is measured in ticks of this process. If this process itself was paused, it first receives the messages that arrived in the
    // meantime.
    private const int SilenceTicks = 6;

    private const string ClosedInHandshake = "the peer closed the link during the handshake";

    private readonly PeerTransportOptions _options = options;
    private readonly TaskCompletionSource _ending = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Channel<bool> _knocks = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite }
    );
    private volatile OutgoingConnection? _connection;
    private volatile BulkLink? _bulk;
    private volatile string? _problem;
    private volatile bool _isOtherCluster;
    private string? _loggedProblem;

    // The address has the scheme http, but the node there uses TLS now. The opposite is never accepted: https always requires TLS.
    private bool _hasTlsAfterAll;

    /// <summary>The expected node; null for a host.</summary>
    public NodeId? Peer { get; } = peer;

    /// <summary>Where to connect.</summary>
    public HostAddress Address { get; } = address;

    /// <summary>Whether any node may run at the address.</summary>
    public bool IsToHost => Peer is null;

    /// <summary>The identity that the other node reported in the handshake; null if not connected.</summary>
    public PeerIdentity? Identity => _connection?.Peer;

    public bool IsConnected => _connection is not null;

    public string? Problem => _problem;

    /// <inheritdoc cref="LinkState.IsOtherCluster"/>
    public bool IsOtherCluster => _isOtherCluster;

    public bool IsEnded => _ending.Task.IsCompleted;

    /// <summary>Sends a message without waiting. Drops it if there is no connection or too many messages are waiting.</summary>
    public void Send(PeerMessage message)
    {
        if (IsEnded || _connection is not { } connection)
        {
            return;
        }

        if (message.IsBulky)
        {
            _bulk?.Send(message);
        }
        else
        {
            connection.Send(message);
        }
    }

    /// <summary>
    /// Reconnects immediately, if not connected. Called when the peer has connected to this node, which shows that it is up.
    /// </summary>
    public void ReconnectNow()
    {
        if (!IsConnected)
        {
            _knocks.Writer.TryWrite(true);
        }
    }

    /// <summary>Closes the connection permanently. Queued messages that are not bulky are still sent if that is quick.</summary>
    public void End() => _ending.TrySetResult();

    /// <summary>Keeps the connection established until it is ended or cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var dialling = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var ended = CancelAtEndAsync(dialling);
        var delay = _options.ReconnectDelayMin;
        while (!dialling.IsCancellationRequested && !IsEnded)
        {
            try
            {
                if (await ConnectAsync(Meet, dialling.Token) is { } opened)
                {
                    using var connection = new OutgoingConnection(opened, _options);
                    delay = _options.ReconnectDelayMin;
                    if (await ServeAsync(connection, cancellationToken) is not { } problem)
                    {
                        // Nothing has failed, so connect again immediately.
                        continue;
                    }

                    ReportProblem(problem);
                }
                else
                {
                    delay = _options.ReconnectDelayMax;
                }
            }
            catch (OperationCanceledException) when (!dialling.IsCancellationRequested)
            {
                ReportProblem("no response in time");
            }
            catch (OperationCanceledException)
            {
                // The connection was ended, or the node is stopping.
            }
            catch (PeerRefusedException e)
            {
                ReportProblem(e.Message, e.IsOtherCluster);
            }
            catch (Exception e)
                when (e is IOException or SocketException or AuthenticationException or InvalidDataException or ObjectDisposedException)
            {
                _hasTlsAfterAll = false;
                ReportProblem(TlsFailure.Describe(e) ?? (e.GetBaseException() as SocketException)?.Message ?? e.Message);
            }
            finally
            {
                _connection = null;
                _bulk = null;
                if (IsToHost)
                {
                    directory.Lose(this);
                }
            }

            // Add up to 50% random delay, so that nodes that lost each other at the same time do not keep reconnecting at the same time.
            var pause = delay * (1 + (Random.Shared.NextDouble() / 2));
            delay = TimeSpan.FromTicks(Math.Min(delay.Ticks * 2, _options.ReconnectDelayMax.Ticks));
            if (await ConnectsWithinAsync(pause, dialling.Token))
            {
                // The peer may connect to other nodes before it accepts connections itself.
                delay = _options.ReconnectDelayMin;
            }
        }

        await dialling.CancelAsync();
        await ended;
    }

    /// <summary>
    /// Waits for the delay, or until the peer connects to this node. True if it has connected, now or during the last attempt.
    /// </summary>
    private async Task<bool> ConnectsWithinAsync(TimeSpan pause, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(pause);
        try
        {
            return await _knocks.Reader.ReadAsync(limit.Token);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private async Task CancelAtEndAsync(CancellationTokenSource dialling)
    {
        await _ending.Task.WaitAsync(dialling.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await dialling.CancelAsync();
    }

    /// <summary>Checks the other node's identity. Returns this node's; null if the connection is not needed.</summary>
    private PeerIdentity? Meet(PeerIdentity peer)
    {
        var self = directory.Self();
        return directory.Meet(self, this, peer) ? self : null;
    }

    /// <summary>Opens a bulk connection to the process that the first connection has reached.</summary>
    private async Task<PeerConnection> ConnectBulkAsync(PeerIdentity reached, CancellationToken cancellationToken) =>
        await ConnectAsync(peer => peer.IsSameProcess(reached) ? directory.Self() with { IsBulk = true } : null, cancellationToken)
        ?? throw new PeerRefusedException("another process responded");

    /// <summary>Connects to the other node and authenticates; null if the connection is not needed.</summary>
    /// <param name="meet">Receives the other node's identity, and returns the one to send; null if the connection is not needed.</param>
    private async Task<PeerConnection?> ConnectAsync(Func<PeerIdentity, PeerIdentity?> meet, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(_options.ConnectTimeout);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        Stream? stream = null;
        PeerConnection? connection = null;
        try
        {
            TcpOptions.ConfigureLink(socket);
            await socket.ConnectAsync(Address.Ip?.ToString() ?? Address.Url.IdnHost, Address.Url.Port, timeout.Token);
            stream = await OpenStreamAsync(socket, timeout.Token);
            if (await AuthenticateAsync(stream, meet, timeout.Token) is { } handshake)
            {
                connection = new(socket, stream, handshake);
            }

            return connection;
        }
        finally
        {
            if (connection is null)
            {
                stream?.Dispose();
                socket.Dispose();
            }
        }
    }

    /// <summary>Agrees with the other node whether to use TLS, and begins it.</summary>
    private async Task<Stream> OpenStreamAsync(Socket socket, CancellationToken cancellationToken)
    {
        var usesTls = _hasTlsAfterAll || Address.Url.Scheme == Uri.UriSchemeHttps;
        var plain = new NetworkStream(socket, ownsSocket: true);
        var mode = new byte[] { usesTls ? PeerFrames.TlsGreeting : PeerFrames.PlainGreeting };
        await plain.WriteAsync(mode, cancellationToken);
        if (await plain.ReadAsync(mode, cancellationToken) == 0)
        {
            throw new PeerRefusedException(ClosedInHandshake);
        }

        if (mode[0] == PeerFrames.TlsGreeting && !usesTls)
        {
            _hasTlsAfterAll = true;
            throw new PeerRefusedException("it now uses TLS");
        }

        if (mode[0] is not (PeerFrames.PlainGreeting or PeerFrames.TlsGreeting))
        {
            throw new PeerRefusedException(PeerHandshake.NoNode);
        }

        if (!usesTls)
        {
            return plain;
        }

        if (mode[0] == PeerFrames.PlainGreeting)
        {
            throw new AuthenticationException("The node does not use TLS.");
        }

        var tls = new SslStream(plain);
        var options = _options.CreateTlsOptions();
        options.TargetHost = Address.Url.IdnHost;
        await tls.AuthenticateAsClientAsync(options, cancellationToken);
        return tls;
    }

    /// <summary>The dialer's part of the handshake; null if the connection is not needed.</summary>
    private async Task<PeerHandshake?> AuthenticateAsync(
        Stream stream,
        Func<PeerIdentity, PeerIdentity?> meet,
        CancellationToken cancellationToken
    )
    {
        var handshake = new PeerHandshake(_options.GetSecrets());
        using var buffer = new FrameBuffer();
        const string OtherVersion = "the peer rejects this node's protocol version; run the same version on all nodes";
        await ExchangeAsync(handshake.CreateHello(), OtherVersion);
        await ExchangeAsync(handshake.CreateResponse(buffer.Written), PeerHandshake.OtherSecret);
        var reached = handshake.ReadIntroduction(buffer.Written);
        if (directory.FindClaim(this, reached) is { } claim)
        {
            // This node refuses it next. But it may not know that it has split the cluster, and has no address of this node.
            await PeerFrames.SendAsync(stream, handshake.Introduce(claim), cancellationToken);
        }

        if (meet(reached) is not { } self)
        {
            return null;
        }

        await ExchangeAsync(handshake.Introduce(self), ClosedInHandshake);
        var verdict = handshake.ReadVerdict(buffer.Written);
        if (verdict.Kind == PeerVerdictKind.Removed)
        {
            directory.Expel(verdict.Reason);
        }

        return verdict.Kind == PeerVerdictKind.Welcome ? handshake : throw new PeerRefusedException(verdict.Reason);

        // An acceptor gives no reasons to a node that is not authenticated yet, but closes the connection.
        async Task ExchangeAsync(byte[] message, string reasonToClose)
        {
            await PeerFrames.SendAsync(stream, message, cancellationToken);
            if (!await PeerFrames.ReceiveAsync(stream, buffer, cancellationToken))
            {
                throw new PeerRefusedException(reasonToClose);
            }
        }
    }

    /// <summary>
    /// Sends messages until the connection fails or is ended. Returns the reason for the failure; null if this node's secret has changed.
    /// </summary>
    private async Task<string?> ServeAsync(OutgoingConnection connection, CancellationToken cancellationToken)
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var peer = new NodeId(connection.Peer.Node);
        (_problem, _isOtherCluster) = (null, false);
        _loggedProblem = null;
        var bulk = new BulkLink(_options, token => ConnectBulkAsync(connection.Peer, token), problem => LogBulkProblem(peer, problem));
        _bulk = bulk;
        _connection = connection;

        // Discard a reconnect request from before this connection. It must not shorten the delay after the next failure.
        _ = _knocks.Reader.TryRead(out _);
        directory.Reached(this);
        LogConnected(peer, Address);
        var closed = connection.WaitForCloseAsync(over.Token);
        var silent = WaitForSilenceAsync(directory.ContactOf(peer), over.Token);
        var outdated = WaitForOtherSecretAsync(connection.Secret, over.Token);
        var sendingBulk = bulk.RunAsync(over.Token);
        try
        {
            await Task.WhenAny(closed, silent, outdated, sendingBulk, _ending.Task);
            if (IsEnded || (outdated.IsCompleted && await outdated))
            {
                _connection = null;
                over.CancelAfter(_options.FarewellTimeout);
                await connection.FinishAsync(over.Token);
                await closed;
            }
        }
        finally
        {
            await over.CancelAsync();
            await Task.WhenAll(closed, silent, outdated, sendingBulk);
        }

        return await outdated ? null
            : await silent ? "the peer stopped responding"
            : "the peer closed the link";
    }

    /// <summary>Waits until this node proves another secret, and returns true; false if cancelled.</summary>
    private async Task<bool> WaitForOtherSecretAsync(byte[] secret, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(_options.ReconnectDelayMax);
        try
        {
            while (secret.AsSpan().SequenceEqual(_options.GetSecrets()[0]))
            {
                await timer.WaitForNextTickAsync(cancellationToken);
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        return true;
    }

    /// <summary>
    /// Waits until the peer has stopped sending, and returns true; false if cancelled. If a cable is cut or a machine loses power, TCP does
    /// not report an error for a long time: sent data is lost, while a new connection may work. A peer that has never sent anything is
    /// ignored, because the problem may be its own connection to this node.
    /// </summary>
    private async Task<bool> WaitForSilenceAsync(PeerContact contact, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(_options.SilenceMax / SilenceTicks);
        var (heard, hasSpoken, silentTicks) = (contact.SignCount, false, 0);
        try
        {
            while (silentTicks < SilenceTicks)
            {
                await timer.WaitForNextTickAsync(cancellationToken);
                var now = contact.SignCount;
                hasSpoken |= now != heard;
                silentTicks = now != heard || !hasSpoken ? 0 : silentTicks + 1;
                heard = now;
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        return true;
    }

    /// <summary>Logs a problem once, not at every attempt.</summary>
    private void ReportProblem(string problem, bool isOtherCluster = false)
    {
        (_problem, _isOtherCluster) = (problem, isOtherCluster);
        if (_loggedProblem != problem && !IsEnded)
        {
            _loggedProblem = problem;
            LogProblem(Peer is { } peer ? $"node {peer}" : "a node", Address, problem.TrimEnd('.'));
        }
    }

    [LoggerMessage(EventId = 301, Level = LogLevel.Information, Message = "Connected to node {Peer} at {Address}.")]
    private partial void LogConnected(NodeId peer, HostAddress address);

    [LoggerMessage(EventId = 302, Level = LogLevel.Warning, Message = "Cannot connect to {Peer} at {Address}: {Problem}. Retrying.")]
    private partial void LogProblem(string peer, HostAddress address, string problem);

    [LoggerMessage(EventId = 307, Level = LogLevel.Warning, Message = "Cannot send large messages to node {Peer}: {Problem}. Retrying.")]
    private partial void LogBulkProblem(NodeId peer, string problem);
}
