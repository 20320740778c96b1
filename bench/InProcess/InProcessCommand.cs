using System.CommandLine;
using System.Data.Common;
using System.Diagnostics;
using System.Runtime;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Sqlite;
using DistDb.Tools;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace DistDb.Bench.InProcess;

/// <summary>
/// <c>distdb-bench in-process</c>: compares reads and writes by key on a node in this process with HTTP, and with a plain SQLite file.
/// All variants run alternately in this process, so the ratios between them are meaningful on a busy machine.
/// </summary>
internal static class InProcessCommand
{
    private const int Rounds = 5;
    private const int PageReads = 20;
    private const string CreateNotes = "CREATE TABLE Notes(Id INTEGER PRIMARY KEY, Text TEXT NOT NULL)";

    private const string FillNotes =
        "INSERT INTO Notes(Text) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) SELECT 'note ' || i FROM n";

    public static Command Create()
    {
        var only = new Option<string>("--only") { Description = "Measure only the variants whose names contain this text" };
        var command = new Command("in-process", "Compare a node in this process with HTTP and a plain SQLite file: time per read and write")
        {
            only,
        };
        command.SetTool(
            async (parsed, _) => await RunAsync(parsed.InvocationConfiguration.Output, parsed.GetValue(only)).ConfigureAwait(false)
        );
        return command;
    }

    /// <summary>The time from the start of a temporary node to its first write. The first start of a process compiles the code.</summary>
    private static async Task MeasureStartsAsync(TextWriter output)
    {
        List<double> times = [];
        for (var round = 0; round <= Rounds; round++)
        {
            var started = Stopwatch.GetTimestamp();
            var node = await DistDbNode.StartTemporaryAsync().ConfigureAwait(false);
            await using (node.ConfigureAwait(false))
            {
                using var connection = await node.CreateDataSource("main").OpenConnectionAsync().ConfigureAwait(false);
                Run(connection, CreateNotes);
                times.Add(Stopwatch.GetElapsedTime(started).TotalMilliseconds);
            }
        }

        await output
            .WriteLineAsync($"start of a temporary node: {times[0]:0} ms, later ones {Median(times.Skip(1)):0} ms")
            .ConfigureAwait(false);
    }

    private static async Task<int> RunAsync(TextWriter output, string? only)
    {
        await (only is null ? MeasureStartsAsync(output) : Task.CompletedTask).ConfigureAwait(false);
        var folder = Directory.CreateTempSubdirectory("distdb-bench-");
        try
        {
            var address = $"http://127.0.0.1:{FreePorts.Find(1)}";
            var builder = Host.CreateEmptyApplicationBuilder(new());
            builder.Services.AddDistDb(options => (options.Nodes, options.DataFolder) = ([address], folder.FullName));
            using var app = builder.Build();
            await app.StartAsync().ConfigureAwait(false);
            using var local = await app.Services.GetRequiredService<DistDbDataSource>().OpenConnectionAsync().ConfigureAwait(false);
            using var http = new DistDbConnection($"Servers={address}");
            using var file = new SqliteConnection($"Data Source={Path.Combine(folder.FullName, "plain.db")}");
            await http.OpenAsync().ConfigureAwait(false);
            await file.OpenAsync().ConfigureAwait(false);
            Run(local, CreateNotes);
            Run(local, FillNotes);
            Run(file, "PRAGMA journal_mode = WAL");
            Run(file, CreateNotes);
            Run(file, FillNotes);

            var replicated = Path.Combine(folder.FullName, "replicated.db");
            DistDbSqlite.Replicate(replicated, app.Services.GetRequiredService<DistDbDataSource>());
            var (plainSettings, bridgeSettings) = (file.ConnectionString, $"Data Source={replicated}");
            var onFile = new DbContextOptionsBuilder<NotesContext>().UseSqlite(file).Options;
            var onNode = new DbContextOptionsBuilder<NotesContext>().UseDistDb(local).Options;
            (string Name, Action<int> Run)[] variants =
            [
                ("SQLite file", key => Read(file, key)),
                ("node in this process", key => Read(local, key)),
                ("node over HTTP", key => Read(http, key)),
                ("page, SQLite file", key => ReadPage(plainSettings, key)),
                ("page, bridge", key => ReadPage(bridgeSettings, key)),
                ("EF Core, SQLite file", key => Find(onFile, key)),
                ("EF Core, node in this process", key => Find(onNode, key)),
                ("write, node in this process", key => Write(local, key)),
                ("write, node over HTTP", key => Write(http, key)),
            ];
            variants = Array.FindAll(variants, variant => variant.Name.Contains(only ?? "", StringComparison.Ordinal));
            var costs = variants.ToDictionary(v => v.Name, _ => new List<(double Processor, double Elapsed)>());
            Array.ForEach(variants, variant => WarmUp(variant.Run));
            for (var round = 0; round < Rounds; round++)
            {
                Array.ForEach(variants, variant => costs[variant.Name].Add(Measure(variant.Run)));
            }

            await output.WriteLineAsync($"{"", -32}{"processor", 11}{"elapsed", 11}").ConfigureAwait(false);
            foreach (var (name, all) in costs)
            {
                var (processor, elapsed) = (Median(all.Select(c => c.Processor)), Median(all.Select(c => c.Elapsed)));
                await output.WriteLineAsync($"{name, -32}{processor, 8:0.0} us{elapsed, 8:0.0} us").ConfigureAwait(false);
            }

            await app.StopAsync().ConfigureAwait(false);
            return ExitCode.Success;
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static double Median(IEnumerable<double> rounds) => rounds.Order().ElementAt(Rounds / 2);

    /// <summary>Runs an operation until the runtime has optimized its code. On a busy machine, that takes many seconds.</summary>
    private static void WarmUp(Action<int> run)
    {
        const int SecondsMax = 60;
        for (var (seconds, quietSeconds) = (0, 0); seconds < SecondsMax && quietSeconds < 2; seconds++)
        {
            var before = JitInfo.GetCompilationTime();
            _ = Measure(run);
            quietSeconds = JitInfo.GetCompilationTime() - before < TimeSpan.FromMilliseconds(20) ? quietSeconds + 1 : 0;
        }
    }

    /// <summary>Microseconds per operation; the processor time is that of all threads.</summary>
    private static (double Processor, double Elapsed) Measure(Action<int> run)
    {
        using var process = Process.GetCurrentProcess();
        var before = process.TotalProcessorTime;
        var started = Stopwatch.GetTimestamp();
        var count = 0;
        while (Stopwatch.GetElapsedTime(started) < TimeSpan.FromSeconds(1))
        {
            run(1 + (count++ % 1000));
        }

        process.Refresh();
        return (
            (process.TotalProcessorTime - before).TotalMicroseconds / count,
            Stopwatch.GetElapsedTime(started).TotalMicroseconds / count
        );
    }

    private static void Run(DbConnection connection, string sql)
    {
        using var command = connection.CreateCommand();
#pragma warning disable CA2100 // The statements contain no input.
        command.CommandText = sql;
#pragma warning restore CA2100
        command.ExecuteNonQuery();
    }

    private static void Write(DbConnection connection, int key) =>
        Run(connection, $"UPDATE Notes SET Text = hex(randomblob(4)) WHERE Id = {key}");

    private static void Read(DbConnection connection, int key)
    {
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT Text FROM Notes WHERE Id = @id";
        var parameter = command.CreateParameter();
        (parameter.ParameterName, parameter.Value) = ("@id", key);
        command.Parameters.Add(parameter);
        if (command.ExecuteScalar() is not string)
        {
            throw new InvalidOperationException($"Note {key} is missing.");
        }
    }

    /// <summary>Opens a connection, as a web request does, and reads with a new command each time.</summary>
    private static void ReadPage(string settings, int key)
    {
        using var connection = new SqliteConnection(settings);
        connection.Open();
        for (var i = 0; i < PageReads; i++)
        {
            Read(connection, 1 + ((key + (i * 47)) % 1000));
        }
    }

    private static void Find(DbContextOptions<NotesContext> options, int key)
    {
        using var context = new NotesContext(options);
        if (context.Notes.Find(key) is null)
        {
            throw new InvalidOperationException($"Note {key} is missing.");
        }
    }

    private sealed class NotesContext(DbContextOptions<NotesContext> options) : DbContext(options)
    {
        public DbSet<Note> Notes => Set<Note>();
    }

    private sealed class Note
    {
        public int Id { get; set; }

        public required string Text { get; set; }
    }
}
