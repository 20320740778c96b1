using Aspire.Hosting.Testing;

namespace DistDb.AspireTests;

/// <summary>Runs the app host's examples in the documentation, without starting their resources.</summary>
public sealed class DocumentedCodeTests
{
    [Fact]
    public async Task A_project_waits_for_its_database()
    {
        await using var builder = DistributedApplicationTestingBuilder.Create();

        var shop = builder.AddDistDb("distdb", nodes: 3).AddDatabase("shop");
        builder.AddProject<Projects.Web>("web").WithReference(shop).WaitFor(shop);

        var web = builder.Resources.Single(resource => resource.Name == "web");
        web.Annotations.OfType<WaitAnnotation>().Select(wait => wait.Resource).Should().Contain(shop.Resource);
    }

    [Fact]
    public async Task The_cluster_is_used_for_development()
    {
        await using var builder = DistributedApplicationTestingBuilder.Create();

        IResourceBuilder<IResourceWithConnectionString> shop = builder.ExecutionContext.IsPublishMode
            ? builder.AddConnectionString("shop")
            : builder.AddDistDb("distdb").AddDatabase("shop");

        shop.Resource.Should().BeOfType<DistDbDatabaseResource>();
    }

    /// <summary>Aspire generates such classes for the projects of an application.</summary>
    private static class Projects
    {
        public sealed class Web : IProjectMetadata
        {
            public string ProjectPath => "Web.csproj";

            public LaunchSettings LaunchSettings { get; } = new();
        }
    }
}
