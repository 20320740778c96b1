using DistDb.Tests.Harness.Soak.Clients;

namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>Provides databases for objects.</summary>
internal interface IDatabaseProvider
{
    /// <summary>Number of former objects whose history is kept, to check them again later.</summary>
    int ArchivedMax { get; }

    /// <summary>Provides a database with the required tables for a new object.</summary>
    /// <param name="client">The client to use.</param>
    /// <param name="key">The object's key.</param>
    /// <param name="schema">The statements that create the tables.</param>
    /// <returns>The database's name.</returns>
    /// <exception cref="OperationCanceledException">An error was found in the meantime.</exception>
    Task<string> MoveInAsync(SoakClient client, long key, IReadOnlyList<string> schema);

    /// <summary>Removes an object.</summary>
    /// <param name="client">The client to use.</param>
    /// <param name="old">The object.</param>
    /// <param name="removal">Deletes its rows.</param>
    /// <exception cref="OperationCanceledException">An error was found in the meantime.</exception>
    Task MoveOutAsync(SoakClient client, SoakObject old, SqlRequest removal);
}
