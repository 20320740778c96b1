using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Database;

/// <summary>
/// Runs the scripts in <c>tests/Fixtures/effects</c>, and compares each effect with the one that is recorded there (see
/// <see cref="EffectScript"/> for the format). Logs, archives and the nodes of the previous release depend on these effects, so a write
/// that has succeeded must keep its effect, unless the change is enabled by a new <see cref="ProtocolVersion"/>.
/// <para>After adding lines to a script, record their effects with <c>RECORD_EFFECTS=1 dotnet test --filter RecordedEffects</c>.</para>
/// </summary>
public sealed class RecordedEffectsTests
{
    /// <summary>A log names its SQLite, so each version may have other effects. This line follows where the current one differs.</summary>
    private const string CurrentPrefix = "    SQLite 3.55 ";

    private static readonly string _folder = Repository.Fixture("effects");

    public static TheoryData<string> Scripts => [.. Directory.GetFiles(_folder).Select(path => Path.GetFileName(path)).Order()];

    [Theory]
    [MemberData(nameof(Scripts))]
    public void Writes_have_their_recorded_effects(string script)
    {
        var path = Path.Combine(_folder, script);
        var recorded = File.ReadAllLines(path);

        var commands = recorded.Where(line => !line.StartsWith(CurrentPrefix, StringComparison.Ordinal)).ToList();
        var actual = EffectScript
            .Run(commands, SqliteLibrary.Included[1])
            .Zip(EffectScript.Run(commands, SqliteLibrary.Bundled))
            .SelectMany(lines => lines.First == lines.Second ? [lines.First] : (string[])[lines.First, CurrentPrefix + lines.Second.Trim()])
            .ToList();

        if (Environment.GetEnvironmentVariable("RECORD_EFFECTS") == "1")
        {
            File.WriteAllText(path, string.Join('\n', actual) + '\n');
            return;
        }

        // Only the first difference matters, because each effect depends on the earlier ones.
        var line = recorded.Zip(actual).TakeWhile(lines => lines.First == lines.Second).Count();
        actual
            .ElementAtOrDefault(line)
            .Should()
            .Be(recorded.ElementAtOrDefault(line), "line {0} of {1} follows {2}", line + 1, script, recorded.ElementAtOrDefault(line - 1));
    }
}
