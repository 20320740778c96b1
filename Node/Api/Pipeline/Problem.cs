using System.Diagnostics;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Converts errors to HTTP responses: RFC 9457 problem details with a stable <c>code</c>.</summary>
internal static class Problem
{
    /// <summary>What a client is told about an unexpected exception.</summary>
    public const string InternalDetail = "Internal error; see the node's log. If this was a write, it may or may not have been executed.";

    /// <summary>The code, the status and the title of each error.</summary>
    public static (string Code, int Status, string Title) Of(FailureCode code) =>
        code switch
        {
            FailureCode.BadRequest => (ErrorCodes.BadRequest, StatusCodes.Status400BadRequest, "Invalid request"),
            FailureCode.SqlError => (ErrorCodes.SqlError, StatusCodes.Status400BadRequest, "SQLite rejected the statement"),
            FailureCode.Constraint => (ErrorCodes.Constraint, StatusCodes.Status409Conflict, "A constraint was violated"),
            FailureCode.UnexpectedRows => (ErrorCodes.UnexpectedRows, StatusCodes.Status409Conflict, "Unexpected number of rows"),
            FailureCode.SchemaChanged => ("schema_changed", StatusCodes.Status409Conflict, "Schema changed"),
            FailureCode.UnexpectedKeys => ("unexpected_keys", StatusCodes.Status409Conflict, "Unexpected keys"),
            FailureCode.Forbidden => (ErrorCodes.Forbidden, StatusCodes.Status403Forbidden, "Not allowed"),
            FailureCode.NotMaster => (ErrorCodes.NotMaster, StatusCodes.Status403Forbidden, "Schema changes must go to the master"),
            FailureCode.PrivilegedFlag => (
                ErrorCodes.PrivilegedFlag,
                StatusCodes.Status403Forbidden,
                "This option is reserved for cluster nodes"
            ),
            FailureCode.NoSuchDatabase => (ErrorCodes.NoSuchDatabase, StatusCodes.Status404NotFound, "Database not found"),
            FailureCode.TooLarge => (ErrorCodes.TooLarge, StatusCodes.Status413PayloadTooLarge, "Too large"),
            FailureCode.DiskFull => (ErrorCodes.DiskFull, StatusCodes.Status507InsufficientStorage, "Not enough disk space"),
            FailureCode.Timeout => (ErrorCodes.Timeout, StatusCodes.Status408RequestTimeout, "Time limit exceeded"),
            FailureCode.Overloaded => (ErrorCodes.Overloaded, StatusCodes.Status503ServiceUnavailable, "Overloaded"),
            FailureCode.NoQuorum => (ErrorCodes.NoQuorum, StatusCodes.Status503ServiceUnavailable, "No majority available"),
            FailureCode.OutcomeUnknown => (ErrorCodes.OutcomeUnknown, StatusCodes.Status504GatewayTimeout, "Outcome unknown"),
            FailureCode.PartlyApplied => ("partly_applied", StatusCodes.Status504GatewayTimeout, "Not confirmed by all nodes"),
            FailureCode.IdReused => (ErrorCodes.IdReused, StatusCodes.Status409Conflict, "The id was used for another write"),
            FailureCode.ResultGone => (ErrorCodes.ResultGone, StatusCodes.Status410Gone, "The write was committed, but its result is gone"),
            FailureCode.Conflict => (ErrorCodes.Conflict, StatusCodes.Status409Conflict, "Conflict with the current state"),
            FailureCode.NoSuchNode => ("no_such_node", StatusCodes.Status404NotFound, "Node not found"),
            FailureCode.Repairing => (ErrorCodes.Repairing, StatusCodes.Status503ServiceUnavailable, "This node is being repaired"),
            FailureCode.Unauthorized => (ErrorCodes.Unauthorized, StatusCodes.Status401Unauthorized, "A token is required"),
            FailureCode.NoSuchQuery => ("no_such_query", StatusCodes.Status404NotFound, "Saved query not found"),
            FailureCode.NoSuchToken => (ErrorCodes.NoSuchToken, StatusCodes.Status404NotFound, "Token not found"),
            FailureCode.NotReady => (ErrorCodes.NotReady, StatusCodes.Status503ServiceUnavailable, "This node is not ready yet"),
            FailureCode.TransactionLost => (ErrorCodes.TransactionLost, StatusCodes.Status410Gone, "The transaction was lost"),
            FailureCode.TransactionTimeout => (ErrorCodes.TransactionTimeout, StatusCodes.Status410Gone, "The transaction timed out"),
            FailureCode.Busy => (ErrorCodes.Busy, StatusCodes.Status409Conflict, "Conflicting write"),
            FailureCode.NoSuchTransaction => (ErrorCodes.NoSuchTransaction, StatusCodes.Status404NotFound, "Transaction not found"),
            FailureCode.ChangesGone => ("changes_gone", StatusCodes.Status410Gone, "The changes are no longer available"),
            FailureCode.Cancelled => (ErrorCodes.Cancelled, StatusCodes.Status409Conflict, "Cancelled"),
            FailureCode.NoSuchActivity => (ErrorCodes.NoSuchActivity, StatusCodes.Status404NotFound, "Activity not found"),
            FailureCode.NoSuchWrite => ("no_such_write", StatusCodes.Status404NotFound, "Write not found"),
            FailureCode.Moving => (ErrorCodes.Moving, StatusCodes.Status503ServiceUnavailable, "The database is being moved"),
            FailureCode.Moved => (ErrorCodes.Moved, StatusCodes.Status421MisdirectedRequest, "The database has moved to another cluster"),
            FailureCode.WrongCluster => (ErrorCodes.WrongCluster, StatusCodes.Status421MisdirectedRequest, "This is another cluster"),
            FailureCode.Internal => (ErrorCodes.Internal, StatusCodes.Status500InternalServerError, "Internal error"),
            _ => throw new UnreachableException(code.ToString()),
        };

    /// <summary>Writes an error response.</summary>
    public static Task AnswerAsync(HttpContext context, Failure failure) => ToResult(failure).ExecuteAsync(context);

    /// <param name="extensions">Further members, such as the master's address.</param>
    public static IResult ToResult(Failure failure, params IEnumerable<KeyValuePair<string, object?>> extensions)
    {
        var (code, status, title) = Of(failure.Code);
        var members = new Dictionary<string, object?>(extensions) { ["code"] = code };
        if (failure.SqliteCode is { } sqliteCode)
        {
            members["sqlite_code"] = sqliteCode;
        }

        if (failure.StatementIndex is { } index)
        {
            members["statement"] = index;
        }

        if (failure.Address is { } address)
        {
            members["address"] = address;
        }

        var problem = Results.Problem(failure.Detail, statusCode: status, title: title, type: TypeOf(code), extensions: members);
        problem = failure.Code switch
        {
            // Overload usually lasts for a moment.
            FailureCode.Overloaded => new WithHeader(problem, "Retry-After", "1"),
            FailureCode.Unauthorized => new WithHeader(problem, "WWW-Authenticate", "Bearer realm=\"distdb\""),
            _ => problem,
        };
        var isTemporary = status is StatusCodes.Status408RequestTimeout or >= StatusCodes.Status500InternalServerError;
        return isTemporary ? new EventStreamRefusal(problem, code, failure.Detail) : problem;
    }

    /// <summary>The member with the counters of the client's connection; none for null.</summary>
    public static KeyValuePair<string, object?>[] MembersOf(SessionCounters? counters) =>
        counters is null
            ? []
            : [new(SessionCountersJson.Name, JsonSerializer.SerializeToElement(counters, ApiJsonContext.Default.SessionCounters))];

    /// <summary>The error if a request exceeds a limit, which the caller names.</summary>
    public static Failure BodyTooLarge(string limit) =>
        new(FailureCode.TooLarge, $"The request body exceeds the limit of {limit}. Nothing was done; send smaller requests.");

    /// <summary>The error if a request's body could not be read.</summary>
    public static Failure BodyUnreadable(BadHttpRequestException exception) =>
        exception.StatusCode switch
        {
            StatusCodes.Status413PayloadTooLarge => BodyTooLarge(RequestErrors.BodyLimit),
            StatusCodes.Status408RequestTimeout => new(
                FailureCode.Timeout,
                "The request body arrived too slowly. Nothing was done; send it again."
            ),
            _ => new(FailureCode.BadRequest, $"The request body is not valid HTTP: {exception.Message} Nothing was done."),
        };

    /// <summary>Adds a code to the errors of ASP.NET Core itself, and the member that libSQL's clients read.</summary>
    public static void AddCode(ProblemDetailsOptions options) =>
        options.CustomizeProblemDetails = context =>
        {
            var problem = context.ProblemDetails;
            problem.Extensions.Remove("traceId");
            if (!problem.Extensions.ContainsKey("code"))
            {
                Classify(problem);
            }

            context.HttpContext.Features.Set(problem);

            // libSQL's JDBC driver ignores the status, and takes a response without this member for a success.
            if (context.HttpContext.Request.Path is var path && (path == "/" || path.StartsWithSegments("/db")))
            {
                problem.Extensions["error"] = problem.Detail;
            }
        };

    /// <summary>The code of the problem that a request was answered with; null if there was none.</summary>
    public static string? CodeOf(HttpContext context) =>
        context.Features.Get<Microsoft.AspNetCore.Mvc.ProblemDetails>()?.Extensions["code"] as string;

    private static void Classify(Microsoft.AspNetCore.Mvc.ProblemDetails problem)
    {
        var (code, detail) = problem.Status switch
        {
            StatusCodes.Status404NotFound => (
                ErrorCodes.NotFound,
                "Unknown address. See POST /query, GET /status and GET /cluster; GET /openapi/v1.json lists all endpoints."
            ),
            StatusCodes.Status405MethodNotAllowed => (
                "method_not_allowed",
                "This address does not support the HTTP method. See POST /query, GET /status and GET /cluster; "
                    + "GET /openapi/v1.json lists all endpoints."
            ),
            >= 500 => (ErrorCodes.Internal, InternalDetail),
            _ => (ErrorCodes.BadRequest, "The web server rejected the request."),
        };
        problem.Type = TypeOf(code);
        problem.Detail = detail;
        problem.Extensions["code"] = code;
    }

    /// <summary>The problem's type, a stable URN.</summary>
    public static string TypeOf(string code) => "urn:distdb:problem:" + code;

    private sealed class WithHeader(IResult inner, string name, string value) : IResult
    {
        public Task ExecuteAsync(HttpContext httpContext)
        {
            httpContext.Response.Headers[name] = value;
            return inner.ExecuteAsync(httpContext);
        }
    }
}
