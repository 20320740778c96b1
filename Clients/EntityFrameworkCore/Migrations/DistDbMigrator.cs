using DistDb.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Internal;
using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Microsoft.EntityFrameworkCore.Storage;

namespace DistDb.EntityFrameworkCore.Migrations;

/// <summary>
/// EF's migrator with transactions that begin at the master. If the database is up to date, the master is not needed, so applications that
/// migrate when they start can also start while it is down.
/// </summary>
internal sealed class DistDbMigrator(
    IMigrationsAssembly assembly,
    IHistoryRepository history,
    IDatabaseCreator creator,
    IMigrationsSqlGenerator generator,
    IRawSqlCommandBuilder commands,
    IMigrationCommandExecutor executor,
    DistDbRelationalConnection connection,
    ISqlGenerationHelper sql,
    ICurrentDbContext context,
    IModelRuntimeInitializer initializer,
    IDiagnosticsLogger<DbLoggerCategory.Migrations> logger,
    IRelationalCommandDiagnosticsLogger commandLogger,
    IDatabaseProvider provider,
    IMigrationsModelDiffer differ,
    IDesignTimeModel model,
    IDbContextOptions options,
    IExecutionStrategy strategy
)
    : Migrator(
        assembly,
        history,
        creator,
        generator,
        commands,
        executor,
        connection,
        sql,
        context,
        initializer,
        logger,
        commandLogger,
        provider,
        differ,
        model,
        options,
        strategy
    )
{
    private readonly IMigrationsAssembly _assembly = assembly;
    private readonly IHistoryRepository _history = history;
    private readonly DistDbMigrationsSqlGenerator? _generator = generator as DistDbMigrationsSqlGenerator;
    private readonly DistDbRelationalConnection _connection = connection;
    private readonly IDiagnosticsLogger<DbLoggerCategory.Migrations> _logger = logger;
    private readonly bool _seeds = options.FindExtension<CoreOptionsExtension>() is not (null or { Seeder: null, AsyncSeeder: null });
    private readonly string _provider = provider.Name;
    private readonly Dictionary<string, IReadOnlyList<MigrationOperation>> _operations = [];

    /// <summary>The commands of the next migration; see <see cref="Prepare"/>.</summary>
    private (string Id, IReadOnlyList<MigrationCommand> Commands)? _prepared;

    public override void Migrate(string? targetMigration)
    {
        if (MigratesToLatest(targetMigration) && !Prepare(_history.GetAppliedMigrations()))
        {
            return;
        }

        _connection.ChangesSchema = true;
        try
        {
            base.Migrate(targetMigration);
        }
        finally
        {
            (_connection.ChangesSchema, _prepared) = (false, null);
        }
    }

    public override async Task MigrateAsync(string? targetMigration, CancellationToken cancellationToken = default)
    {
        if (
            MigratesToLatest(targetMigration) && !Prepare(await _history.GetAppliedMigrationsAsync(cancellationToken).ConfigureAwait(false))
        )
        {
            return;
        }

        _connection.ChangesSchema = true;
        try
        {
            await base.MigrateAsync(targetMigration, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            (_connection.ChangesSchema, _prepared) = (false, null);
        }
    }

    protected override IReadOnlyList<MigrationCommand> GenerateUpSql(
        Migration migration,
        MigrationsSqlGenerationOptions options = MigrationsSqlGenerationOptions.Default
    ) =>
        _prepared is var (id, commands) && id == migration.GetId()
            ? commands
            : GenerateAfter(IdsBefore(migration), () => base.GenerateUpSql(migration, options));

    protected override IReadOnlyList<MigrationCommand> GenerateDownSql(
        Migration migration,
        Migration? previousMigration,
        MigrationsSqlGenerationOptions options = MigrationsSqlGenerationOptions.Default
    ) => GenerateAfter(IdsBefore(migration).Append(migration.GetId()), () => base.GenerateDownSql(migration, previousMigration, options));

    private bool MigratesToLatest(string? targetMigration) => targetMigration is null && _assembly.Migrations.Count > 0;

    /// <summary>
    /// Generates the SQL of the first pending migration. EF would do that in its transaction, which ends if it is idle for a few seconds,
    /// and the first migration of a process takes longer on a busy machine.
    /// </summary>
    /// <returns>False if EF's migrator has nothing to do: no migration, no data to seed, and no difference to report.</returns>
    private bool Prepare(IReadOnlyList<HistoryRow> applied)
    {
        var pending = _assembly.Migrations.Keys.Except(applied.Select(row => row.MigrationId), StringComparer.OrdinalIgnoreCase);
        if (pending.FirstOrDefault() is { } id)
        {
            _prepared = (id, GenerateUpSql(Create(id)));
            return true;
        }

        if (_seeds || HasPendingModelChanges())
        {
            return true;
        }

        _logger.MigrationsNotApplied(this);
        return false;
    }

    private IEnumerable<string> IdsBefore(Migration migration) => _assembly.Migrations.Keys.TakeWhile(id => id != migration.GetId());

    private Migration Create(string id) => _assembly.CreateMigration(_assembly.Migrations[id], _provider);

    /// <summary>Generates SQL for a database that has the given migrations. An application may have replaced the generator.</summary>
    private IReadOnlyList<MigrationCommand> GenerateAfter(IEnumerable<string> ids, Func<IReadOnlyList<MigrationCommand>> generate)
    {
        _generator?.EarlierOperations = ids.SelectMany(id =>
            _operations.TryGetValue(id, out var known) ? known : _operations[id] = Create(id).UpOperations
        );
        try
        {
            return generate();
        }
        finally
        {
            _generator?.EarlierOperations = [];
        }
    }
}
