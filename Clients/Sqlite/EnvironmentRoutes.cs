using System.Collections.Concurrent;
using System.Data.Common;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Sqlite.Files;

namespace DistDb.Sqlite;

/// <summary>Replicates the files that the <see cref="HookVariables"/> name. The startup hook calls this by its name.</summary>
internal static class EnvironmentRoutes
{
    private static readonly ConcurrentDictionary<string, bool> _reported = [];
    private static string? _reports;

    /// <exception cref="ArgumentException">A variable is missing or invalid.</exception>
    /// <exception cref="DistDbException">No node responded.</exception>
    public static void Install()
    {
        // Now, because the program may change its environment.
        _reports = Environment.GetEnvironmentVariable(HookVariables.Reports);
        var routes = Environment
            .GetEnvironmentVariables()
            .Keys.Cast<string>()
            .Where(name => name.StartsWith(HookVariables.Replicate, StringComparison.Ordinal))
            .Order(StringComparer.Ordinal)
            .DefaultIfEmpty(HookVariables.Replicate)
            .Select(variable => (Variable: variable, Route: Parse(variable)))
            .ToList();

        // This is asked last. With a misspelt name, the application would otherwise use its local file without a word.
        DistDbSqlite.Replicate(path =>
        {
            Notices.Print($"{path} is a local file, and NOT replicated.");
            Report(HookVariables.LocalFile, report => File.Open(report, FileMode.Append, FileAccess.Write, FileShare.ReadWrite).Dispose());
            return null;
        });
        routes.ForEach(each => DistDbSqlite.Add(new ReportedRoute(each.Route, each.Variable)));
        Report(HookVariables.PendingFile, File.Delete);
        routes.Select(each => each.Route).OfType<FileRoute.ByPath>().ToList().ForEach(route => route.PlaceMarkerIfMissing());
    }

    /// <summary>Changes a file of <see cref="HookVariables.Reports"/>, once in each process.</summary>
    private static void Report(string name, Action<string> change)
    {
        if (_reported.TryAdd(name, true) && Directory.Exists(_reports))
        {
            change(Path.Combine(_reports, name));
        }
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

    /// <summary>Reports that the program has opened the file, which shows that its path is not misspelt.</summary>
    private sealed class ReportedRoute(FileRoute route, string variable) : FileRoute
    {
        public override ReplicatedConnection? Open(OpenRequest request)
        {
            var connection = route.Open(request);
            if (connection is not null)
            {
                Report(variable, File.Delete);
            }

            return connection;
        }
    }
}
