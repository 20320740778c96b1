// Umbraco installs itself, and each item is a page that is saved and published.
using Microsoft.Extensions.DependencyInjection.Extensions;
using Umbraco.Cms.Core.Models;
using Umbraco.Cms.Core.Services;
using Umbraco.Cms.Core.Strings;
using Umbraco.Cms.Infrastructure.BackgroundJobs;
using static Umbraco.Cms.Core.Constants.Security;

var builder = WebApplication.CreateBuilder(args);
builder.Configuration.AddInMemoryCollection(
    new Dictionary<string, string?>
    {
        ["ConnectionStrings:umbracoDbDSN"] = $"Data Source={Items.File};Cache=Shared;Foreign Keys=True;Pooling=True",
        ["ConnectionStrings:umbracoDbDSN_ProviderName"] = "Microsoft.Data.Sqlite",
        ["Umbraco:CMS:Unattended:InstallUnattended"] = "true",
        ["Umbraco:CMS:Unattended:UnattendedUserName"] = "Ann",
        ["Umbraco:CMS:Unattended:UnattendedUserEmail"] = "ann@example.com",
        ["Umbraco:CMS:Unattended:UnattendedUserPassword"] = Guid.NewGuid().ToString(),
        ["Serilog:MinimumLevel:Default"] = "Warning",
        ["Umbraco:CMS:ModelsBuilder:ModelsMode"] = "Nothing",
    }
);
builder.CreateUmbracoBuilder().AddBackOffice().AddWebsite().AddComposers().Build();

// On a file, Umbraco can hang if one of its background jobs commits during a request. The request has read in a deferred transaction, so
// SQLite refuses its first write, which Umbraco then repeats in the same transaction for minutes. On a cluster, the jobs run.
if (Environment.GetEnvironmentVariable("APP_SERVERS") is null)
{
    builder.Services.RemoveAll<IRecurringBackgroundJob>();
    builder.Services.Remove(
        builder.Services.Single(service => service.ImplementationType == typeof(DistributedBackgroundJobHostedService))
    );
}

var app = builder.Build();
await app.BootUmbracoAsync();

var (types, content) = (app.Services.GetRequiredService<IContentTypeService>(), app.Services.GetRequiredService<IContentService>());
if (types.Get("page") is null)
{
    var page = new ContentType(app.Services.GetRequiredService<IShortStringHelper>(), -1)
    {
        Alias = "page",
        Name = "Page",
        AllowedAsRoot = true,
    };
    await types.CreateAsync(page, SuperUserKey);
}

app.MapItems(
    name =>
    {
        var page = content.Create(name, -1, "page");
        return content.Save(page).Success && content.Publish(page, ["*"]).Success
            ? Task.CompletedTask
            : throw new InvalidOperationException($"{name} was not published.");
    },
    _ => content.GetRootContent().Where(page => page.Published).Select(page => page.Name)
);
await app.RunAsync();
