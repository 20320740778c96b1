using System.Net;
using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Hosting;

/// <summary>Runs the second part of docs/tutorials/new-application.md, while a user adds and reads items.</summary>
[Trait("Suite", "large")]
public sealed class TodoSampleTests : IDisposable
{
    private const string KillAtExit = "trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait' EXIT";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-todo-");
    private readonly int _port = FreePorts.Find(7);

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task A_user_stays_signed_in_and_sees_each_own_item_during_a_rolling_deployment()
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "haproxy.cfg"), Adapt(Repository.Read("samples/todo/haproxy.cfg")));
        var part = Repository.Read("docs/tutorials/new-application.md").Split("\n## Add a load balancer")[1];
        var blocks = Markdown.CodeBlocks("sh", part).Select(Adapt).ToList();
        var script = string.Join('\n', [KillAtExit, .. blocks[..3], Step("started"), .. blocks[3..^1], Step("deployed"), blocks[^1]]);
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{Path.GetDirectoryName(DistDbProcess.Executable)}:{Environment.GetEnvironmentVariable("PATH")}",
            ["TODO_PORT"] = $"{_port}",
            ["TODO_NODE_PORT"] = $"{_port + 3}",
        };
        using var shell = DistDbProcess.StartProgram(_folder.FullName, environment, "bash", ["-ec", script]);
        using var user = new HttpClient(new SocketsHttpHandler { UseProxy = false, CookieContainer = new CookieContainer() })
        {
            BaseAddress = new($"http://127.0.0.1:{_port + 6}"),
        };
        await Wait.UntilAsync(
            "the instances run",
            () => Task.FromResult(HasReached("started") || shell.HasExited),
            () => shell.Output + shell.Errors
        );
        await PostAsync("/login", "name", "Bo");
        var firstOwner = await ValueAsync("SELECT Owner FROM Jobs");
        Continue("started");

        for (var count = 0; !HasReached("deployed") && !shell.HasExited; count++)
        {
            // The page follows a redirect, which the load balancer sends to another instance.
            var page = await PostAsync("/add", "text", $"item{count}");
            page.Should().Contain($"<li>item{count} ").And.Contain("Signed in as Bo.");
            await Task.Delay(50);
        }

        shell.HasExited.Should().BeFalse(shell.Output + shell.Errors);
        await Wait.UntilAsync("another process has the job", async () => await ValueAsync("SELECT Owner FROM Jobs") != firstOwner);
        (await ValueAsync("SELECT count(*) FROM Keys")).Should().Be("1");
        (await ValueAsync("SELECT count(DueOn) FROM Items")).Should().Be("0");
        Continue("deployed");
        (await shell.WaitForExitAsync(TimeSpan.FromMinutes(1))).Should().Be(0, shell.Output + shell.Errors);
        shell.Output.Split('\n').Count(line => line == "Signed in as Ada").Should().Be(3);

        static string Step(string name) => $"touch {name}; while [ -e {name} ]; do sleep 0.1; done";

        bool HasReached(string name) => File.Exists(Path.Combine(_folder.FullName, name));

        void Continue(string name) => File.Delete(Path.Combine(_folder.FullName, name));

        async Task<string> PostAsync(string path, string field, string value)
        {
            using var form = new FormUrlEncodedContent([new(field, value)]);
            using var response = await user.PostAsync(path, form);
            return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
        }
    }

    private async Task<string?> ValueAsync(string sql)
    {
        await using var source = new DistDb.Data.DistDbDataSource($"Servers=http://localhost:{_port + 3}");
        await using var command = source.CreateCommand(sql);
        return (await command.ExecuteScalarAsync())?.ToString();
    }

    /// <summary>Uses free ports, and the build of the sample that the solution has made.</summary>
    private string Adapt(string text) =>
        Regex
            .Replace(text, @"\b(500[012]|7070|8000)\b", port =>
                $"{_port + port.Value switch { "7070" => 3, "8000" => 6, var own => own[^1] - '0' }}"
            )
            .Replace("dotnet build samples/todo -o todo", $"ln -s '{AppContext.BaseDirectory}' todo", StringComparison.Ordinal)
            .Replace("haproxy -f samples/todo/", $"'{Prerequisites.Program("haproxy")}' -f ", StringComparison.Ordinal);
}
