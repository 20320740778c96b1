using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;

namespace DistDb.EntityFrameworkCore.Migrations;

/// <summary>
/// Generates the same SQL as EF's SQLite provider, but a migration that rebuilds tables remains one transaction: SQLite can ignore foreign
/// keys only for a connection, DistDb also for the rest of a transaction. A rebuilt table also keeps its <see cref="ColumnDefaults"/>.
/// </summary>
internal sealed class DistDbMigrationsSqlGenerator(
    MigrationsSqlGeneratorDependencies dependencies,
    IRelationalAnnotationProvider annotations
) : SqliteMigrationsSqlGenerator(dependencies, annotations)
{
    /// <summary>EF gives a rebuilt table this prefix until it replaces the old one.</summary>
    private const string RebuildPrefix = "ef_temp_";

    private Lazy<ColumnDefaults>? _defaults;

    /// <summary>The operations of the earlier migrations. They are enumerated only if a table is rebuilt.</summary>
    public IEnumerable<MigrationOperation> EarlierOperations { get; set; } = [];

    public override IReadOnlyList<MigrationCommand> Generate(
        IReadOnlyList<MigrationOperation> operations,
        IModel? model = null,
        MigrationsSqlGenerationOptions options = MigrationsSqlGenerationOptions.Default
    )
    {
        var all = EarlierOperations.Concat(operations);
        _defaults = new(() => new(all));
        return base.Generate(operations, model, options);
    }

    protected override void Generate(
        CreateTableOperation operation,
        IModel? model,
        MigrationCommandListBuilder builder,
        bool terminate = true
    )
    {
        if (operation.Name.StartsWith(RebuildPrefix, StringComparison.Ordinal))
        {
            _defaults?.Value.AddTo(operation, operation.Name[RebuildPrefix.Length..]);
        }

        base.Generate(operation, model, builder, terminate);
    }

    protected override void Generate(SqlOperation operation, IModel? model, MigrationCommandListBuilder builder)
    {
        switch (operation)
        {
            case var _ when Options.HasFlag(MigrationsSqlGenerationOptions.Script):
                // The SQL shell accepts PRAGMA foreign_keys only before BEGIN, like SQLite.
                base.Generate(operation, model, builder);
                break;
            case { SuppressTransaction: true, Sql: "PRAGMA foreign_keys = 0;" }:
                builder.AppendLine(operation.Sql).EndCommand();
                break;
            case { SuppressTransaction: true, Sql: "PRAGMA foreign_keys = 1;" }:
                // They are enforced again after the transaction.
                break;
            default:
                base.Generate(operation, model, builder);
                break;
        }
    }
}
