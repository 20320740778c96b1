using System.Text.Json.Nodes;
using DistDb.Node.Commands;

namespace DistDb.Tools.Migrate;

/// <summary>The result of a run that has ended, as text or JSON.</summary>
internal sealed class MigrationReport
{
    private readonly MigrationRun _run;
    private readonly MigrationFolder _folder;
    private readonly MigrationMode _mode;

    // The databases without an error for each number of applied files, the newest version first.
    private readonly List<IGrouping<int, DatabaseState>> _versions;

    // How the schema of a database differs from the most common one of its version.
    private readonly Dictionary<DatabaseState, List<string>> _differences = [];

    /// <summary>Groups the databases, and compares their schemas.</summary>
    public MigrationReport(MigrationRun run, MigrationFolder folder, MigrationMode mode)
    {
        (_run, _folder, _mode) = (run, folder, mode);
        _versions =
        [
            .. run
                .States.Where(state => state is { AppliedCount: not null, Error: null, IsDropped: false })
                .GroupBy(state => state.AppliedCount!.Value)
                .OrderByDescending(version => version.Key),
        ];
        foreach (var version in _versions)
        {
            var schemas = version.GroupBy(state => state.Schema!).OrderByDescending(schema => schema.Count()).ToList();
            foreach (var schema in schemas.Skip(1))
            {
                var differences = schema.Key.CompareWith(schemas[0].Key).ToList();
                foreach (var state in schema)
                {
                    _differences[state] = differences;
                }
            }
        }
    }

    /// <summary>Whether a database has failed, or its schema differs.</summary>
    public bool HasProblems => _differences.Count > 0 || _run.States.Any(state => state.Error is not null);

    /// <summary>Returns one JSON object with all databases.</summary>
    public string ToJson() =>
        new JsonObject
        {
            ["databases"] = new JsonArray([
                .. _run.States.Select(state => new JsonObject
                {
                    ["name"] = state.Name,
                    ["state"] = Classify(state),
                    ["version"] = state.Version,
                    ["pending"] = state.IsMismatch ? null : _folder.Files.Count - state.AppliedCount,
                    ["error"] = state.Error,
                    ["differences"] = new JsonArray([.. _differences.GetValueOrDefault(state, []).Select(text => JsonValue.Create(text))]),
                    ["losses"] = new JsonArray([
                        .. state.Losses.Select(loss => new JsonObject
                        {
                            ["table"] = loss.Table,
                            ["dropped"] = loss.IsDropped,
                            ["rows"] = loss.RowCount,
                        }),
                    ]),
                }),
            ]),
            ["moved"] = new JsonArray([.. _run.Moved.Select(name => JsonValue.Create(name))]),
        }.ToJsonString();

    /// <summary>Returns the lines for a person. They name every database that has a problem.</summary>
    public IEnumerable<string> ToLines()
    {
        foreach (var version in _mode == MigrationMode.Status ? _versions : [])
        {
            var (name, pending) = (_folder.Files.ElementAtOrDefault(version.Key - 1)?.Record.Name, _folder.Files.Count - version.Key);
            yield return $"{name ?? "No migration"} ({(pending == 0 ? "up to date" : $"{Count(pending, "file")} pending")}), "
                + $"{Count(version.Count(), "database")}: {NameList.Abbreviate([.. version.Select(state => state.Name)])}";
            foreach (var others in version.Where(_differences.ContainsKey).GroupBy(state => _differences[state]))
            {
                yield return $"  Another schema in {Names(others)}: {string.Join("; ", others.Key)}";
            }
        }

        foreach (var failed in _run.States.Where(state => state.Error is not null).GroupBy(state => state.Error))
        {
            yield return failed.Key!;
            yield return $"  {Count(failed.Count(), "database")}: {Names(failed)}";
        }

        var losses = _run.States.SelectMany(state => state.Losses, (state, loss) => (state.Name, Loss: loss));
        foreach (var same in losses.GroupBy(one => (one.Loss.Table, one.Loss.IsDropped)))
        {
            yield return $"The table {same.Key.Table} would {(same.Key.IsDropped ? "be dropped, with" : "lose")} "
                + $"{Count(same.Sum(one => one.Loss.RowCount), "row")} in {Count(same.Count(), "database")}: "
                + NameList.Abbreviate([.. same.Select(one => one.Name)]);
        }

        if (_run.Moved.Count > 0)
        {
            yield return $"These databases have moved to another cluster, so run the command there too: {NameList.Abbreviate(_run.Moved)}";
        }

        var counts = _run.States.CountBy(Classify).OrderBy(count => count.Key, StringComparer.Ordinal).ToDictionary();
        yield return $"{Count(_run.States.Count, "database")}: "
            + string.Join(", ", counts.Select(count => FormattableString.Invariant($"{count.Value:N0} {count.Key.Replace('_', ' ')}")))
            + (_mode == MigrationMode.Check ? ". Nothing was changed." : ".");
        if (_mode == MigrationMode.Apply && HasProblems)
        {
            yield return _run.IsFolderChanged || (!_run.KeepsGoing && _run.States.Any(state => state.IsMismatch))
                ? "The run has stopped, because the directory does not match what was applied. --status lists all such databases."
                : "Each file was applied completely or not at all. Fix the cause, and run the command again. --check finds all "
                    + "databases that would fail.";
        }
    }

    private static string Count(long count, string what) => FormattableString.Invariant($"{count:N0} {what}{(count == 1 ? "" : "s")}");

    private static string Names(IEnumerable<DatabaseState> states) => string.Join(", ", states.Select(state => state.Name));

    /// <summary>The database's <c>state</c> in JSON.</summary>
    private string Classify(DatabaseState state) =>
        state switch
        {
            { IsDropped: true } => "dropped",
            { IsMismatch: true } => "refused",
            { Error: not null } => _mode == MigrationMode.Check ? "would_fail" : "failed",
            { AppliedCount: null } => "not_read",
            { HasSucceeded: true } when _mode == MigrationMode.Baseline => "recorded",
            { HasSucceeded: true } => _mode == MigrationMode.Check ? "would_succeed" : "migrated",
            _ => _run.IsPending(state) ? "pending" : "up_to_date",
        };
}
