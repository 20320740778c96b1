using System.Globalization;
using DistDb.Bench.Applications;
using DistDb.Bench.Compare;

namespace DistDb.Bench.Breadth;

/// <summary>A system on which the jobs run: DistDb, PostgreSQL or plain files.</summary>
/// <param name="folder">The working directory of its commands.</param>
/// <param name="cancellation">Cancels the benchmark.</param>
internal abstract class Site(string folder, CancellationToken cancellation)
{
    public string Folder => folder;

    public CancellationToken Cancellation => cancellation;

    /// <summary>The system's processes; null for plain files.</summary>
    public virtual Peer? Servers => null;

    /// <summary>The peak memory of the largest process of the last command.</summary>
    public long CommandBytes => 1024 * long.Parse(File.ReadAllText(Path.Combine(folder, "peak")), CultureInfo.InvariantCulture);

    /// <summary>Assignments such as <c>PGPORT=5432</c>, by which commands find their programs and the system.</summary>
    protected virtual string[] Variables => [];

    /// <summary>Returns the ADO.NET provider for a database.</summary>
    public abstract Target TargetOf(string database);

    /// <summary>Creates the database of a dataset, its dump <c>$data.sql</c>, and its backup <c>$data.backup</c>.</summary>
    public abstract Task LoadAsync(Dataset data);

    /// <summary>Creates a database, as a copy of another if there is a <paramref name="template"/>.</summary>
    public abstract Task CreateAsync(string database, string? template);

    /// <summary>Deletes a database if it exists.</summary>
    public abstract Task DropAsync(string database);

    /// <summary>Waits until all replicas have applied all writes.</summary>
    public virtual Task SettleAsync() => Task.CompletedTask;

    /// <summary>
    /// Runs a command in Bash, and returns its output. <c>$data</c> is the database of the dataset, <c>$files</c> its folder, <c>$rows</c>
    /// its size, and <c>$work</c> the database that the command may change.
    /// </summary>
    public Task<string> RunAsync(string command, Dataset data, string work = "") =>
        PeerProcess.RunAsync(
            null,
            "env",
            [
                $"--chdir={folder}",
                .. Variables,
                $"data={data.Database}",
                $"files={data.Folder}",
                $"rows={data.RowCount}",
                $"work={work}",
                .. "time --format=%M --output=peak bash -o pipefail -ec".Split(' '),
                command,
            ],
            cancellation
        );

    public async Task ExecuteAsync(string database, string sql)
    {
        await using var session = new Session(TargetOf(database));
        await session.ExecuteAsync(sql);
    }

    public async Task<long> NumberAsync(string database, string sql)
    {
        await using var session = new Session(TargetOf(database));
        return await session.NumberAsync(sql);
    }

    protected static string PathWith(string programs) => $"PATH={programs}:{Environment.GetEnvironmentVariable("PATH")}";
}
