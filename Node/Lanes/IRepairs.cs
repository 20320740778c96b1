using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Lanes;

/// <summary>The repair of this node's files, which must learn of the entries that concern it. The caller holds the entry's lanes.</summary>
internal interface IRepairs
{
    /// <summary>Applies a verdict before its entry is committed to the cluster's file.</summary>
    void Apply(RepairOperation verdict, EntryContext entry);

    /// <summary>A database was dropped or restored, so its old file is no longer suspect.</summary>
    void Forget(string name);
}
