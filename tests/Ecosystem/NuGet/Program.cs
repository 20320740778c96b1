// The application of run.sh. It registers a user in a cluster, or with --node in its own node.
using Microsoft.AspNetCore.Identity;
using Microsoft.AspNetCore.Identity.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;

var builder = WebApplication.CreateBuilder(args);
builder.WebHost.UseUrls("http://127.0.0.1:0");
builder.Logging.AddFilter("Microsoft", LogLevel.Warning);
builder.Services.AddIdentityCore<IdentityUser>().AddRoles<IdentityRole>().AddEntityFrameworkStores<Accounts>();
var node = builder.Configuration["node"];
if (node is null)
{
    builder.Services.AddDbContext<Accounts>(options => options.UseDistDb(builder.Configuration.GetConnectionString("Accounts")));
}
else
{
    builder.Services.AddDistDb(options => (options.Nodes, options.BackupTo) = ([node], builder.Configuration["backups"]));
    builder.Services.AddDbContext<Accounts>(options => options.UseDistDb());
}

await using var app = builder.Build();
await app.StartAsync();
await using var scope = app.Services.CreateAsyncScope();
if (node is not null)
{
    await scope.ServiceProvider.GetRequiredService<Accounts>().Database.MigrateAsync();
}

var users = scope.ServiceProvider.GetRequiredService<UserManager<IdentityUser>>();
var password = $"Aa1-{Guid.NewGuid()}";
await scope.ServiceProvider.GetRequiredService<RoleManager<IdentityRole>>().CreateAsync(new("admin"));
await users.CreateAsync(new("ann"), password);
await users.AddToRoleAsync((await users.FindByNameAsync("ANN"))!, "admin");
var isValid = await users.CheckPasswordAsync((await users.GetUsersInRoleAsync("admin")).Single(), password);
if (builder.Configuration["then"] is { } command)
{
    // Runs while the application does.
    using var process = System.Diagnostics.Process.Start("bash", ["-ec", command]);
    await process.WaitForExitAsync();
    isValid &= process.ExitCode == 0;
}

await app.StopAsync();
return isValid ? 0 : 1;

internal sealed class Accounts(DbContextOptions<Accounts> options) : IdentityDbContext(options);
