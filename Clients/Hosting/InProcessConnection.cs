using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Hosting;

/// <summary>A pair of pipes that behaves like a TCP connection. This is Kestrel's end; see also <see cref="OpenClient"/>.</summary>
internal sealed class InProcessConnection : ConnectionContext, IDuplexPipe
{
    private static readonly PipeOptions _options = new(useSynchronizationContext: false);

    private readonly Pipe _requests = new(_options);
    private readonly Pipe _responses = new(_options);

    // Not disposed, because the client may close its end later. It has no timer.
    private readonly CancellationTokenSource _closed = new();

    public InProcessConnection() => (Transport, ConnectionClosed) = (this, _closed.Token);

    public override string ConnectionId { get; set; } = Guid.NewGuid().ToString("n");

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get; set; } = new Dictionary<object, object?>();

    public override IDuplexPipe Transport { get; set; }

    public PipeReader Input => _requests.Reader;

    public PipeWriter Output => _responses.Writer;

    /// <summary>Returns the client's end. Disposing it aborts the current request.</summary>
    public Stream OpenClient() => new ClientStream(this);

    /// <summary>Ends Kestrel's pending read and write. Thread safe.</summary>
    /// <param name="abortReason">Null if the client has disconnected (findings/kestrel-aborts-with-null-reason.sh).</param>
    public override void Abort(ConnectionAbortedException? abortReason)
    {
        _requests.Writer.Complete(new ConnectionResetException(abortReason?.Message ?? "The client has disconnected."));
        Output.CancelPendingFlush();
        _ = _closed.CancelAsync();
    }

    public override async ValueTask DisposeAsync()
    {
        await Input.CompleteAsync().ConfigureAwait(false);
        await Output.CompleteAsync().ConfigureAwait(false);
        await base.DisposeAsync().ConfigureAwait(false);
    }

    private sealed class ClientStream(InProcessConnection connection) : Stream
    {
        private readonly Stream _responses = connection._responses.Reader.AsStream();

        public override bool CanRead => true;

        public override bool CanWrite => true;

        public override bool CanSeek => false;

        public override long Length => throw new NotSupportedException();

        public override long Position
        {
            get => throw new NotSupportedException();
            set => throw new NotSupportedException();
        }

        public override int Read(byte[] buffer, int offset, int count) => _responses.Read(buffer, offset, count);

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            _responses.ReadAsync(buffer, cancellationToken);

        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            try
            {
                await connection._requests.Writer.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
            }
            catch (InvalidOperationException e)
            {
                throw new IOException("The connection was aborted.", e);
            }
        }

        public override void Flush() { }

        public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            // The HTTP client cancels a request this way, so a read may be pending.
            connection._responses.Reader.CancelPendingRead();
            connection.Abort();
            base.Dispose(disposing);
        }
    }
}
