using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;
using DistDb.Node.Api.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Hosting;

/// <summary>Passes calls to the node in this process as they are, without frames.</summary>
/// <param name="owner">The node.</param>
/// <param name="address">The address that stands for it.</param>
/// <param name="network">Carries calls to other nodes, and to this one if another process runs it. It also reports that it is down.</param>
internal sealed class LocalTransport(DistDbNode owner, Uri address, ICallTransport network) : ICallTransport
{
    public async Task<Answer> CallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        if (server != address || owner.Endpoint is not { } endpoint)
        {
            return await network.CallAsync(server, call, cancellation).ConfigureAwait(false);
        }

        if (!Blocking.IsActive && (SynchronizationContext.Current is not null || TaskScheduler.Current != TaskScheduler.Default))
        {
            // A query runs on its caller's thread. That must not be the thread of a user interface, which expects to stay responsive.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }

        DirectCall direct;
        try
        {
            var bytes = call.Statements.Sum(statement => statement.Sql.Length + WriteSize.Of(statement.Values));
            direct = new(server, endpoint.Admission.Admit(ClientAccess.Application, shownToken: null, bytes), owner.Stopping);
        }
        catch (RequestRejectedException e)
        {
            throw NodeFailure.Of(server, endpoint.Calls.Reject(e.Failure));
        }

        // A query runs on this thread, and can be cancelled meanwhile. The wait begins only afterwards, because an answer that is complete
        // at once would otherwise continue on another thread.
        using (cancellation.UnsafeRegister(static (pending, token) => ((DirectCall)pending!).Cancel(token), direct))
        {
            // If the node has to wait, it continues on its own threads, never in the thread pool or the application's context.
            using var context = OwnThreads.EnterContext();
            _ = direct.ServeAsync(endpoint.Calls, call);
        }

        return await direct.WaitAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Both ends of a call. The caller never continues on a thread that still has to send it rows.</summary>
    private sealed class DirectCall(Uri server, RunningCall running, CancellationToken stopping)
        : PendingCall(TaskCreationOptions.RunContinuationsAsynchronously),
            ICallOutput
    {
        private CancellationTokenRegistration _untilStop;
        private bool _hasEnded;

        public async Task ServeAsync(CallService calls, Call call)
        {
            using (running)
            {
                // This must stay on the node's threads. In a blocked pool, finished calls would keep their slots, until none is left.
                await calls.ServeAsync(call, running, this).ConfigureAwait(true);
            }

            _ = _untilStop.Unregister();
            if (!_hasEnded)
            {
                End(
                    stopping.IsCancellationRequested
                        ? NodeFailure.Unreachable(server, "the node in this application has stopped", mayBeDone: true)
                        : new(server, ErrorCodes.Cancelled, "The call was cancelled.") { MayHaveBeenExecuted = true }
                );
            }
        }

        public ValueTask SendAsync(Answer answer, CancellationToken cancellation)
        {
            // An unread result must not keep the node's files open.
            _untilStop = answer.HasMoreRows ? stopping.UnsafeRegister(_ => running.Cancel(), null) : default;
            _hasEnded = !answer.HasMoreRows;
            Answered(answer);
            Deliver();
            return default;
        }

        public ValueTask SendAsync(ReadOnlyMemory<byte> rows, bool isLast, CancellationToken cancellation)
        {
            _hasEnded = isLast;
            RowsArrived(MessageBuffer.Of(rows.Span), isLast);
            return default;
        }

        public void Fail(CallError error) => End(NodeFailure.Of(server, error));

        public override void Dispose() => running.Cancel();

        protected override void Grant(int bytes)
        {
            // Completing a task of the node replaces the thread's context (EmbeddedRuntime), and this thread is the application's.
            using var context = OwnThreads.EnterContext();
            running.Grant(bytes);
        }

        private void End(NodeFailure failure)
        {
            _hasEnded = true;
            Failed(failure);
            Deliver();
        }
    }
}
