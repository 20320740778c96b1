using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;

namespace DistDb.Tools;

/// <summary>Options that can also be set by an environment variable: <c>DISTDB_</c> and the option's name.</summary>
internal static class SettingOption
{
    /// <param name="name">The option, such as <c>--max-body</c>.</param>
    public static Option<T> Create<T>(string name, T value, string description)
    {
        var variable = "DISTDB_" + name[2..].Replace('-', '_').ToUpperInvariant();
        var option = new Option<T>(name)
        {
            Description = $"{description} [{variable}]",
            DefaultValueFactory = argument =>
                Environment.GetEnvironmentVariable(variable) is { Length: > 0 } given ? Convert<T>(argument, given, variable) : value,
        };
        if (value is not bool)
        {
            option.HelpName = value is int or long ? "n" : "value";
        }

        if (value is int or long)
        {
            option.CustomParser = argument => Convert<T>(argument, argument.Tokens[0].Value, name);
        }

        return option;
    }

    private static T Convert<T>(ArgumentResult argument, string text, string variable)
    {
        try
        {
            return (T)System.Convert.ChangeType(text, typeof(T), CultureInfo.InvariantCulture);
        }
        catch (Exception e) when (e is FormatException or OverflowException)
        {
            // The parser reports this together with its own errors. It does not expect exceptions here.
            argument.AddError($"{variable} is \"{text}\", which is not an integer.");
            return default!;
        }
    }
}
