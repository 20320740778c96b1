using DistDb.Bench.Applications;
using DistDb.Bench.Compare;
using Npgsql;

namespace DistDb.Bench.Breadth;

/// <summary>A primary with two standbys, one of which confirms each commit.</summary>
/// <param name="servers">The running servers.</param>
internal sealed class PostgresSite(PostgresPeer servers, string folder, CancellationToken cancellation) : Site(folder, cancellation)
{
    private const string Administration = "postgres";

    public override Peer Servers => servers;

    protected override string[] Variables =>
        [PathWith(PostgresPeer.Programs), "PGHOST=127.0.0.1", $"PGPORT={servers.PrimaryPort}", "PGUSER=postgres", "PGCLIENTENCODING=UTF8"];

    public override Target TargetOf(string database) => Target.Postgres(servers, servers.PrimaryPort, database: database);

    public override async Task LoadAsync(Dataset data)
    {
        await CreateAsync(data.Database, template: null);
        await RunAsync(
            $"psql $data -c '{Dataset.CreateTable}' -c \"\\copy items FROM $files/items.csv CSV HEADER\" -c 'VACUUM ANALYZE'; "
                + "pg_dump $data >$data.sql; pg_dump --format=custom $data >$data.backup",
            data
        );
    }

    public override Task CreateAsync(string database, string? template)
    {
        // Idle connections to the template would prevent the copy.
        NpgsqlConnection.ClearAllPools();
        return ExecuteAsync(Administration, $"CREATE DATABASE {database} TEMPLATE {template ?? "template0"} ENCODING UTF8");
    }

    public override Task DropAsync(string database) => ExecuteAsync(Administration, $"DROP DATABASE IF EXISTS {database} WITH (FORCE)");

    public override Task SettleAsync() =>
        Waiting.UntilAsync(
            "PostgreSQL's standbys have applied the log",
            async () =>
                await NumberAsync(Administration, "SELECT count(*) FROM pg_stat_replication WHERE replay_lsn < pg_current_wal_flush_lsn()")
                == 0,
            [],
            Cancellation
        );
}
