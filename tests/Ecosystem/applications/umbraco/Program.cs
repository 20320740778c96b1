// Umbraco installs itself, and each item is a page that is saved and published.
using Umbraco.Cms.Core.Models;
using Umbraco.Cms.Core.Services;
using Umbraco.Cms.Core.Strings;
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
