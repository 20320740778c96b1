using System.Globalization;
using DistDb.Node.Backups.Archive;
using DistDb.Tests.Support;
using static DistDb.Tests.System.Backups.ExtendedNode;

namespace DistDb.Tests.System.Backups;

/// <summary>A random history is restored to random times in another cluster, and compared with the states that were recorded.</summary>
[Trait("Suite", "large")]
public sealed class RandomRestoreTests(ExtendedNode shared) : IClassFixture<ExtendedNode>, IDisposable
{
    private const int StepCount = 80;
    private const int RestoreCount = 5;

    private static readonly string[] _names = ["main", "a", "draft", "b-1"];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-random-restore-");

    // For each existing database, the steps that have not been executed.
    private readonly Dictionary<string, Queue<string>> _steps = [];

    public static TheoryData<int> Seeds => [.. TestSize.Seeds(small: 2, large: 5)];

    private string Backups => _folder.CreateSubdirectory("backups").FullName;

    private string Archive => Path.Combine(_folder.FullName, "archive");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Every_time_has_its_recorded_state(int seed)
    {
        var random = new Random(seed);
        List<(DateTimeOffset Time, Dictionary<string, List<string>> State)> points = [];
        string[] options = ["--extensions", shared.Extensions, "--archive", Archive];
        await using (var cluster = await ProcessCluster.StartAsync(0, [.. options, "--archive-every", "1s"]))
        {
            _steps["main"] = Shuffle(random);
            await RunToolAsync(cluster.Master, "backup", "--to", Backups);
            for (var step = 1; step <= StepCount; step++)
            {
                await StepAsync(cluster.Master, random);
                var state = await ReadAsync(cluster.Master);
                var time = DateTimeOffset.UtcNow;
                points.Add((time, state));

                // Twice, the cluster is idle until its archive records that. Otherwise, the next entry needs another millisecond.
                var isIdle = step % (StepCount / 2) == 0;
                await cluster.WaitUntilAsync("the time has passed", () =>
                    isIdle
                        ? Directory.Exists(Archive)
                            && Directory.GetFiles(Archive).Any(f => LogEnd.TryParse(f)?.TimeMs > time.ToUnixTimeMilliseconds())
                        : DateTimeOffset.UtcNow > time.AddMilliseconds(1)
                );
            }
        }

        foreach (var (time, state) in random.GetItems(points.ToArray(), RestoreCount).Append(points[^1]))
        {
            foreach (var name in (await NamesAsync(shared.Node)).Where(name => name != "main"))
            {
                await ChangeAsync(shared.Node, $"DROP DATABASE \"{name}\"");
            }

            var at = time.ToOffset(TimeSpan.FromHours(random.Next(-8, 9)))
                .ToString("yyyy-MM-dd HH:mm:ss.ffffffzz", CultureInfo.InvariantCulture);
            string[] restore = ["restore", "--from", Backups, "--at", at, "--replace", .. options];
            await RunToolAsync(shared.Node, restore);
            var source = random.GetItems([.. state.Keys], 1)[0];
            await RunToolAsync(shared.Node, [.. restore, "copy", "--source", source]);

            (await ReadAsync(shared.Node))
                .Should()
                .BeEquivalentTo(new Dictionary<string, List<string>>(state) { ["copy"] = state[source] }, o => o.WithStrictOrdering());
        }
    }

    private static Queue<string> Shuffle(Random random) => new(OddContent.Scripts.Values.OrderBy(_ => random.Next()).SelectMany(s => s));

    private static async Task<List<string>> NamesAsync(ProcessNode node)
    {
        var databases = (await node.GetAsync("/databases")).Json.GetProperty("databases").EnumerateArray();
        return [.. databases.Select(d => d.GetProperty("name").GetString()!).Where(name => name != "history_query")];
    }

    private static async Task<Dictionary<string, List<string>>> ReadAsync(ProcessNode node)
    {
        Dictionary<string, List<string>> state = [];
        foreach (var name in await NamesAsync(node))
        {
            state[name] = await OddContent.ReadAsync(node, name);
        }

        return state;
    }

    private async Task StepAsync(ProcessNode node, Random random)
    {
        var name = _names[random.Next(_names.Length)];
        var kind = random.Next(20);
        if (!_steps.TryGetValue(name, out var steps))
        {
            await ChangeAsync(node, $"CREATE DATABASE \"{name}\" {(kind < 5 ? "WITH foreign_keys = off" : "")}");
            _steps[name] = Shuffle(random);
        }
        else if (kind < 2 && name != "main")
        {
            await ChangeAsync(node, $"DROP DATABASE \"{name}\"");
            _steps.Remove(name);
        }
        else if (kind == 2)
        {
            await RunToolAsync(node, "backup", "--to", Backups, "--force");
        }
        else if (kind == 3)
        {
            // The history also contains restores, which create or replace a database.
            var (file, target) = (Path.Combine(_folder.FullName, "one.db"), _names[random.Next(_names.Length)]);
            await RunToolAsync(node, "backup", name, "--to", file, "--force");
            await RunToolAsync(node, "restore", target, "--from", file, "--replace");
            _steps[target] = new(steps);
        }
        else if (kind > 7 && steps.TryDequeue(out var step))
        {
            // ALTER TABLE rejects a schema with broken views, unless it behaves as in old versions.
            await OddContent.RunAsync(node, name, $"PRAGMA legacy_alter_table = ON && {step}");
        }
        else
        {
            await OddContent.RunAsync(
                node,
                name,
                "CREATE TABLE IF NOT EXISTS n(a, b) && INSERT INTO n VALUES (random(), unixepoch('subsec'))"
            );
        }
    }
}
