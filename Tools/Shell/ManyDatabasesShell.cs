using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Tools.Client;

namespace DistDb.Tools.Shell;

/// <summary>
/// <c>distdb shell --databases</c>: runs queries in many databases, and prints one result for each query, in the order of their names.
/// Writes are refused, because nothing would record in which databases they have succeeded.
/// </summary>
/// <param name="errors">Output for everything else.</param>
internal sealed class ManyDatabasesShell(MatchingDatabases databases, ShellOutput output, TextWriter errors)
{
    /// <summary>Enough to hide the round trips. The results of so many databases can wait in memory.</summary>
    private const int ReadAheadMax = 16;

    /// <summary>Runs queries up to the first that fails in a database. That one still runs in all the others.</summary>
    /// <exception cref="ToolException">A statement is not a query, or no database matches.</exception>
    public async Task<int> RunAsync(IEnumerable<string> scripts, CancellationToken cancellation)
    {
        var queries = scripts.SelectMany(StatementSplitter.Split).Select(statement => statement.Text).ToList();
        if (queries.Find(sql => !IsQuery(sql)) is { } other)
        {
            throw new ToolException(
                $"With --databases, the shell runs only queries without parameters, and not \"{ToolConsole.Printable(other)}\". Nothing "
                    + "was done; to change many databases, use distdb migrate.",
                ExitCode.WrongUsage
            );
        }

        var names = (await databases.RequireAsync(cancellation)).ConvertAll(database => database.Name);
        foreach (var sql in queries)
        {
            var failures = await PrintAsync(sql, names, cancellation);
            foreach (var same in failures.GroupBy(failure => failure.Error, failure => failure.Database))
            {
                errors.WriteLine(ToolConsole.Printable($"distdb: {NameList.Abbreviate([.. same])}: {same.Key}"));
            }

            if (failures.Count > 0)
            {
                return ExitCode.Failure;
            }
        }

        output.Close();
        return ExitCode.Success;
    }

    private static bool IsQuery(string sql) =>
        new StatementShape(sql) is { IsRead: true, IsOfSession: false } && ParameterNames.Find(sql).Count == 0;

    private async Task<List<(string Database, string Error)>> PrintAsync(string sql, List<string> names, CancellationToken cancellation)
    {
        var printer = output.CreatePrinter();
        List<(string, string)> failures = [];
        (string Database, IReadOnlyList<string> Columns)? first = null;
        Queue<(string, Task<(QueryRows? Result, DistDbException? Failure)>)> running = [];
        for (var next = 0; next < names.Count || running.Count > 0; )
        {
            for (; next < names.Count && running.Count < ReadAheadMax; next++)
            {
                running.Enqueue((names[next], ReadAsync(names[next], sql, cancellation)));
            }

            var (name, read) = running.Dequeue();
            var (result, failure) = await read;
            if (failure is not null)
            {
                failures.Add((name, ApiAdvice.ForTools(failure)));
                if (MatchingDatabases.AffectsAll(failure))
                {
                    failures.AddRange(names.Skip(next).Select(rest => (rest, "Not read, because of the error above.")));
                    next = names.Count;
                }
            }
            else if (result is not null)
            {
                if (first is null)
                {
                    first = (name, result.Columns);
                    printer.Begin(["database", .. result.Columns]);
                }

                if (result.Columns.SequenceEqual(first.Value.Columns, StringComparer.OrdinalIgnoreCase))
                {
                    result.Rows.ForEach(row => printer.Add([SqlValue.From(name), .. row]));
                }
                else
                {
                    failures.Add(
                        (
                            name,
                            $"The result has different columns than in {first.Value.Database}. List the columns explicitly in the query."
                        )
                    );
                }
            }
        }

        if (first is not null)
        {
            printer.End();
        }

        output.EndCommand();
        return failures;
    }

    /// <returns>Neither a result nor a failure if the database was dropped meanwhile.</returns>
    private async Task<(QueryRows?, DistDbException?)> ReadAsync(string database, string sql, CancellationToken cancellation)
    {
        try
        {
            await using var connection = databases.Open(database);
            return (await connection.QueryForUserAsync(sql, cancellation), null);
        }
        catch (DistDbException e)
        {
            return (null, await databases.IsDroppedAsync(database, e, cancellation) ? null : e);
        }
    }
}
