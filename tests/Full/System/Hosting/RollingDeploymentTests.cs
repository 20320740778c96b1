using DistDb.Tests.Support;
using DistDb.Tests.System.EntityFramework;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace DistDb.Tests.System.Hosting;

/// <summary>The documented deployment: one instance at a time is replaced by a version that migrates when it starts.</summary>
public sealed class RollingDeploymentTests : IDisposable
{
    private readonly ApplicationFolder _folder = new();
    private readonly int _basePort = FreePorts.Find(3);

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Old_instances_insert_rows_after_migrations_have_added_required_columns_and_rebuilt_the_table()
    {
        var apps = await Task.WhenAll(Enumerable.Range(0, 3).Select(id => StartAsync(id, "Posts")));
        var saved = 0;
        try
        {
            for (var id = 0; id < apps.Length; id++)
            {
                using var replaced = new CancellationTokenSource();
                var clients = Task.WhenAll(apps.Where(app => app != apps[id]).Select(app => InsertAsync(app, replaced.Token)).ToList());
                try
                {
                    await apps[id].StopAsync();
                    apps[id].Dispose();
                    apps[id] = await StartAsync(id, target: null);
                    await Wait.UntilAsync("it is healthy", () => apps[id].Services.GetRequiredService<DistDb.Hosting.DistDbNode>().IsReady);
                }
                finally
                {
                    await replaced.CancelAsync();
                    saved += (await clients).Sum();
                }
            }

            await using var connection = ApplicationFolder.Connect(apps[0]);
            connection.Consistency = DistDb.Data.DistDbConsistency.Strong;
            await using var blog = new Blog(new DbContextOptionsBuilder<Blog>().UseDistDb(connection).Options);
            (await blog.Set<Blog.Post>().ToListAsync())
                .Should()
                .HaveCount(saved)
                .And.OnlyContain(post => post.Title == "old" && post.Status == "draft" && post.Rank == 7);
        }
        finally
        {
            Array.ForEach(apps, app => app.Dispose());
        }
    }

    /// <summary>Saves posts like the old version, at least once after the replacement. Any error fails the test.</summary>
    private static async Task<int> InsertAsync(IHost app, CancellationToken replaced)
    {
        var count = 0;
        for (var isLast = false; !isLast; count++)
        {
            isLast = replaced.IsCancellationRequested;
            await using var scope = app.Services.CreateAsyncScope();
            var blog = scope.ServiceProvider.GetRequiredService<OldBlog>();
            blog.Posts.Add(new() { Title = "old" });
            await blog.SaveChangesAsync(CancellationToken.None);
        }

        return count;
    }

    private async Task<IHost> StartAsync(int id, string? target)
    {
        var app = _folder.Build(
            o => (o.NodeId, o.Nodes) = (id, [.. Enumerable.Range(_basePort, 3).Select(port => $"http://localhost:{port}")]),
            services => services.AddDbContext<Blog>(o => o.UseDistDb()).AddDbContext<OldBlog>(o => o.UseDistDb())
        );
        await using var scope = app.Services.CreateAsyncScope();
        var database = scope.ServiceProvider.GetRequiredService<Blog>().Database;
        await (target is null ? database.MigrateAsync() : database.MigrateAsync(target));
        await app.StartAsync();
        return app;
    }

    private sealed class OldBlog(DbContextOptions<OldBlog> options) : DbContext(options)
    {
        public DbSet<OldPost> Posts => Set<OldPost>();
    }

    private sealed class OldPost
    {
        public int Id { get; set; }

        public string? Title { get; set; }
    }
}
