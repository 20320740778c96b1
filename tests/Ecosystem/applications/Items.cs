/// <summary>What all .NET applications of this suite have in common; see run.mjs.</summary>
internal static class Items
{
    /// <summary>The application's SQLite file.</summary>
    public static string File { get; } = Environment.GetEnvironmentVariable("APP_FILE")!;

    /// <summary>Adds the routes that store an item, and that return those of some names which are stored, once for each copy.</summary>
    public static void MapItems(this WebApplication app, Func<string, Task> add, Func<string[], IEnumerable<string?>> find)
    {
        app.MapPost("/items/{name}", (string name) => add(name));
        app.MapPost("/find", (string[] names) => find(names).ToList());
    }
}
