using System.Text.RegularExpressions;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.Unit.Tools;

/// <summary>The tools translate phrases of a node's errors, so a phrase that is reworded in the node must be reworded there too.</summary>
public sealed partial class ApiAdviceTests
{
    [Fact]
    public void Each_translated_phrase_occurs_in_the_source_of_the_node()
    {
        var files = Directory
            .GetDirectories(Repository.PathOf("Node"))
            .Where(folder => Path.GetFileName(folder) != "Console")
            .Append(Repository.PathOf("Master"))
            .SelectMany(folder => Directory.GetFiles(folder, "*.cs", SearchOption.AllDirectories));
        var source = Concatenation().Replace(string.Concat(files.Select(File.ReadAllText)), "").Replace("\\\"", "\"");

        var phrases = ApiAdvice.ByCode.Values.SelectMany(advice => advice);
        phrases.Where(phrase => !source.Contains(phrase.Api.Trim(), StringComparison.Ordinal)).Should().BeEmpty();
    }

    [Fact]
    public void A_database_with_the_name_of_a_field_keeps_its_name() =>
        ApiAdvice
            .ForTools(
                new NodeFailure(
                    new("http://localhost"),
                    "conflict",
                    "The database \"replace\" is not empty; overwrite it by setting \"replace\"."
                )
            )
            .Should()
            .Be("The database \"replace\" is not empty; overwrite it with --replace.");

    [GeneratedRegex(
        """
            "\s+\+ \$?"
            """
    )]
    private static partial Regex Concatenation();
}
