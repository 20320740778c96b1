using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;

namespace DistDb.Bench;

/// <summary>Options with a comma-separated list of values.</summary>
internal static class OptionLists
{
    public static Option<ValueList<int>> Clients(string byDefault) =>
        Create<int>("--clients", "Numbers of concurrent clients", byDefault, text =>
            int.TryParse(text, out var count) && count > 0 ? count : null
        );

    /// <param name="name">The option.</param>
    /// <param name="description">The description for the help.</param>
    /// <param name="byDefault">The default value.</param>
    /// <param name="parse">Parses one value; returns null if it is invalid.</param>
    public static Option<ValueList<T>> Create<T>(string name, string description, string byDefault, Func<string, T?> parse)
        where T : struct
    {
        return new(name)
        {
            Description = description,
            CustomParser = result => Parse(result, result.Tokens is [var token, ..] ? token.Value : byDefault),
            DefaultValueFactory = result => Parse(result, byDefault),
        };

        ValueList<T> Parse(ArgumentResult result, string text)
        {
            var values = text.Split(',').Select(parse).ToArray();
            if (values.Any(value => value is null))
            {
                result.AddError(string.Create(CultureInfo.InvariantCulture, $"{name} must be one or more of {byDefault}, not '{text}'."));
                return new([], text);
            }

            return new([.. values.Select(value => value!.Value)], text);
        }
    }
}

/// <summary>The values of an option.</summary>
/// <param name="Values">In the order given.</param>
/// <param name="Text">The values as text, for the default in the help.</param>
internal sealed record ValueList<T>(IReadOnlyList<T> Values, string Text)
{
    public override string ToString() => Text;
}
