using Npgsql;

namespace DistDb.Tests.Support;

/// <summary>A temporary PostgreSQL server on loopback, without durability. Disposing stops it and deletes its files.</summary>
internal sealed class PostgresServer : IAsyncDisposable
{
    private readonly string _program = Prerequisites.Program("pg_ctl");
    private readonly string _folder = Path.Combine(Path.GetTempPath(), $"distdb-postgres-{Guid.NewGuid():N}");
    private readonly int _port = FreePorts.Find(1);

    private PostgresServer() => Source = NpgsqlDataSource.Create($"Host=127.0.0.1;Port={_port};Username=postgres;Command Timeout=120");

    /// <summary>Opens connections to an empty database.</summary>
    public NpgsqlDataSource Source { get; }

    /// <summary>Starts a server, or skips the test if PostgreSQL is not installed.</summary>
    public static async Task<PostgresServer> StartAsync()
    {
        var server = new PostgresServer();
        await server.ControlAsync("init -o '--auth=trust --username=postgres --no-sync --no-locale'");

        // Random transactions often deadlock, and by default each deadlock takes a second.
        await server.ControlAsync(
            $"start -t 120 -l '{server._folder}/log' -o '-h 127.0.0.1 -p {server._port} -k \"\" -F -c deadlock_timeout=10ms'"
        );
        return server;
    }

    public async ValueTask DisposeAsync()
    {
        await Source.DisposeAsync();
        await ControlAsync("stop -m immediate");
        Directory.Delete(_folder, recursive: true);
    }

    private async Task ControlAsync(string arguments)
    {
        // PostgreSQL refuses to run as root.
        var user = Environment.IsPrivilegedProcess ? $"{Prerequisites.Program("runuser")} -u nobody --" : "";
        var (exitCode, output) = await BashCommand.RunAsync("/", $"{user} '{_program}' -D '{_folder}' {arguments}");
        exitCode.Should().Be(0, output);
    }
}
