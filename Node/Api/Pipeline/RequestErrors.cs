using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using Microsoft.AspNetCore.Connections.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Middleware that converts the expected exceptions of all endpoints to error responses.</summary>
internal static partial class RequestErrors
{
    /// <summary>How errors name the limit for the size of requests.</summary>
    public const string BodyLimit = "this node (--max-body)";

    /// <summary>Writes an error response. An endpoint sets it as a feature of the request if its errors are not problem details.</summary>
    public delegate Task Writer(HttpContext context, Failure failure);

    public static async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        Failure failure;
        try
        {
            await next(context);
            return;
        }
        catch (Exception e) when (FailureOf(e) is { } expected && (expected.Code != FailureCode.DiskFull || !context.Response.HasStarted))
        {
            failure = expected;
            if (e is BadHttpRequestException { StatusCode: StatusCodes.Status400BadRequest } || IsChunkTooLarge(e))
            {
                // After a body that ended early, Kestrel 10.0 would look for a next request, fail, and log a warning with a stack trace.
                context.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            }
        }
        catch (OperationCanceledException) when (context.RequestAborted.IsCancellationRequested)
        {
            // The client has disconnected, or its token has ended, which RequestWatch answers.
            return;
        }
        catch (ResponseAbortedException e)
        {
            LogAborted(context.RequestServices.GetRequiredService<ILogger<JsonOutput>>(), e.Message);
            return;
        }

        await AnswerAsync(context, failure);
    }

    /// <summary>The error for the client; null if the exception is not expected.</summary>
    public static Failure? FailureOf(Exception exception) =>
        exception switch
        {
            RequestRejectedException rejected => rejected.Failure,
            BadHttpRequestException bad => Problem.BodyUnreadable(bad),
            _ when IsChunkTooLarge(exception) => Problem.BodyUnreadable(new(exception.Message)),
            _ => DiskFullException.Find(exception) is { } refusal ? SqliteErrors.DiskFull(refusal) : null,
        };

    /// <summary>Kestrel reports a chunk size of 2 GiB or more in this way, unlike all other errors in a body.</summary>
    public static bool IsChunkTooLarge(Exception exception) => exception is IOException { InnerException: OverflowException };

    /// <summary>Writes an error response in the format of the request's endpoint.</summary>
    public static Task AnswerAsync(HttpContext context, Failure failure) =>
        (context.Features.Get<Writer>() ?? Problem.AnswerAsync)(context, AccessControl.Explain(context, failure));

    /// <summary>Logs why a response was aborted after its status was sent.</summary>
    [LoggerMessage(EventId = 501, Level = LogLevel.Warning, Message = "Response aborted before its last row: {Reason}")]
    public static partial void LogAborted(ILogger logger, string reason);
}
