using System.Text.RegularExpressions;
using DistDb.Node.Machine;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>The Helm chart stays up to date. The suite <c>kubernetes</c> installs it.</summary>
public sealed partial class ChartTests
{
    private static readonly string _chart = Repository.PathOf("packaging/helm/distdb");

    [Fact]
    public void Chart_and_image_have_the_current_version() =>
        File.ReadAllLines(Path.Combine(_chart, "Chart.yaml"))
            .Should()
            .Contain([$"version: {BuildVersion.Current}", $"appVersion: {BuildVersion.Current}"]);

    /// <summary>A node ignores an unknown variable, so a renamed option could silently turn backups or their encryption off.</summary>
    [Fact]
    public void Every_variable_belongs_to_an_option()
    {
        var commands = DistDb.Program.CreateRoot().Subcommands.Where(command => command.Name is "node" or "status");
        var known = commands.SelectMany(command => command.Options).SelectMany(option => FindVariables(option.Description ?? ""));

        Directory
            .GetFiles(_chart, "*", SearchOption.AllDirectories)
            .SelectMany(file => FindVariables(File.ReadAllText(file)))
            .Should()
            .Contain("DISTDB_BACKUP_KEY_FILE")
            .And.BeSubsetOf(known);
    }

    private static IEnumerable<string> FindVariables(string text) => Variables().Matches(text).Select(match => match.Value);

    [GeneratedRegex("DISTDB_[A-Z_]+")]
    private static partial Regex Variables();
}
