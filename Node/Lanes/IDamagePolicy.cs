using DistDb.Node.Engine;

namespace DistDb.Node.Lanes;

/// <summary>Decides what happens to a database in which a client's statement has found damage.</summary>
internal interface IDamagePolicy
{
    /// <summary>Whether the database stays in use, so that the statement fails for good.</summary>
    bool KeepsDamaged(StorageFailedException error);
}
