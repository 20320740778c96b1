using System.Data.Common;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Sqlite.Files;

namespace DistDb.Sqlite;

/// <summary>Replicates the files that the <see cref="HookVariables"/> name. The startup hook calls this by its name.</summary>
internal static class EnvironmentRoutes
{
    /// <exception cref="ArgumentException">A variable is missing or invalid.</exception>
    /// <exception cref="DistDbException">No node responded.</exception>
    public static void Install()
    {
        var routes = Environment
            .GetEnvironmentVariables()
            .Keys.Cast<string>()
            .Where(name => name.StartsWith(HookVariables.Replicate, StringComparison.Ordinal))
            .Order(StringComparer.Ordinal)
            .DefaultIfEmpty(HookVariables.Replicate)
            .Select(Parse)
            .ToList();

        // This is asked last. With a misspelt name, the application would otherwise use its local file without a word.
        DistDbSqlite.Replicate(path =>
        {
            Notices.Print($"{path} is a local file, and NOT replicated.");
            return null;
        });
        routes.ForEach(DistDbSqlite.Add);
        if (Environment.GetEnvironmentVariable(HookVariables.Pending) is { } pending && File.Exists(pending))
        {
            File.Delete(pending);
        }

        routes.OfType<FileRoute.ByPath>().ToList().ForEach(route => route.PlaceMarkerIfMissing());
    }

    private static FileRoute Parse(string variable)
    {
        var text = Environment.GetEnvironmentVariable(variable) ?? "";
        var keywords = new DbConnectionStringBuilder { ConnectionString = text };
        var file = Take(HookVariables.FileKeyword)
            ?? throw new ArgumentException($"{variable} must have a value like File=app.db;Servers=http://localhost:8080;Database=app.");
        var clusterId = Take(HookVariables.ClusterKeyword);
        var settings = ParsedConnectionString.Of(keywords.ConnectionString);

        // "distdb run" adds the addresses that the nodes report. Behind a tunnel, those can lead to another cluster.
        var cluster = clusterId is null
            ? settings.Cluster
            : new(
                settings.Servers,
                new(HttpClients.Of(settings.Ca), settings.Token, given: [], clusterId),
                settings.TrustedServers,
                choosesNodes: true
            );
        return FileRoute.Of(file, new(keywords.ConnectionString, cluster), TellChildren);

        // Otherwise a child process that begins with export/app.db would take that for the live database.
        void TellChildren(string path)
        {
            var bound = new DbConnectionStringBuilder { ConnectionString = text, [HookVariables.FileKeyword] = path };
            Environment.SetEnvironmentVariable(variable, bound.ConnectionString);
        }

        string? Take(string keyword) => keywords.TryGetValue(keyword, out var value) && keywords.Remove(keyword) ? (string)value : null;
    }
}
