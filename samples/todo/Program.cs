// A to-do list with its own replicated database. run.sh starts it three times; any two of them are enough.
using System.Net;
using Microsoft.EntityFrameworkCore;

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

var app = builder.Build();
app.MapHealthChecks("/health");
app.MapGet("/", async (Todos todos) =>
{
    // Not at the start, when this may be the only running node.
    await todos.Database.EnsureCreatedAsync();
    var items = await todos.Items.OrderBy(item => item.Id).ToListAsync();
    var rows = items.Select(item =>
        $"""<li>{WebUtility.HtmlEncode(item.Text)} <form method="post" action="/done/{item.Id}"><button>Done</button></form></li>"""
    );
    var page = $$"""
        <!doctype html>
        <html lang="en">
        <title>To do</title>
        <style>body { font: 18px sans-serif; margin: 3em } form { display: inline }</style>
        <h1>To do</h1>
        <ul>{{string.Concat(rows)}}</ul>
        <form method="post" action="/add"><input name="text" aria-label="New item" required autofocus> <button>Add</button></form>
        <p>Served by node {{id}}. The same list:
        <a href="{{pages[0]}}">0</a> <a href="{{pages[1]}}">1</a> <a href="{{pages[2]}}">2</a></p>
        """;
    return Results.Content(page, "text/html; charset=utf-8");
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
}

sealed class Item
{
    public int Id { get; set; }
    public required string Text { get; set; }
}
