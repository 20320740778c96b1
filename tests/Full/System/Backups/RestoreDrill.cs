using System.Collections.Immutable;
using System.Text.Json;
using DistDb.Node.Backups;
using DistDb.Tools;
using State = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace DistDb.Tests.System.Backups;

/// <summary>
/// Clusters that share one place for their backups are written, killed, branched from each other and put back to old copies of their
/// directories, while names are reused and files are damaged. A model has the rows of every database at every point. Each restore must give
/// exactly those rows or a refusal, and <c>distdb backup --check</c> must have predicted which. The first row of a database names its
/// tenant.
/// </summary>
/// <param name="place">Where all clusters store their backups and archives.</param>
/// <param name="random">Chooses the steps.</param>
/// <param name="nodeCount">The number of nodes of each cluster in addition to the master.</param>
/// <param name="counts">Counts what has happened, by its description.</param>
internal sealed class RestoreDrill(BackupPlace place, Random random, int nodeCount, IDictionary<string, int> counts) : IAsyncDisposable
{
    /// <summary>The database into which points are restored for comparison. The model ignores it.</summary>
    private const string Scratch = "scratch";

    private static readonly string[] _tenantNames = ["a", "b", "c"];

    private readonly List<Line> _lines = [];
    private readonly Dictionary<string, string> _tokens = [];
    private readonly List<string> _steps = [];
    private int _number;
    private bool _isDamaged;

    /// <summary>Whether the place has two histories of which neither contains the other.</summary>
    private bool _isForked;

    /// <summary>Runs a number of random steps, and then loses all clusters.</summary>
    public async Task RunAsync(int stepCount)
    {
        try
        {
            _lines.Add(new(BackedUpCluster.Create(place, nodeCount), []));
            await _lines[0].Cluster.StartAsync();
            await _lines[0].Cluster.WaitUntilBackedUpAsync();
            await _lines[0].Cluster.RunAsync("main", "CREATE TABLE t AS SELECT 'main' AS a");
            await NoteAsync(_lines[0], State.Empty.Add("main", "main"));
            for (var step = 0; step < stepCount; step++)
            {
                var line = _lines[random.Next(_lines.Count)];
                await (
                    random.Next(100) switch
                    {
                        < 25 => WriteAsync(line),
                        < 40 => ReuseNameAsync(line),
                        < 45 => KillAsync(line),
                        < 53 => RollBackAsync(line),
                        < 60 => BranchAsync(line),
                        < 70 => DamageAsync(),
                        < 88 => RestoreAsync(line, inPlace: false),
                        _ => RestoreAsync(line, inPlace: true),
                    }
                );
            }

            await LoseAllAsync();
        }
        catch (Exception e)
        {
            var logs = string.Concat(_lines.Select(line => line.Cluster.Processes.Logs));
            throw new InvalidOperationException($"The drill has failed after these steps:\n{string.Join('\n', _steps)}\n{logs}", e);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var line in _lines)
        {
            await line.Cluster.DisposeAsync();
        }
    }

    private static string TenantOf(string rows) => rows.Split(' ')[0];

    private static async Task NoteAsync(Line line, State state) =>
        line.Points = line.Points.Add(new(await line.Cluster.IndexAsync(), await BackedUpCluster.NowAsync(), state, line.Cluster));

    private T Pick<T>(IEnumerable<T> items) => items.ToList() is var all ? all[random.Next(all.Count)] : default!;

    private void Count(string what, string detail = "")
    {
        counts[what] = counts.TryGetValue(what, out var count) ? count + 1 : 1;
        _steps.Add($"{DateTimeOffset.UtcNow:T} {what} {detail}");
    }

    private async Task WriteAsync(Line line)
    {
        var (name, value) = (Pick(line.State.Keys), $"v{++_number}");
        await line.Cluster.RunAsync(name, $"INSERT INTO t VALUES ('{value}')");
        await NoteAsync(line, line.State.SetItem(name, $"{line.State[name]} {value}"));
        Count("write", $"{name} {value} at {line.Points[^1].Index}");
    }

    private async Task ReuseNameAsync(Line line)
    {
        var (name, tenant) = (Pick(_tenantNames), $"tenant{++_number}");
        if (line.State.ContainsKey(name))
        {
            await line.Cluster.RunAsync("main", $"DROP DATABASE {name}");
            await NoteAsync(line, line.State.Remove(name));
            Count("drop", name);
        }

        if (random.Next(4) > 0)
        {
            _tokens[tenant] = await line.Cluster.CreateTenantAsync(name, tenant);
            await NoteAsync(line, line.State.Add(name, tenant));
            Count("create", $"{name} {tenant} at {line.Points[^1].Index}");
        }
    }

    private async Task KillAsync(Line line)
    {
        var node = Pick(line.Cluster.Processes.Nodes);
        node.Kill();
        await ResumeAsync(line, () => line.Cluster.Processes.RestartAsync(node));
        Count("kill");
    }

    /// <summary>Starts nodes, and waits until the master has all committed entries, so that its status gives the next point.</summary>
    private static async Task ResumeAsync(Line line, Func<Task> start)
    {
        await start();
        await line.Cluster.Processes.WaitUntilAsync("the cluster works", async () =>
            (await line.Cluster.SendAsync("main", "SELECT 1")).IsOk
        );
    }

    /// <summary>Takes a snapshot of the directories, or puts the last one back.</summary>
    private async Task RollBackAsync(Line line)
    {
        var (cluster, copy) = (line.Cluster, Path.Combine(line.Cluster.Processes.Folder, "snapshot"));
        if (line.Snapshot is not { } snapshot)
        {
            cluster.Kill();
            cluster.CopyDirectories(to: copy);
            line.Snapshot = line.Points;
            await ResumeAsync(line, () => cluster.StartAsync());
            Count("snapshot");
            return;
        }

        await WriteAsync(line);
        await cluster.WaitUntilBackedUpAsync();
        await cluster.WaitUntilArchivedAsync();
        var abandoned = await cluster.TimelineAsync();
        cluster.Kill();
        cluster.CopyDirectories(from: copy);
        (line.Points, line.Snapshot, _isForked) = (snapshot, null, true);
        await ResumeAsync(line, () => cluster.StartAsync());

        // This write usually comes before the new timeline.
        await WriteAsync(line);
        await cluster.Processes.WaitUntilAsync("there is a new timeline", async () => await cluster.TimelineAsync() != abandoned);
        await cluster.WaitUntilBackedUpAsync();
        Count("old directories", $"{abandoned} to {await cluster.TimelineAsync()}");
    }

    /// <summary>Starts another cluster from a recent point of a running one, with the same options.</summary>
    private async Task BranchAsync(Line line)
    {
        await line.Cluster.WaitUntilArchivedAsync();
        var (point, timeline) = (Pick(line.Points.TakeLast(3)), await line.Cluster.TimelineAsync());
        if (
            point.Cluster != line.Cluster
            || await PredictAsync(timeline, point.Index) is not { } except
            || except.Overlaps(["main", "tokens.json"])
        )
        {
            return;
        }

        // Otherwise its backup might expire before it is read.
        if (DateTimeOffset.UtcNow - DateTimeOffset.Parse(point.Time, null) > TimeSpan.FromSeconds(20))
        {
            return;
        }

        var branch = new Line(BackedUpCluster.Create(place, nodeCount), line.Points.GetRange(0, line.Points.IndexOf(point) + 1));
        _lines.Add(branch);
        Count("branch", $"from {timeline} at {point.Index}, except {string.Join(' ', except)}");
        await ResumeAsync(branch, () =>
            branch.Cluster.StartAsync("--restore-from", place.Backups, "--timeline", timeline, "--at", $"{point.Index}")
        );
        var state = await RequireStateAsync(branch.Cluster, point.State, except);
        foreach (var omitted in point.State.Keys.Except(state.Keys))
        {
            // As the documentation advises, before the name is given to another tenant.
            await branch.Cluster.Master.DeleteAsync($"/tokens/{TenantOf(point.State[omitted])}");
        }

        await NoteAsync(branch, state);
        await branch.Cluster.WaitUntilBackedUpAsync();
        await WriteAsync(line);
        await line.Cluster.WaitUntilArchivedAsync();
        _isForked = true;
        if (_lines.Count > 2)
        {
            var retired = Pick(_lines);
            _lines.Remove(retired);
            await retired.Cluster.DisposeAsync();
        }
    }

    private async Task DamageAsync()
    {
        var kind = Pick(["backups/objects/distdb-", "backups/objects/distdb-", "backups/distdb-", "log/distdb-log-"]);
        var names = (await place.ListAsync(kind)).FindAll(name => !name.Contains("-end-"));
        if (names.Count == 0)
        {
            // The first segment has not been closed yet, or the only backup was deleted.
            return;
        }

        var (name, fault, position) = (Pick(names), random.Next(4), random.NextDouble());

        // A restore needs at least one segment of its timeline, even for the entry of a backup.
        fault =
            fault == 0 && name.StartsWith("log/", StringComparison.Ordinal) && names.Count(other => other[..50] == name[..50]) < 5
                ? 1
                : fault;
        _isDamaged = true;
        await place.DamageAsync(name, content =>
        {
            // Most of a small SQLite file is unused.
            var used = content.Index().Where(one => one.Item != 0).ToList();
            if (fault > 1 && used.Count > 0)
            {
                content[used[(int)(position * used.Count)].Index] ^= 4;
            }

            return fault == 0 ? null
                : fault == 1 ? content[..(int)(position * content.Length)]
                : content;
        });
        Count("damage", $"{name} {fault} {position}");
    }

    /// <summary>Restores a database as of a random point of the cluster's history.</summary>
    /// <param name="line">The cluster and its history.</param>
    /// <param name="inPlace">Whether it gets its own name and its tokens.</param>
    private async Task RestoreAsync(Line line, bool inPlace)
    {
        var (cluster, point) = (line.Cluster, Pick(line.Points.TakeLast(random.Next(2) == 0 ? 8 : 1000)));
        var (name, timeline) = (Pick(point.State.Keys), await cluster.TimelineAsync());
        var (target, rows, byIndex) = (inPlace ? name : Scratch, point.State[name], point.Cluster == cluster && random.Next(4) > 0);
        await cluster.WaitUntilArchivedAsync();
        string[] arguments =
        [
            .. (string[])["restore", target, "--source", name, "--replace", "--at", byIndex ? $"{point.Index}" : point.Time],
            .. inPlace ? ["--tokens"] : (string[])[],
            .. random.Next(2) == 0 ? ["--from", place.Backups, "--archive", place.Archive] : (string[])[],
        ];

        // Backups are made and expire meanwhile, so a prediction counts only if it is the same afterwards.
        var before = await IsRestorableAsync();
        var result = await cluster.ToolAsync(arguments);
        var predicted = before == await IsRestorableAsync() ? before : null;
        var isOtherTenant = inPlace && line.State.TryGetValue(name, out var current) && TenantOf(current) != TenantOf(rows);
        var what = $"{string.Join(' ', arguments)} on {timeline}: {result.Error}";
        if (result.ExitCode != ExitCode.Success)
        {
            Count(isOtherTenant ? "refused for another tenant" : "refused", what);
            result.Error.Should().Contain("Nothing was restored");
            (predicted == true && !isOtherTenant).Should().BeFalse("the check has predicted a success");
            await RequireStateAsync(cluster, line.State, except: []);
        }
        else
        {
            Count(
                byIndex ? "restored to an entry"
                    : point.Cluster == cluster ? "restored to a time"
                    : "restored from an ancestor",
                what
            );
            (predicted == false || isOtherTenant).Should().BeFalse("the restore had to be refused");
            (await cluster.ReadAsync(target)).Should().Be(rows);
            await NoteAsync(line, inPlace ? line.State.SetItem(name, rows) : line.State);
            await RequireStateAsync(cluster, line.State, except: []);
        }

        if (predicted is not null)
        {
            Count($"predicted {(predicted == true ? "success" : "refusal")}");
        }

        async Task<bool?> IsRestorableAsync() =>
            byIndex
                ? await PredictAsync(timeline, point.Index) is { } except && !except.Overlaps(inPlace ? [name, "tokens.json"] : [name])
                : null;
    }

    /// <summary>
    /// Starts a cluster without naming a timeline. It must refuse if there are branches, and otherwise have the latest rows.
    /// </summary>
    private async Task LoseAllAsync()
    {
        var last = _lines[0];
        await last.Cluster.WaitUntilArchivedAsync();
        _lines.ForEach(line => line.Cluster.Kill());
        if (!_isForked && _isDamaged)
        {
            return;
        }

        var next = BackedUpCluster.Create(place, nodeCount);
        _lines.Add(new(next, []));
        next.Processes.Nodes.ToList().ForEach(node => node.Start("--restore-from", place.Backups));
        if (_isForked)
        {
            await next.Processes.WaitUntilAsync("the restore is refused", () => next.Processes.Logs.Contains("branches of history"));
            Count("disaster with branches");
            return;
        }

        await next.Processes.WaitUntilReadyAsync();
        await RequireStateAsync(next, last.State, except: []);
        Count("disaster without branches");
    }

    /// <summary>Asks the check which databases cannot be restored to an entry; null if none can.</summary>
    private async Task<HashSet<string>?> PredictAsync(string timeline, long index)
    {
        var result = await place.CheckAsync("--json", "--timeline", timeline);
        if (_isDamaged && result.Error.Contains("There is no backup"))
        {
            // The drill has deleted the only list, and the next backup is not due yet.
            result.ExitCode.Should().NotBe(ExitCode.Success);
            return null;
        }

        result.Output.Should().StartWith("{", result.Error);
        var report = JsonSerializer.Deserialize<BackupCheckReport>(result.Output, Json)!;
        (result.ExitCode == ExitCode.Success).Should().Be(report.Problems.Count == 0);
        (_isDamaged ? [] : report.Problems).Should().BeEmpty();
        var ranges = report.Timelines.SelectMany(one => one.Ranges);
        return ranges.SingleOrDefault(range => range.FirstIndex <= index && index <= range.LastIndex)?.Except.ToHashSet();
    }

    private static JsonSerializerOptions Json { get; } = new() { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };

    /// <summary>Compares all databases with the model, and checks that each opens only to the token of its tenant.</summary>
    /// <param name="cluster">The cluster whose databases are read.</param>
    /// <param name="state">The rows that the model expects.</param>
    /// <param name="except">The databases that may be missing.</param>
    /// <returns>The state without the missing ones.</returns>
    private async Task<State> RequireStateAsync(BackedUpCluster cluster, State state, HashSet<string> except)
    {
        var listed = (await cluster.Master.GetAsync("/databases")).Json.GetProperty("databases").EnumerateArray();
        var names = listed.Select(database => database.GetProperty("name").GetString()!).Except(["history_query", Scratch]).ToList();
        state = state.RemoveRange(except.Except(names));
        names.Should().BeEquivalentTo(state.Keys);
        foreach (var (name, rows) in state)
        {
            (await cluster.ReadAsync(name)).Should().Be(rows);
            foreach (var (tenant, token) in _tokens)
            {
                (await cluster.SendAsync(name, "SELECT a FROM t", token))
                    .IsOk.Should()
                    .Be(tenant == TenantOf(rows), $"{tenant} reads {name}");
            }
        }

        return state;
    }

    /// <summary>The rows of all databases at some moment, which is entry <c>Index</c> in the log of <c>Cluster</c>.</summary>
    private sealed record Point(long Index, string Time, State State, BackedUpCluster Cluster);

    /// <summary>A running cluster, and its history, which begins with that of its ancestors.</summary>
    private sealed class Line(BackedUpCluster cluster, ImmutableList<Point> points)
    {
        public BackedUpCluster Cluster => cluster;

        public ImmutableList<Point> Points { get; set; } = points;

        /// <summary>The history in the copy of its directories; null without one.</summary>
        public ImmutableList<Point>? Snapshot { get; set; }

        public State State => Points[^1].State;
    }
}
