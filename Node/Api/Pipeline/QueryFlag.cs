namespace DistDb.Node.Api.Pipeline;

/// <summary>A parameter in a request's address that is true or false.</summary>
internal static class QueryFlag
{
    /// <summary>Returns its value, or null if the request does not contain it. Its name alone means true.</summary>
    /// <exception cref="RequestRejectedException">It has another value.</exception>
    public static bool? Read(HttpRequest request, string name) =>
        request.Query[name].ToString() switch
        {
            _ when !request.Query.ContainsKey(name) => null,
            "" or "true" or "1" => true,
            "false" or "0" => false,
            var text => throw StrictJson.Bad($"\"{name}\" must be true or false, not \"{text}\". Nothing was done."),
        };
}
