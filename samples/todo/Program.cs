// A to-do list with its own replicated database. run.sh starts it three times; any two of them are enough.
using System.Net;
using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Diagnostics.HealthChecks;

var id = int.Parse(args[0]);
var builder = WebApplication.CreateBuilder();
var pages = Addresses(builder.Configuration.GetValue("TODO_PORT", 5000));
builder.WebHost.UseUrls(pages[id]);
builder.Services.AddDistDb(options =>
{
    options.NodeId = id;
    options.Nodes = Addresses(builder.Configuration.GetValue("TODO_NODE_PORT", 7070));
});
builder.Services.AddDbContext<Todos>(options => options.UseDistDb());
builder.Logging.AddFilter("Microsoft.EntityFrameworkCore", LogLevel.Warning);

// A login cookie must be valid on every instance, so all of them read its keys from the database.
builder.Services.AddDataProtection().SetApplicationName("todo");
builder
    .Services.AddOptions<KeyManagementOptions>()
    .Configure<IServiceScopeFactory>((keys, scopes) => keys.XmlRepository = new KeyStore(scopes));
builder.Services.AddAuthentication().AddCookie();
builder.Services.AddHostedService(services => ActivatorUtilities.CreateInstance<CountingJob>(services, id));

var isStopping = false;
builder.Services.AddHealthChecks().AddCheck("running", () => isStopping ? HealthCheckResult.Unhealthy() : HealthCheckResult.Healthy());

var app = builder.Build();

// The web server closes its port only after this, so the load balancer has time to choose the other instances.
app.Lifetime.ApplicationStopping.Register(() =>
{
    isStopping = true;
    Thread.Sleep(TimeSpan.FromSeconds(2));
});
app.MapHealthChecks("/health");
app.MapGet("/", async (Todos todos, ClaimsPrincipal user) =>
{
    // Not at the start, when this may be the only running node.
    await todos.Database.EnsureCreatedAsync();
    var items = await todos.Items.OrderBy(item => item.Id).ToListAsync();
    var rows = items.Select(item =>
        $"""<li>{WebUtility.HtmlEncode(item.Text)} <form method="post" action="/done/{item.Id}"><button>Done</button></form></li>"""
    );
    var job = await todos.Jobs.SingleOrDefaultAsync();
    var login = user.Identity?.Name is { } name
        ? $"<p>Signed in as {WebUtility.HtmlEncode(name)}.</p>"
        : """<form method="post" action="/login"><input name="name" aria-label="Your name" required> <button>Sign in</button></form>""";
    var page = $$"""
        <!doctype html>
        <html lang="en">
        <title>To do</title>
        <style>body { font: 18px sans-serif; margin: 3em } form { display: inline }</style>
        <h1>To do</h1>
        <ul>{{string.Concat(rows)}}</ul>
        <form method="post" action="/add"><input name="text" aria-label="New item" required autofocus> <button>Add</button></form>
        <p>{{job?.Result}}</p>
        {{login}}
        <p>Served by node {{id}}. The same list:
        <a href="{{pages[0]}}">0</a> <a href="{{pages[1]}}">1</a> <a href="{{pages[2]}}">2</a></p>
        """;
    return Results.Content(page, "text/html; charset=utf-8");
});

// A real application checks a password here.
app.MapPost("/login", async (HttpContext context) =>
{
    var name = (await context.Request.ReadFormAsync())["name"].ToString();
    await context.SignInAsync(new(new ClaimsIdentity([new(ClaimTypes.Name, name)], "form")));
    context.Response.Redirect("/");
});

app.MapPost("/add", async (Todos todos, HttpRequest request) =>
{
    todos.Items.Add(new Item { Text = (await request.ReadFormAsync())["text"].ToString() });
    await todos.SaveChangesAsync();
    return Results.Redirect("/");
});
app.MapPost("/done/{item:int}", async (Todos todos, int item) =>
{
    await todos.Items.Where(i => i.Id == item).ExecuteDeleteAsync();
    return Results.Redirect("/");
});
app.Run();

static string[] Addresses(int firstPort) => [.. Enumerable.Range(firstPort, 3).Select(port => $"http://localhost:{port}")];

sealed class Todos(DbContextOptions<Todos> options) : DbContext(options)
{
    public DbSet<Item> Items => Set<Item>();

    public DbSet<Key> Keys => Set<Key>();

    public DbSet<Job> Jobs => Set<Job>();
}

sealed class Item
{
    public int Id { get; set; }
    public required string Text { get; set; }
}
