using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Data;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Gives parameters such as <c>$2</c> and <c>:2</c> the value with their number. To SQLite they are names, which it numbers in the order of
/// their first use, so <c>SELECT $2, $1</c> would swap its values. The values are reordered before the statement runs, so the log and the
/// provider's calls keep SQLite's order.
/// </summary>
internal static partial class NumberedParameters
{
    /// <summary>Returns a statement whose positional values, and the references among them, are in SQLite's order.</summary>
    /// <exception cref="ArgumentException">The numbers do not say which value each parameter gets.</exception>
    public static Statement Arrange(Statement statement)
    {
        if (statement.Parameters.Positional is not [_, ..] values || !Candidate().IsMatch(statement.Sql))
        {
            return statement;
        }

        var names = ParameterNames.Find(statement.Sql);
        if (names.FirstOrDefault(name => name?.Split("::") is [var number, _, ..] && NumberOf(number) is not null) is { } cast)
        {
            throw new ArgumentException(
                $"SQLite would take {cast} for the name of a parameter, and not for a cast. The statement was not executed; write "
                    + "CAST($1 AS INTEGER) instead of $1::int."
            );
        }

        List<int?> numbers = [.. names.Select(NumberOf)];
        var first = numbers.Contains(0) ? 0 : 1;
        List<int> sources = [.. numbers.Select((number, position) => number - first ?? position)];
        var misplaced = Enumerable.Range(0, names.Count).FirstOrDefault(position => sources[position] != position, -1);
        if (misplaced < 0)
        {
            return statement;
        }

        if (numbers.Contains(null) || !sources.Distinct().Order().SequenceEqual(Enumerable.Range(0, values.Count)))
        {
            throw new ArgumentException(
                $"It is unclear which of the {values.Count} values the parameter {names[misplaced]} should get. The statement was not "
                    + "executed; number all parameters from 1 without gaps and send one value for each number, or send named values."
            );
        }

        var positions = sources.Index().ToLookup(source => source.Item, source => source.Index);
        return statement with
        {
            Parameters = StatementParameters.FromPositional(sources.ConvertAll(source => values[source])),
            References = [.. statement.References.SelectMany(r => positions[r.Parameter].Select(p => r with { Parameter = p }))],
        };
    }

    private static int? NumberOf(string? name) =>
        name is ['$' or ':' or '@', ..] && int.TryParse(name.AsSpan(1), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : null;

    [GeneratedRegex("[$:@][0-9]")]
    private static partial Regex Candidate();
}
