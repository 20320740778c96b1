using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>A SQL statement from a client: its text and parameters.</summary>
/// <param name="Sql">The text; not validated here, but by the database.</param>
internal sealed record Statement(string Sql, StatementParameters Parameters)
{
    /// <summary>
    /// The counters before it; null to continue with those of the previous statement of its write. If no statement of a write has any,
    /// they begin at 0 and 1, and results do not contain them.
    /// </summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>
    /// The number of rows that it must return or, if it has no columns, change; null for any. Otherwise its transaction fails.
    /// </summary>
    public long? ExpectedRows { get; init; }

    /// <summary>For a write from an outbox, the values that its client was told; null for any. Otherwise the leader rejects it.</summary>
    public GeneratedKeys? ExpectedKeys { get; init; }

    /// <summary>For an UPDATE or DELETE from an outbox, the rows that its client was told. With fewer, the leader rejects it.</summary>
    public long ChangedRowsMin { get; init; }

    /// <summary>The parameters whose values come from earlier results. In <see cref="Parameters"/>, they are NULL.</summary>
    public IReadOnlyList<ParameterReference> References { get; init; } = [];

    /// <summary>Its step in an import of rows; null for an ordinary statement.</summary>
    public ImportPart? Import { get; init; }

    /// <summary>The statement without the expectations that an outbox has added.</summary>
    public Statement WithoutTentativeResult() => this with { ExpectedKeys = null, ChangedRowsMin = 0 };

    /// <summary>The beginning of a SQL text, in quotes, for errors.</summary>
    public static string Quote(string sql)
    {
        const int LengthMax = 200;
        return sql.Length <= LengthMax ? $"\"{sql}\"" : $"\"{string.Concat(sql.EnumerateRunes().Take(LengthMax))}...\"";
    }
}

/// <summary>
/// The values of a statement's parameters: by position for <c>?</c>, or by name for <c>:name</c>, <c>@name</c>, <c>$name</c>.
/// </summary>
internal sealed class StatementParameters
{
    private StatementParameters(IReadOnlyList<SqlValue>? positional, IReadOnlyDictionary<string, SqlValue>? named)
    {
        Positional = positional;
        Named = named;
    }

    public static StatementParameters None { get; } = new([], null);

    /// <summary>The values by position, or null if they are named.</summary>
    public IReadOnlyList<SqlValue>? Positional { get; }

    /// <summary>The values by name, without the prefix <c>:</c>, <c>@</c> or <c>$</c>; null if they are positional.</summary>
    public IReadOnlyDictionary<string, SqlValue>? Named { get; }

    public static StatementParameters FromPositional(IReadOnlyList<SqlValue> values) => new(values, null);

    /// <summary>Creates named parameters. Removes a leading <c>:</c>, <c>@</c> or <c>$</c> from the names.</summary>
    /// <exception cref="ArgumentException">Two names are equal without their prefix.</exception>
    public static StatementParameters FromNamed(IEnumerable<KeyValuePair<string, SqlValue>> values) =>
        FromBareNames(values.Select(v => KeyValuePair.Create(BareName(v.Key), v.Value)));

    /// <summary>Removes a leading <c>:</c>, <c>@</c> or <c>$</c>.</summary>
    public static string BareName(string name) => name is [':' or '@' or '$', ..] ? name[1..] : name;

    /// <summary>
    /// Creates named parameters from names without a prefix. Keeps the names unchanged: the name of <c>$::a</c> is <c>::a</c>.
    /// </summary>
    /// <exception cref="ArgumentException">Two names are equal.</exception>
    public static StatementParameters FromBareNames(IEnumerable<KeyValuePair<string, SqlValue>> values)
    {
        var named = new SortedDictionary<string, SqlValue>(StringComparer.Ordinal);
        foreach (var (name, value) in values)
        {
            if (!named.TryAdd(name, value))
            {
                throw new ArgumentException($"The parameter \"{name}\" is given twice.", nameof(values));
            }
        }

        return new(null, named);
    }
}
