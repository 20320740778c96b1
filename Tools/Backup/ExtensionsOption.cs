using System.CommandLine;
using DistDb.Node.Engine;

namespace DistDb.Tools.Backup;

/// <summary>The option <c>--extensions</c> of tools that execute a database's statements themselves.</summary>
internal sealed class ExtensionsOption : Option<string?>
{
    /// <param name="condition">When it applies, such as <c>With --at</c>.</param>
    public ExtensionsOption(string condition)
        : base("--extensions")
    {
        Description = $"{condition}: the directory given to the nodes' --extensions option";
        HelpName = "directory";
    }

    /// <exception cref="ToolException">The extensions cannot be loaded.</exception>
    public SqliteExtensions Read(ParseResult parsed) =>
        parsed.GetValue(this) is { } folder ? SqliteExtensions.Read(folder) : SqliteExtensions.None;
}
