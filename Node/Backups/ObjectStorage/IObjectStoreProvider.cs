namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>Opens object stores. It is in another assembly, so that only applications that use one contain its libraries.</summary>
internal interface IObjectStoreProvider
{
    /// <inheritdoc cref="ObjectStore.Open"/>
    ObjectStore Open(ObjectLocation location, TimeProvider time);

    /// <summary>Checks the configuration, as far as this is possible without a network.</summary>
    /// <returns>The problem, or null.</returns>
    string? FindConfigurationProblem();
}
