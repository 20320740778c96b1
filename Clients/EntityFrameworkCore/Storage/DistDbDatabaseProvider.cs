using Microsoft.EntityFrameworkCore.Sqlite.Infrastructure.Internal;
using Microsoft.EntityFrameworkCore.Storage;

namespace DistDb.EntityFrameworkCore.Storage;

/// <summary>
/// Gives the provider the name of EF's SQLite provider, by which applications and libraries choose their SQL. With a name of its own,
/// <c>if (migrationBuilder.IsSqlite()) migrationBuilder.Sql("CREATE UNIQUE INDEX ...")</c> would silently skip the index.
/// </summary>
internal sealed class DistDbDatabaseProvider(DatabaseProviderDependencies dependencies)
    : DatabaseProvider<DistDbOptionsExtension>(dependencies)
{
    public override string Name { get; } = typeof(SqliteOptionsExtension).Assembly.GetName().Name!;
}
