using System.Text.Json.Nodes;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Each error code of the HTTP API has a heading in docs/errors.md. New codes must be added there.</summary>
public sealed class ErrorCodeTests
{
    [Fact]
    public void Each_error_code_is_documented_with_its_effect_and_whether_to_retry()
    {
        var codes = JsonNode.Parse(Repository.Read("Node/Api/openapi.json"))!["components"]!["schemas"]!["ProblemCode"]!["enum"]!.AsArray();

        var sections = Repository.Read("docs/errors.md").Split("\n### `")[1..];

        sections.Select(section => section.Split('`')[0]).Should().BeEquivalentTo(codes.Select(code => code!.GetValue<string>()));
        sections.Should().AllSatisfy(section => section.Should().ContainAll("**Effect:**", "**Retry:**", "**What now:**"));
    }
}
