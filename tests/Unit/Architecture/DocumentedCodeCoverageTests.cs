using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Every C# example in the documentation is part of a test, which compiles and runs it.</summary>
public sealed partial class DocumentedCodeCoverageTests
{
    private static readonly string[] _tests =
    [
        "tests/Full/System/Documentation/ProductionTests.cs",
        "tests/Full/System/Data/DocumentedCodeTests.cs",
        "tests/Full/System/Data/LibraryTests.cs",
        "tests/Full/System/Data/QuartzTests.cs",
        "tests/Ecosystem/Aspire/DocumentedCodeTests.cs",
    ];

    private static readonly string[] _folders = ["docs", "Clients", "samples", "packaging"];

    [Fact]
    public void Every_example_is_in_a_test()
    {
        var tested = Normalize(string.Concat(_tests.Select(test => Repository.Read(test))));
        var documents = _folders
            .SelectMany(folder => Directory.GetFiles(Repository.PathOf(folder), "*.md", SearchOption.AllDirectories))
            .Concat(Directory.GetFiles(Repository.Root, "*.md"));
        var parts = (
            from document in documents
            from example in Markdown.CodeBlocks("csharp|cs|c#", File.ReadAllText(document))
            from part in Parts().Split(example)
            select (Document: document, Code: part)
        ).ToList();

        parts.Should().HaveCountGreaterThan(20);
        parts.Where(part => !tested.Contains(Normalize(part.Code), StringComparison.Ordinal)).Should().BeEmpty("tests run all examples");
    }

    /// <summary>Removes what may differ: comments, formatting, and the calls that replace addresses.</summary>
    private static string Normalize(string code) => AddressCalls().Replace(Formatting().Replace(Comments().Replace(code, ""), ""), "$1");

    /// <summary>Types and using directives are not next to the statements in a test.</summary>
    [GeneratedRegex(@"\n\n(?=(?:internal )?sealed class )|(?<=^using [\w.]+;)\n", RegexOptions.Multiline)]
    private static partial Regex Parts();

    [GeneratedRegex(@"(?<=\s)//.*")]
    private static partial Regex Comments();

    [GeneratedRegex(@"\s|,(?=\s*[\]}])")]
    private static partial Regex Formatting();

    [GeneratedRegex("""Here\(("[^"]*")\)""")]
    private static partial Regex AddressCalls();
}
