// Each item is an entry of ASP.NET Core's IDistributedCache.
using Microsoft.Extensions.Caching.Distributed;
using NeoSmart.Caching.Sqlite;

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddSqliteCache(Items.File, new SQLitePCL.SQLite3Provider_e_sqlite3());
var app = builder.Build();
var cache = app.Services.GetRequiredService<IDistributedCache>();
app.MapItems(name => cache.SetStringAsync(name, name), names => names.Select(cache.GetString).Where(value => value is not null));
await app.RunAsync();
