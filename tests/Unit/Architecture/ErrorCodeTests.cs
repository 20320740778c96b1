using System.Text.Json.Nodes;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>The nodes, the clients and the OpenAPI document agree on the error codes.</summary>
public sealed class ErrorCodeTests
{
    [Fact]
    public void Each_error_code_is_documented_with_its_effect_and_whether_to_retry()
    {
        var schema = JsonNode.Parse(Repository.Read("Node/Api/openapi.json"))!["components"]!["schemas"]!["ProblemCode"]!;
        var errors = schema["x-errors"]!.AsObject();

        errors.Select(error => error.Key).Should().BeEquivalentTo(schema["enum"]!.AsArray().Select(code => (string)code!));
        errors.Should().AllSatisfy(error => error.Value!.AsObject().Should().ContainKeys("meaning", "effect", "retry", "remedy"));
        Enum.GetValues<FailureCode>()
            .Select(Problem.Of)
            .Should()
            .AllSatisfy(problem => ((int)errors[problem.Code]!["status"]!).Should().Be(problem.Status));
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
