using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Middleware that refuses the parts of a request that its route would ignore. Otherwise <c>POST /query?database=shop</c> would change the
/// database <c>main</c>. A route declares the query parameters and headers that it uses with <see cref="Accepts"/>.
/// </summary>
internal static class RequestNames
{
    /// <summary>The header with the idempotency key of a request.</summary>
    public const string KeyHeader = "Idempotency-Key";

    /// <summary>The header with which libSQL clients select a database.</summary>
    public const string NamespaceHeader = "x-namespace";

    /// <summary>The header with which a client says that it runs in UTC.</summary>
    public const string ZoneHeader = "Time-Zone";

    /// <summary>Clients often send <c>{}</c> where no body is needed.</summary>
    private const int EmptyBodyBytes = 2;

    private static readonly Names _none = new([]);

    /// <summary>Declares the query parameters of a route, and which of the two headers it uses.</summary>
    /// <param name="names">A parameter that can be repeated ends with <c>[]</c>; <c>*</c> allows any parameter.</param>
    public static T Accepts<T>(this T route, params string[] names)
        where T : IEndpointConventionBuilder => route.WithMetadata(new Names(names));

    /// <summary>Declares that a POST route reads no body. GET and DELETE routes never do.</summary>
    public static T HasNoBody<T>(this T route)
        where T : IEndpointConventionBuilder => route.WithMetadata(new NoBody());

    public static IEnumerable<string> ParametersOf(Endpoint route) =>
        (route.Metadata.GetMetadata<Names>() ?? _none).All.Except([KeyHeader, NamespaceHeader, "*"]).Select(n => n.TrimEnd('[', ']'));

    public static Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        // Endpoints without a rule are ASP.NET Core's own, such as the one for a wrong method.
        if (context.GetEndpoint() is { } route && route.Metadata.GetMetadata<AccessRule>() is not null)
        {
            Check(context.Request, route);
        }

        return next(context);
    }

    /// <summary>Whether the client has said that its local time is UTC.</summary>
    public static bool IsInUtc(HttpRequest request) =>
        request.Headers[ZoneHeader] is [var zone] && zone?.ToUpperInvariant() is "UTC" or "ETC/UTC";

    /// <summary>The error for the header <see cref="NamespaceHeader"/> outside of libSQL's protocol.</summary>
    public static RequestRejectedException UnusedNamespace() =>
        Bad($"The header {NamespaceHeader} works only with libSQL's protocol", "remove it, and name the database in the body or the URL");

    private static void Check(HttpRequest request, Endpoint route)
    {
        var (names, isGet) = ((route.Metadata.GetMetadata<Names>() ?? _none).All, HttpMethods.IsGet(request.Method));
        if (request.QueryString.HasValue && !names.Contains("*"))
        {
            CheckParameters(request, route, names);
        }

        // A route that needs no token has no data, and libSQL clients send the header there too.
        var hasData = !isGet || route.Metadata.GetRequiredMetadata<AccessRule>().Needed is not null;
        if (hasData && request.Headers.ContainsKey(NamespaceHeader) && !names.Contains(NamespaceHeader))
        {
            throw UnusedNamespace();
        }

        if (!isGet && request.Headers.ContainsKey(KeyHeader) && !names.Contains(KeyHeader))
        {
            throw Bad(
                $"This address does not support the header {KeyHeader}, so a retry would be executed again",
                "remove the header. The commit of a transaction takes an \"id\" in its body"
            );
        }

        if (
            (isGet || HttpMethods.IsDelete(request.Method) || route.Metadata.GetMetadata<NoBody>() is not null)
            && (request.ContentLength > EmptyBodyBytes || request.Headers.TransferEncoding.Count > 0)
        )
        {
            throw Bad("This address reads no body", "remove the body, and put any options into the URL");
        }
    }

    private static void CheckParameters(HttpRequest request, Endpoint route, string[] names)
    {
        string[] known = [.. ParametersOf(route)];
        foreach (var (name, values) in request.Query)
        {
            if (!known.Contains(name))
            {
                var advice = known.Length == 0 ? "this address has none" : $"this address has only {string.Join(", ", known)}";
                var hint = name == "database" && HttpMethods.IsPost(request.Method) ? ". Name the database in the body or the path" : "";
                throw Bad($"Unknown parameter \"{name}\" in the URL", advice + hint);
            }

            if (values.Count > 1 && names.Contains(name))
            {
                throw Bad($"The parameter \"{name}\" is repeated in the URL", "give it only once");
            }

            if (name is "objects" or "pretty" or "local")
            {
                // These flags are read only after a write or a cancellation, which is too late for an error.
                _ = QueryFlag.Read(request, name);
            }
        }
    }

    private static RequestRejectedException Bad(string problem, string advice) =>
        new(FailureCode.BadRequest, $"{problem}. Nothing was done; {advice}.");

    private sealed record Names(string[] All);

    private sealed record NoBody;
}
