using System.IO.Pipes;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Host;
using DistDb.Node.Storage;
using Microsoft.Extensions.Logging;

namespace DistDb.Hosting;

/// <summary>
/// The named pipe through which tools such as <c>dotnet ef</c> use an application's running node. Both ends accept only
/// the same user, who can access the node's files anyway.
/// </summary>
internal sealed class NodePipe(DistDbOptions options)
{
    private const PipeOptions Options = PipeOptions.Asynchronous | PipeOptions.CurrentUserOnly;

    /// <summary>On Unix, a pipe is a socket in the temporary directory. Its path may have only about 100 bytes.</summary>
    private readonly string _name =
        "distdb-"
        + Convert.ToHexStringLower(
            SHA256.HashData(Encoding.UTF8.GetBytes(NodeFolder.PathOf(options.DataFolder, new(options.NodeId)))).AsSpan(0, 10)
        );

    /// <summary>Returns a sender of requests if another process runs the node; otherwise null.</summary>
    public async Task<HttpMessageInvoker?> FindNodeAsync()
    {
        try
        {
            using var probe = await ConnectAsync(TimeSpan.Zero, CancellationToken.None).ConfigureAwait(false);
            return new(InProcessListener.CreateHandler(cancellation => ConnectAsync(TimeSpan.FromSeconds(3), cancellation)));
        }
        catch (Exception e) when (e is TimeoutException || IsFailure(e))
        {
            // If the node runs nevertheless, the start reports that its directory is in use.
            return null;
        }
    }

    /// <summary>Passes connections to the node until it stops. The caller must have locked its directory.</summary>
    public async Task ListenAsync(InProcessListener node, ILogger logger, CancellationToken stopping)
    {
        NamedPipeServerStream? next = null;
        try
        {
            next = CreateServer();
            while (true)
            {
                var isAccepted = await AcceptAsync(next, stopping).ConfigureAwait(false);

                // In this order, because the name disappears with its last server.
                (var client, next) = (next, CreateServer());
                _ = isAccepted ? ForwardAsync(client, node) : client.DisposeAsync().AsTask();
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The node is stopping.
        }
        catch (Exception e) when (IsFailure(e))
        {
            NodeProcess.LogNoPipe(logger, e.Message);
        }
        finally
        {
            next?.Dispose();
        }
    }

    /// <summary>An <see cref="ArgumentException"/> means that the path of the temporary directory is too long.</summary>
    private static bool IsFailure(Exception e) => e is IOException or SocketException or UnauthorizedAccessException or ArgumentException;

    private static async Task<bool> AcceptAsync(NamedPipeServerStream server, CancellationToken stopping)
    {
        try
        {
            await server.WaitForConnectionAsync(stopping).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is UnauthorizedAccessException or IOException)
        {
            // The client is another user's, or has already closed the connection.
            return false;
        }
    }

    /// <summary>Ends when either side closes the connection. The node does that when it stops.</summary>
    private static async Task ForwardAsync(Stream client, InProcessListener listener)
    {
        using var end = new CancellationTokenSource();
        try
        {
            using var node = listener.Connect();
            await Task.WhenAll(CopyAsync(client, node), CopyAsync(node, client)).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client reports the closed connection.
        }
        finally
        {
            await client.DisposeAsync().ConfigureAwait(false);
        }

        async Task CopyAsync(Stream from, Stream to)
        {
            try
            {
                await from.CopyToAsync(to, end.Token).ConfigureAwait(false);
            }
            finally
            {
                await end.CancelAsync().ConfigureAwait(false);
            }
        }
    }

    private NamedPipeServerStream CreateServer() =>
        new(_name, PipeDirection.InOut, NamedPipeServerStream.MaxAllowedServerInstances, PipeTransmissionMode.Byte, Options);

    private async ValueTask<Stream> ConnectAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        var pipe = new NamedPipeClientStream(".", _name, PipeDirection.InOut, Options);
        try
        {
            await pipe.ConnectAsync(timeout, cancellation).ConfigureAwait(false);
            return pipe;
        }
        catch
        {
            await pipe.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }
}
