using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;

namespace DistDb.Tools;

/// <summary>Options with an integer value in a range. Other values are usage errors.</summary>
internal static class IntegerOption
{
    /// <param name="name">The option, such as <c>--count</c>.</param>
    /// <param name="byDefault">Default if neither the option nor the variable is set.</param>
    /// <param name="variable">Environment variable for the default.</param>
    public static Option<int> Create(
        string name,
        string description,
        string helpName,
        int byDefault,
        int min,
        int max = int.MaxValue,
        string? variable = null
    ) =>
        new(name)
        {
            Description = description,
            HelpName = helpName,
            CustomParser = result => Parse(result, result.Tokens[0].Value, name, min, max),
            DefaultValueFactory = result =>
                variable is not null && Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text
                    ? Parse(result, text, variable, min, max)
                    : byDefault,
        };

    /// <summary>Parses a number; reports an error if it is invalid.</summary>
    public static int Parse(ArgumentResult result, string text, string name, int min, int max)
    {
        if (int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value) && value >= min && value <= max)
        {
            return value;
        }

        var range = max == int.MaxValue ? $"an integer of at least {min}" : $"an integer from {min} to {max}";
        result.AddError($"{name} must be {range}, not '{text}'.");
        return min;
    }
}
