using System.IO.Pipelines;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Ends a request with its token, whatever its endpoint does (docs/design/security.md). It cancels
/// <see cref="HttpContext.RequestAborted"/>, so all waiting ends, and it stands between the endpoint and the response, so nothing is sent
/// that was read after the token's end. The client gets 401, or a broken connection if the response has begun.
/// </summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage(
    "Design",
    "CA1001",
    Justification = "The source has no timer, and a sweep may use it late."
)]
internal sealed class RequestWatch(HttpContext context, Caller caller, Authority authority)
    : PipeWriter,
        IHttpResponseBodyFeature,
        IRequestWatch,
        Authority.IWatched
{
    private static readonly object _released = new();

    private readonly IHttpResponseBodyFeature _body = context.Features.GetRequiredFeature<IHttpResponseBodyFeature>();
    private readonly CancellationTokenSource _stop = new();

    // Null, the failure that has ended the request, or _released. It changes only once.
    private object? _state;
    private bool _hasBegun;

    public Caller Caller => caller;

    public Authority Authority => authority;

    public override bool CanGetUnflushedBytes => _body.Writer.CanGetUnflushedBytes;

    public override long UnflushedBytes => _body.Writer.UnflushedBytes;

    public Stream Stream => field ??= AsStream(leaveOpen: true);

    PipeWriter IHttpResponseBodyFeature.Writer => this;

    /// <summary>Runs the rest of the request.</summary>
    /// <returns>The error to respond with, if the token has ended before the response; otherwise null.</returns>
    public async Task<Failure?> RunAsync(RequestDelegate next)
    {
        var disconnected = context.RequestAborted;
        using var link = disconnected.UnsafeRegister(static stop => ((CancellationTokenSource)stop!).Cancel(), _stop);
        context.RequestAborted = _stop.Token;
        context.Features.Set<IHttpResponseBodyFeature>(this);
        authority.Watch(this);
        try
        {
            await next(context);
        }
        catch (OperationCanceledException) when (Volatile.Read(ref _state) is Failure)
        {
            // Answered below.
        }
        finally
        {
            authority.Forget(this);
            context.Features.Set(_body);
            context.RequestAborted = disconnected;
        }

        if (Interlocked.CompareExchange(ref _state, _released, null) is not Failure ended)
        {
            return null;
        }

        if (!_hasBegun)
        {
            var headers = context.Response.Headers;
            headers.ContentLength = null;
            headers.ContentDisposition = headers.Location = headers[AnswerHeaders.Digest] = headers[AnswerHeaders.Index] = default;

            return ended;
        }

        // A part of a response must not look complete. Clients of event streams expect an end, and get 401 when they reconnect.
        if (context.Response.ContentType != EventStreamRefusal.ContentType)
        {
            context.Abort();
        }

        return null;
    }

    public void Release()
    {
        Check();
        ThrowIfEnded(Interlocked.CompareExchange(ref _state, _released, null));
    }

    public void End(Failure reason)
    {
        if (Interlocked.CompareExchange(ref _state, reason, null) is null)
        {
            // The request must not continue on the thread of the node's periodic work.
            ThreadPool.UnsafeQueueUserWorkItem(static stop => stop.Cancel(), _stop, preferLocal: false);
        }
    }

    public override Memory<byte> GetMemory(int sizeHint = 0) => Begin().GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => Begin().GetSpan(sizeHint);

    public override void Advance(int bytes) => _body.Writer.Advance(bytes);

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) =>
        Pass().FlushAsync(cancellationToken);

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default) =>
        Pass().WriteAsync(source, cancellationToken);

    public override void CancelPendingFlush() => _body.Writer.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => _body.Writer.Complete(exception);

    void IHttpResponseBodyFeature.DisableBuffering() => _body.DisableBuffering();

    Task IHttpResponseBodyFeature.StartAsync(CancellationToken cancellationToken)
    {
        _ = Pass();
        return _body.StartAsync(cancellationToken);
    }

    Task IHttpResponseBodyFeature.SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken) =>
        SendFileFallback.SendFileAsync(Stream, path, offset, count, cancellationToken);

    Task IHttpResponseBodyFeature.CompleteAsync() => _body.CompleteAsync();

    private static void ThrowIfEnded(object? state)
    {
        if (state is Failure ended)
        {
            throw new OperationCanceledException(ended.Detail);
        }
    }

    /// <summary>The web server cannot take buffered bytes back, so the token is checked before the first one.</summary>
    private PipeWriter Begin() => _hasBegun ? _body.Writer : Pass();

    private PipeWriter Pass()
    {
        Check();
        _hasBegun = true;
        return _body.Writer;
    }

    private void Check()
    {
        if (Volatile.Read(ref _state) is null && authority.Check(caller) is { } refusal)
        {
            Interlocked.CompareExchange(ref _state, refusal, null);
        }

        if (Volatile.Read(ref _state) is Failure)
        {
            // Now, because endpoints look at the cancellation to tell this exception from their own time limits.
            _stop.Cancel();
            ThrowIfEnded(_state);
        }
    }
}
