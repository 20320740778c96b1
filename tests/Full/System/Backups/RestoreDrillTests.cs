using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Backups;

/// <summary>Runs the <see cref="RestoreDrill"/> with new seeds for some minutes.</summary>
public abstract class RestoreDrillTests(ITestOutputHelper output, bool inBucket)
{
    [Fact]
    [Trait("Suite", "large")]
    public async Task Every_restore_gives_the_rows_of_the_model_or_a_predicted_refusal()
    {
        var (started, seed) = (Stopwatch.StartNew(), TestSize.Seed + (inBucket ? 1 : 0));
        SortedDictionary<string, int> counts = [];
        do
        {
            output.WriteLine($"seed {seed}");
            await using var place = new BackupPlace { Interval = "3s", Options = ["--backup-keep", "20", "--archive-prune"] };
            await (inBucket ? place.UseBucketAsync() : Task.CompletedTask);
            if (seed % 2 == 0)
            {
                place.UseKey();
            }

            await using var drill = new RestoreDrill(place, new(seed), nodeCount: seed % 3 == 0 ? 2 : 0, counts);
            await drill.RunAsync(stepCount: 80);
            seed++;
        } while (started.Elapsed < TimeSpan.FromMinutes(TestSize.Of(small: 0, large: 3, longest: 20)));

        output.WriteLine(string.Join('\n', counts.Select(count => $"{count.Value, 6} {count.Key}")));
        counts.Keys.Should().Contain("predicted success");
    }

    // Separate classes, so that they run at the same time.
    public sealed class InFolder(ITestOutputHelper output) : RestoreDrillTests(output, inBucket: false);

    public sealed class InBucket(ITestOutputHelper output) : RestoreDrillTests(output, inBucket: true);
}
