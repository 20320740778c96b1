using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Update;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>Creates the batches in which <c>SaveChanges</c> sends rows.</summary>
internal sealed class DistDbModificationCommandBatchFactory(
    ModificationCommandBatchFactoryDependencies dependencies,
    IDbContextOptions options
) : IModificationCommandBatchFactory
{
    /// <summary>Without transactions, rows are saved independently. A batch is atomic, so each row must be sent alone.</summary>
    public ModificationCommandBatch Create() =>
        dependencies.CurrentContext.Context.Database.AutoTransactionBehavior == AutoTransactionBehavior.Never
            ? new SingularModificationCommandBatch(dependencies)
            : new DistDbModificationCommandBatch(dependencies, RelationalOptionsExtension.Extract(options).MaxBatchSize);
}
