using System.Globalization;
using System.IO.Hashing;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>
/// Executes a script of <see cref="RecordedEffectsTests"/> on a leader, and replays each entry on a follower. A command has the form
/// <c>verb options: SQL</c>. Further statements of the same write follow as <c>and: SQL</c>, and its effect as <c>=> effect</c>.
/// <code>
/// case PROTOCOL: NAME   begins with empty databases, whose entries have this protocol version
/// write, transaction    a write; it ends its entry, unless it has the option "batch"
/// begin                 begins an interactive transaction, which "step", "describe" and "commit" continue
/// check                 the hashes of the content, the change feed and the stored results
/// </code>
/// </summary>
internal sealed class EffectScript : IDisposable
{
    private const string EffectPrefix = "    => ";
    private const string FurtherPrefix = "  and: ";

    private readonly TestDatabase _leader;
    private readonly TestDatabase _follower;
    private readonly int _protocol;
    private LeaderEntry? _entry;
    private TransactionJournal? _transaction;
    private SessionCounters? _counters;

    private EffectScript(int protocol, SqliteLibrary library)
    {
        _protocol = protocol;
        _leader = new(new() { Library = library }) { ChangesBytesMax = 1 << 20 };
        _follower = new(new() { Library = library });
    }

    /// <summary>Returns the lines of a script with the effects that its commands have now.</summary>
    public static List<string> Run(IEnumerable<string> script, SqliteLibrary library)
    {
        Queue<string> lines = new(script.Where(line => !line.StartsWith(EffectPrefix, StringComparison.Ordinal)));
        List<string> output = [];
        EffectScript? current = null;
        try
        {
            while (lines.TryDequeue(out var line))
            {
                output.Add(line);
                if (line is "" or ['#', ..])
                {
                    continue;
                }

                var parts = line.Split(": ", 2);
                List<string> statements = [.. parts[1..]];
                while (lines.TryPeek(out var next) && next.StartsWith(FurtherPrefix, StringComparison.Ordinal))
                {
                    output.Add(lines.Dequeue());
                    statements.Add(next[FurtherPrefix.Length..]);
                }

                var words = parts[0].Split(' ');
                if (words is ["case", var protocol])
                {
                    current?.Dispose();
                    current = new(int.Parse(protocol, CultureInfo.InvariantCulture), library);
                }
                else if (current!.Execute(words[0], words[1..], [.. statements.Select(sql => TestDatabase.Sql(sql))]) is { } effect)
                {
                    output.Add(EffectPrefix + effect);
                }
            }

            return output;
        }
        catch (Exception e)
        {
            throw new InvalidOperationException($"The script has failed at:\n{string.Join('\n', output.TakeLast(10))}", e);
        }
        finally
        {
            current?.Dispose();
        }
    }

    public void Dispose()
    {
        _leader.Dispose();
        _follower.Dispose();
    }

    private static WriteRights RightsOf(string[] options) =>
        new(MayChangeSchema: !options.Contains("not-master"), options.Contains("read-token") ? TokenRole.Read : TokenRole.Admin)
        {
            Interruption = new(canceled: options.Contains("interrupted")),
        };

    private static string? KeyOf(string[] options) => options.FirstOrDefault(o => o.StartsWith("key=", StringComparison.Ordinal))?[4..];

    private static string Describe(Failure failure) =>
        $"{failure.Code}{failure.SqliteCode:' '0}{failure.StatementIndex:' in statement '0}{Describe(failure.Counters)}";

    private static string Describe(SessionCounters? counters) =>
        counters is null ? "" : $", counters {counters.LastInsertRowid}/{counters.Changes}";

    private static string Describe(WriteEffect effect) => $"rows {effect.RowsAffected}, id {effect.LastInsertId}, hash {effect.Hash:x16}";

    private static string Describe(IReadOnlyList<StatementResult> results)
    {
        var writer = new WireWriter();
        StatementResultCodec.Write(writer, results);
        return $"results {XxHash32.HashToUInt32(writer.Written.Span):x8}";
    }

    private static string HashesOf(TestDatabase database)
    {
        using var file = PlainSqlite.Open(database.Path);
        var stored = PlainSqlite.Texts(file, "SELECT key || hex(fingerprint) || hex(results) FROM _distdb_requests ORDER BY key");
        return $"content {ContentHash.Of(database.Path)[..16]}, changes {ContentHash.OfChanges(database.Path)[..16]}, "
            + $"stored results {XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(string.Concat(stored))):X8}";
    }

    /// <returns>The effect; null if the command has none.</returns>
    private string? Execute(string verb, string[] options, Statement[] statements)
    {
        switch (verb)
        {
            case "write" or "transaction":
                return EndEntry(options, Write(verb == "transaction", options, statements));
            case "begin":
                _counters = options.Contains("no-counters") ? null : new(7, 3);
                var rules = new TransactionRules
                {
                    WithoutForeignKeys = options.Contains("no-foreign-keys"),
                    HidesIds = options.Contains("hides-ids"),
                    HidesRowids = options.Contains("hides-rowids"),
                };
                _transaction = new(new(Guid.Empty, TestDatabase.StartMs, Seed: 5), rules);
                return null;
            case "step" or "describe" or "commit" when _transaction is null:
                return "no transaction";
            case "step" or "describe":
                return Step(verb == "describe", RightsOf(options), statements.Single() with { Counters = _counters });
            case "commit":
                return EndEntry(options, Commit(options));
            case "check":
                var hashes = HashesOf(_leader);
                HashesOf(_follower).Should().Be(hashes);
                return hashes;
            default:
                throw new FormatException($"Unknown command \"{verb}\".");
        }
    }

    private string Write(bool isTransaction, string[] options, Statement[] statements)
    {
        statements[0] = statements[0] with { Counters = options.Contains("counters") ? new(7, 3) : null };
        var command = new WriteCommand
        {
            Statements = statements,
            IsTransaction = isTransaction,
            IdempotencyKey = KeyOf(options),
            WithoutForeignKeys = options.Contains("no-foreign-keys"),
        };
        return OpenEntry().Execute(command, RightsOf(options)) switch
        {
            WriteOutcome.Succeeded done => $"{Describe(done.Effect)}, {Describe(done.Results)}, {done.Summary!.Operation}",
            WriteOutcome.Duplicate known => $"duplicate of entry {known.Index}, {Describe(known.Results)}",
            var failed => Describe(((WriteOutcome.Failed)failed).Failure),
        };
    }

    private string Step(bool isDescribed, WriteRights rights, Statement statement)
    {
        var (result, failure, isOver) = isDescribed
            ? _leader.Writer.Steps.Describe(_transaction!, statement, rights, Timeout.InfiniteTimeSpan)
            : _leader.Writer.Steps.Step(_transaction!, statement, rights, Timeout.InfiniteTimeSpan);
        _counters = result?.Counters ?? failure?.Counters ?? _counters;
        _transaction = isOver ? null : _transaction;
        return failure is null
            ? $"rows {result!.RowsAffected}, id {result.LastInsertId}{Describe(result.Counters)}, {Describe([result])}"
            : Describe(failure) + (isOver ? ", rolled back" : "");
    }

    private string Commit(string[] options)
    {
        var (transaction, entry, rights) = (_transaction!, OpenEntry(), RightsOf(options));
        _transaction = null;
        if (_leader.Writer.Confirm(transaction, rights, Timeout.InfiniteTimeSpan) is { } conflict)
        {
            return Describe(conflict);
        }

        if (!transaction.HasWritten)
        {
            return "nothing to commit";
        }

        var commit = new WriteCommand
        {
            Statements = transaction.LoggedStatements,
            IsTransaction = true,
            Interactive = transaction.Context,
            IdempotencyKey = KeyOf(options),
            WithoutForeignKeys = transaction.Rules.WithoutForeignKeys,
        };
        var outcome = entry.Execute(commit, rights with { Expected = transaction.Effect });
        return outcome is WriteOutcome.Succeeded done ? Describe(done.Effect) : Describe(((WriteOutcome.Failed)outcome).Failure);
    }

    private LeaderEntry OpenEntry() => _entry ??= new(_leader.Writer, _leader.NextEntry() with { Protocol = _protocol });

    /// <summary>Commits the open entry on both databases, unless more writes follow. The option "discard" rolls it back.</summary>
    private string EndEntry(string[] options, string effect)
    {
        if (options.Contains("batch"))
        {
            return effect;
        }

        (var entry, _entry) = (_entry!, null);
        if (entry.Writes.Count == 0 || options.Contains("discard"))
        {
            _leader.Writer.Rollback();
            return effect;
        }

        _leader.Writer.Commit();
        entry.ReplayOn(_follower.Writer);
        _follower.Writer.Commit();
        return effect;
    }
}
