using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Every page and anchor that a comment, an error message, an alert or another page names exists.</summary>
public sealed partial class DocumentReferenceTests
{
    private static readonly string[] _folders =
    [
        ".ci",
        ".github",
        "bench",
        "Clients",
        "docs",
        "Master",
        "Node",
        "packaging",
        "samples",
        "tests",
        "Tools",
    ];

    /// <summary>These contain what builds and nodes have written.</summary>
    private static readonly string[] _outputFolders = ["artifacts", "bin", "dist", "node_modules", "obj", "TestResults"];

    private static readonly string[] _extensions =
    [
        "",
        ".cs",
        ".csproj",
        ".cfg",
        ".js",
        ".json",
        ".md",
        ".mjs",
        ".props",
        ".service",
        ".sh",
        ".ts",
        ".tsx",
        ".txt",
        ".yaml",
        ".yml",
    ];

    private static readonly string[] _files =
    [
        .. Directory
            .GetFiles(Repository.Root)
            .Concat(_folders.SelectMany(folder => FilesBelow(Repository.PathOf(folder))))
            .Where(file => _extensions.Contains(Path.GetExtension(file))),
    ];

    [Fact]
    public void Pages_that_the_source_names_exist()
    {
        var references = (
            from file in _files
            from match in PagePaths().Matches(File.ReadAllText(file))
            select (File: file, Target: Repository.PathOf(match.Value))
        ).ToList();

        references.Should().HaveCountGreaterThan(200);
        references.Where(reference => !Exists(reference.Target)).Should().BeEmpty();
    }

    [Fact]
    public void Links_between_pages_lead_somewhere()
    {
        var links = (
            from file in _files
            where file.EndsWith(".md", StringComparison.Ordinal)
            from match in Links().Matches(ProseOf(file))
            select (
                File: file,
                Target: match.Value[0] == '#' ? file + match.Value : Path.Combine(Path.GetDirectoryName(file)!, match.Value)
            )
        ).ToList();

        links.Should().HaveCountGreaterThan(200);
        links.Where(link => !Exists(link.Target)).Should().BeEmpty();
    }

    [Theory]
    [InlineData("runbook.md#certificates-tokens-and-secrets", true)]
    [InlineData("transactions.md#database-is-locked-sqlite_busy", true)]
    [InlineData("runbook.md#certificates", false)]
    [InlineData("nothing.md", false)]
    public void Missing_pages_and_anchors_are_noticed(string target, bool exists) =>
        Exists(Repository.PathOf("docs/" + target)).Should().Be(exists);

    private static IEnumerable<string> FilesBelow(string folder) =>
        Directory
            .GetFiles(folder)
            .Concat(
                Directory.GetDirectories(folder).Where(inner => !_outputFolders.Contains(Path.GetFileName(inner))).SelectMany(FilesBelow)
            );

    private static bool Exists(string target) =>
        Anchor().Split(target) is [var page, var anchor, _]
            ? File.Exists(page) && Headings().Matches(ProseOf(page)).Any(heading => AnchorOf(heading.Value) == anchor)
            : Path.Exists(target);

    private static string ProseOf(string page) => CodeBlocks().Replace(File.ReadAllText(page), "");

    /// <summary>The rule of GitHub and of the site.</summary>
    private static string AnchorOf(string heading) => Punctuation().Replace(heading.ToLowerInvariant(), "").Replace(' ', '-');

    /// <summary>Not the end of another project's URL.</summary>
    [GeneratedRegex(@"(?<!https?://\S*)\bdocs/[\w/-]+\.md(?:#[\w-]+)?")]
    private static partial Regex PagePaths();

    [GeneratedRegex(@"(?<=\]\()[^:)\s]+(?=\))")]
    private static partial Regex Links();

    [GeneratedRegex(@"#([\w-]+)$")]
    private static partial Regex Anchor();

    [GeneratedRegex("(?<=^#+ ).*", RegexOptions.Multiline)]
    private static partial Regex Headings();

    [GeneratedRegex("```.*?```", RegexOptions.Singleline)]
    private static partial Regex CodeBlocks();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();
}
