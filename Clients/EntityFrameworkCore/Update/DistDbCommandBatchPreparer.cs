using Microsoft.EntityFrameworkCore.Update;
using Microsoft.EntityFrameworkCore.Update.Internal;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>Makes EF's commands available without dividing them into batches.</summary>
internal sealed class DistDbCommandBatchPreparer(CommandBatchPreparerDependencies dependencies) : CommandBatchPreparer(dependencies)
{
    /// <summary>Creates the commands for some entries, in the order of their execution.</summary>
    public List<IReadOnlyModificationCommand> CreateSortedCommands(IList<IUpdateEntry> entries, IUpdateAdapter adapter)
    {
        var names = Dependencies.ParameterNameGeneratorFactory.Create();
        return [.. TopologicalSort(CreateModificationCommands(entries, adapter, names.GenerateNext)).SelectMany(commands => commands)];
    }
}
