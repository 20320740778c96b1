using DistDb.Data;
using DistDb.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace DistDb.Tests.System.Hosting;

/// <summary>A temporary folder for applications with a node.</summary>
internal sealed class ApplicationFolder : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-hosting-");

    public static DistDbConnection Connect(IHost app) => app.Services.GetRequiredService<DistDbDataSource>().CreateConnection();

    public string PathOf(string name) => Path.Combine(_folder.FullName, name);

    /// <summary>Builds an application, which is not started. By default, its data is in the subfolder <c>data</c>.</summary>
    public IHost Build(Action<DistDbOptions>? options = null, Action<IServiceCollection>? services = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddDistDb(o => o.DataFolder = PathOf("data")).AddDistDb(options);
        services?.Invoke(builder.Services);
        return builder.Build();
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
