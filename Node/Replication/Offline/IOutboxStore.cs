namespace DistDb.Node.Replication.Offline;

/// <summary>
/// Keeps an <see cref="Outbox"/> on disk, or in the simulator. Each change is atomic, and synced when its method returns. Methods throw a
/// <see cref="Database.StorageFailedException"/> if the storage fails.
/// </summary>
internal interface IOutboxStore : IDisposable
{
    /// <summary>Reads all writes, by position.</summary>
    IReadOnlyList<OfflineWrite> Load();

    /// <summary>Reserves more numbers than a process can use.</summary>
    /// <param name="above">A number that they must exceed, like all earlier ones.</param>
    /// <returns>The id of the outbox, and the first number.</returns>
    (Guid Id, long First) Reserve(long above);

    /// <summary>Adds or replaces some writes, and deletes others.</summary>
    void Save(IReadOnlyList<OfflineWrite> saved, IReadOnlyList<OfflineWrite> deleted);
}
