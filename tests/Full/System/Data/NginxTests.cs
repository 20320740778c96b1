using System.Diagnostics;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>The provider behind nginx as a load balancer, with the documented configuration.</summary>
public sealed class NginxTests
{
    [Fact]
    public async Task Calls_pass_the_proxy_and_survive_the_loss_of_a_node()
    {
        var nginx = Prerequisites.Program("nginx");
        await using var cluster = await ProcessCluster.StartAsync();
        var (folder, port) = (Directory.CreateDirectory(Path.Combine(cluster.Folder, "nginx")).FullName, FreePorts.Find(2));
        var location = Markdown.CodeBlocks("nginx", Repository.Read("docs/clients/protocol.md")).Single();
        await File.WriteAllTextAsync(
            Path.Combine(folder, "nginx.conf"),
            $$"""
            daemon off; master_process off; pid nginx.pid; events {}
            http {
              access_log off; client_body_temp_path body; proxy_temp_path proxy;
              fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
              upstream distdb { server {{Place(1)}}; server {{Place(2)}} backup; }
              server { listen 127.0.0.1:{{port}}; {{location}} }
              server { listen 127.0.0.1:{{port + 1}}; location / { proxy_pass http://{{Place(0)}}; } }
            }
            """
        );
        using var proxy = Process.Start(nginx, ["-p", folder, "-c", "nginx.conf", "-e", "error.log"]);
        try
        {
            await using var connection = new DistDbConnection($"Servers=http://127.0.0.1:{port};Command Timeout=120");
            await connection.OpenAsync();
            await using (var transaction = connection.BeginTransaction())
            {
                // The transaction begins on node 1, and the master forwards its schema change there.
                await connection.ExecuteAsync("SELECT 1");
                await connection.ExecuteAsync("CREATE TABLE t (a)");
                await transaction.CommitAsync();
            }

            // Larger than nginx allows for the body of a request.
            await connection.ExecuteAsync("INSERT INTO t VALUES (@a)", new { a = new byte[3_000_000] });
            cluster[1].Kill();
            await connection.ExecuteAsync("INSERT INTO t SELECT a FROM t");
            (await connection.QueryAsync<byte[]>("SELECT a FROM t")).Select(a => a.Length).Should().Equal(3_000_000, 3_000_000);

            await using var unprepared = new DistDbConnection($"Servers=http://127.0.0.1:{port + 1}");
            await unprepared
                .Awaiting(c => c.OpenAsync())
                .Should()
                .ThrowAsync<DistDbException>()
                .WithMessage("*headers Upgrade and Connection*");
        }
        finally
        {
            proxy.Kill();
            await proxy.WaitForExitAsync();
        }

        string Place(int node) => $"127.0.0.1:{cluster[node].Address.Port}";
    }
}
