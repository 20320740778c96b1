using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using System.Text.RegularExpressions;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Csv;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Status;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Machine;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Routing;

namespace DistDb.Tests.Unit.Api;

/// <summary>The OpenAPI document matches the code. New routes, fields, commands and error codes must be added to it.</summary>
public sealed partial class OpenApiTests
{
    /// <summary>Error codes of the web server: see <see cref="Problem.AddCode"/>.</summary>
    private static readonly string[] _webServersCodes = ["not_found", "method_not_allowed"];

    private readonly JsonElement _document = Read();

    [Fact]
    public void Document_has_the_current_version() =>
        _document.GetProperty("info").GetProperty("version").GetString().Should().Be(BuildVersion.Current);

    [Fact]
    public async Task Documented_routes_match_the_actual_routes()
    {
        var folder = Directory.CreateTempSubdirectory("distdb-routes-");
        await using var app = NodeProcess.Build(TestSettings.In(folder.FullName));
        var routes = ((IEndpointRouteBuilder)app)
            .DataSources.SelectMany(source => source.Endpoints)
            .Cast<RouteEndpoint>()
            .SelectMany(e =>
                e.Metadata.GetRequiredMetadata<HttpMethodMetadata>()
                    .HttpMethods.Select(method => $"{method} {Constraints().Replace("/" + e.RoutePattern.RawText!.TrimStart('/'), "}")}")
            );
        Operations().Select(o => o.Name).Should().BeEquivalentTo(routes);
        folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Operations_document_whether_they_require_a_token()
    {
        var folder = Directory.CreateTempSubdirectory("distdb-routes-");
        await using var app = NodeProcess.Build(TestSettings.In(folder.FullName));
        var open = ((IEndpointRouteBuilder)app)
            .DataSources.SelectMany(source => source.Endpoints)
            .Cast<RouteEndpoint>()
            .Where(e => e.Metadata.GetRequiredMetadata<AccessRule>().Needed is null)
            .SelectMany(e =>
                e.Metadata.GetRequiredMetadata<HttpMethodMetadata>().HttpMethods.Select(method => $"{method} {e.RoutePattern.RawText}")
            );
        Operations()
            .Where(o => HasProperty(o.Operation, "security"))
            .Should()
            .OnlyContain(o => o.Operation.GetProperty("security").GetArrayLength() == 0)
            .And.Subject.Select(o => o.Name)
            .Should()
            .BeEquivalentTo(open);
        Operations()
            .Where(o => !HasProperty(o.Operation, "security"))
            .Select(o => o.Operation.GetProperty("responses"))
            .Should()
            .OnlyContain(r => HasProperty(r, "401") && HasProperty(r, "403") && HasProperty(r, "503"));
        folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Documented_query_parameters_match_those_that_the_routes_accept()
    {
        var folder = Directory.CreateTempSubdirectory("distdb-routes-");
        await using var app = NodeProcess.Build(TestSettings.In(folder.FullName));
        var accepted = ((IEndpointRouteBuilder)app)
            .DataSources.SelectMany(source => source.Endpoints)
            .Cast<RouteEndpoint>()
            .SelectMany(RequestNames.ParametersOf, (e, name) =>
                $"{e.Metadata.GetRequiredMetadata<HttpMethodMetadata>().HttpMethods[0]} "
                + $"{Constraints().Replace("/" + e.RoutePattern.RawText!.TrimStart('/'), "}")} {name}"
            );
        var shared = _document.GetProperty("components").GetProperty("parameters");
        var documented = Operations()
            .Where(o => HasProperty(o.Operation, "parameters"))
            .SelectMany(o =>
                o.Operation.GetProperty("parameters")
                    .EnumerateArray()
                    .Select(p => HasProperty(p, "$ref") ? shared.GetProperty(Text(p, "$ref").Split('/')[^1]) : p)
                    .Where(p => Text(p, "in") == "query")
                    .Select(p => $"{o.Name} {Text(p, "name")}")
            );
        documented.Should().BeEquivalentTo(accepted);
        folder.Delete(recursive: true);
    }

    [Fact]
    public void Operations_have_a_unique_id_and_a_summary()
    {
        Operations().Select(o => Text(o.Operation, "operationId")).Should().OnlyHaveUniqueItems();
        Operations().Should().OnlyContain(o => Text(o.Operation, "summary").Length > 0);
    }

    [Fact]
    public void Documented_commands_match_the_command_schema()
    {
        var described = Schema("Request")
            .GetProperty("oneOf")
            .EnumerateArray()
            .Select(r => Schema(Text(r, "$ref").Split('/')[^1]))
            .GroupBy(schema => Text(schema.GetProperty("properties").GetProperty("command"), "const"))
            .ToDictionary(g => g.Key, g => g.SelectMany(PropertiesOf).Concat(PropertiesOf(Schema("RequestOptions"))).ToHashSet());
        described.Keys.Should().BeEquivalentTo(CommandSchema.All.Select(f => f.Name));
        foreach (var form in CommandSchema.All)
        {
            described[form.Name].Should().BeEquivalentTo(form.Fields.Concat(CommandSchema.Common), form.Name);
        }
    }

    [Fact]
    public void Example_requests_are_valid()
    {
        var examples = Operations()
            .Single(o => o.Name == "POST /query")
            .Operation.GetProperty("requestBody")
            .GetProperty("content")
            .GetProperty("application/json")
            .GetProperty("examples")
            .EnumerateObject()
            .ToList();
        examples.Should().HaveCountGreaterThan(10);
        foreach (var example in examples)
        {
            var body = Encoding.UTF8.GetBytes(example.Value.GetProperty("value").GetRawText());
            FluentActions.Invoking(() => QueryRequestParser.Parse(body)).Should().NotThrow(example.Name);
        }
    }

    [Fact]
    public void Documented_error_codes_match_the_actual_codes()
    {
        var codes = Enum.GetValues<FailureCode>().Select(c => Problem.Of(c).Code).Concat(_webServersCodes);
        Schema("ProblemCode").GetProperty("enum").EnumerateArray().Select(c => c.GetString()).Should().BeEquivalentTo(codes);
    }

    [Theory]
    [InlineData(typeof(NodeStatus))]
    [InlineData(typeof(ClusterStatus))]
    [InlineData(typeof(HealthStatus))]
    [InlineData(typeof(ActivityAnswer))]
    [InlineData(typeof(StatementsAnswer))]
    [InlineData(typeof(PlanRequest))]
    [InlineData(typeof(PlanAnswer))]
    [InlineData(typeof(LogLevelRequest))]
    [InlineData(typeof(LogLevelAnswer))]
    [InlineData(typeof(PromoteRequest))]
    [InlineData(typeof(SharedSettings))]
    [InlineData(typeof(PromoteAnswer))]
    [InlineData(typeof(ResetTimeAnswer))]
    [InlineData(typeof(MemberRequest))]
    [InlineData(typeof(MembersAnswer))]
    [InlineData(typeof(VerifyRequest))]
    [InlineData(typeof(VerificationStatus))]
    [InlineData(typeof(DatabasesAnswer))]
    [InlineData(typeof(TokenRequest))]
    [InlineData(typeof(NewTokenAnswer))]
    [InlineData(typeof(TokensAnswer))]
    [InlineData(typeof(AccessAnswer))]
    [InlineData(typeof(SavedQueryFields))]
    [InlineData(typeof(SavedQueriesAnswer))]
    [InlineData(typeof(SavedQueryChangeAnswer))]
    [InlineData(typeof(RevokedTokenAnswer))]
    [InlineData(typeof(RestoreAnswer))]
    [InlineData(typeof(ImportAnswer))]
    [InlineData(typeof(ImportProgress))]
    [InlineData(typeof(BackupsAnswer))]
    [InlineData(typeof(RestoreRequest))]
    [InlineData(typeof(MoveAnswer))]
    [InlineData(typeof(MoveRequest))]
    [InlineData(typeof(MoveStepAnswer))]
    [InlineData(typeof(ArrivalAnswer))]
    [InlineData(typeof(SamplesAnswer))]
    [InlineData(typeof(QueuedWriteAnswer))]
    [InlineData(typeof(OutboxAnswer))]
    public void Documented_fields_match_the_wire_types(Type type) => CompareRecord(type, []);

    [Fact]
    public void All_wire_types_are_compared_with_the_documentation()
    {
        // If this fails, add the new type of the JSON context to the test above.
        var compared = typeof(OpenApiTests)
            .GetMethod(nameof(Documented_fields_match_the_wire_types))!
            .GetCustomAttributes(typeof(InlineDataAttribute), false)
            .Cast<InlineDataAttribute>()
            .Select(d => (Type)d.Data[0]!);
        var known = typeof(ApiJsonContext)
            .GetCustomAttributesData()
            .Where(a => a.AttributeType.Name == "JsonSerializableAttribute")
            .Select(a => (Type)a.ConstructorArguments[0].Value!)
            .Where(t => t.Namespace!.StartsWith(typeof(ApiJsonContext).Namespace!, StringComparison.Ordinal));
        compared.Should().BeEquivalentTo(known);
    }

    private static bool HasProperty(JsonElement element, string name) => element.TryGetProperty(name, out _);

    private static JsonElement Read()
    {
        using var stream = OpenApiEndpoint.Open();
        return JsonDocument.Parse(stream).RootElement;
    }

    private void CompareRecord(Type type, HashSet<Type> seen)
    {
        if (ApiJsonContext.Default.GetTypeInfo(type) is not { Kind: JsonTypeInfoKind.Object } info || !seen.Add(type))
        {
            return;
        }

        var schema = Schema(type.Name);
        PropertiesOf(schema).Should().BeEquivalentTo(info.Properties.Select(p => p.Name), type.Name);
        foreach (var property in info.Properties)
        {
            var member = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
            var described = schema.GetProperty("properties").GetProperty(property.Name).GetRawText();
            var item = member.IsGenericType && member.GetGenericArguments() is [var only] ? only : member;
            if (item.Namespace == type.Namespace || item.Namespace == typeof(ActivityItem).Namespace)
            {
                described.Should().Contain($"#/components/schemas/{item.Name}\"", $"{type.Name}.{property.Name} is one");
                CompareRecord(item, seen);
            }

            described
                .Contains("\"null\"", StringComparison.Ordinal)
                .Should()
                .Be(property.IsGetNullable, $"{type.Name}.{property.Name} may be null or not");
        }
    }

    private IEnumerable<(string Name, JsonElement Operation)> Operations() =>
        from path in _document.GetProperty("paths").EnumerateObject()
        from operation in path.Value.EnumerateObject()
        select ($"{operation.Name.ToUpperInvariant()} {path.Name}", operation.Value);

    private JsonElement Schema(string name) => _document.GetProperty("components").GetProperty("schemas").GetProperty(name);

    private static IEnumerable<string> PropertiesOf(JsonElement schema) =>
        schema.GetProperty("properties").EnumerateObject().Select(p => p.Name);

    private static string Text(JsonElement element, string property) => element.GetProperty(property).GetString()!;

    [GeneratedRegex(@":\w+\}")]
    private static partial Regex Constraints();
}
