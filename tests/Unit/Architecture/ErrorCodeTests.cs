using System.Text.Json.Nodes;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>The nodes, the clients and docs/errors.md agree on the error codes.</summary>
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

    [Fact]
    public void Nodes_find_each_error_under_the_name_that_clients_get() =>
        Enum.GetValues<FailureCode>().Should().AllSatisfy(code => ErrorKind.Of(code).Should().Be(ErrorKind.Of(Problem.Of(code).Code)));

    [Fact]
    public void JavaScript_client_retries_the_same_errors_except_not_master()
    {
        var retryable = Enum.GetValues<FailureCode>().Select(code => Problem.Of(code).Code).Where(code => ErrorKind.Of(code).IsRetryable);

        var list = Repository.Read("Clients/JavaScript/index.js").Split("const transientCodes = new Set([")[1].Split(']')[0];

        list.Split(',').Select(code => code.Trim().Trim('\'')).Should().BeEquivalentTo(retryable.Except([ErrorCodes.NotMaster]));
    }
}
