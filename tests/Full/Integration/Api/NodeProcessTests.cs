using DistDb.Node.Host;
using DistDb.Tests.Support;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.Tests.Integration.Api;

public sealed class NodeProcessTests
{
    /// <summary>When a node is rebuilt, its files are quarantined between building and starting the host.</summary>
    [Fact]
    public async Task Building_the_host_does_not_create_files()
    {
        var folder = Directory.CreateTempSubdirectory("distdb-host-");
        await using (NodeProcess.Build(TestSettings.In(folder.FullName)))
        {
            Directory.GetFiles(folder.FullName, "*", SearchOption.AllDirectories).Should().BeEmpty();
        }

        folder.Delete(recursive: true);
    }

    /// <summary>
    /// By default, ASP.NET Core reads <c>appsettings.json</c> from the working directory and watches all folders below it for changes.
    /// </summary>
    [Fact]
    public async Task Default_configuration_sources_are_ignored()
    {
        var folder = Directory.CreateTempSubdirectory("distdb-host-");
        await using (var app = NodeProcess.Build(TestSettings.In(folder.FullName)))
        {
            app.Configuration.AsEnumerable()
                .Where(setting => setting.Value is not null)
                .Select(setting => setting.Key)
                .Should()
                .BeSubsetOf(["contentRoot", "applicationName"]);
            app.Services.GetRequiredService<IConfiguration>()
                .As<IConfigurationRoot>()
                .Providers.OfType<FileConfigurationProvider>()
                .Should()
                .BeEmpty();
        }

        folder.Delete(recursive: true);
    }
}
