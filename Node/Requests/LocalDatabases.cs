using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Repair.Integrity;

namespace DistDb.Node.Requests;

/// <summary>
/// Provides the information about this node's databases that any thread may read. Requests use this class instead of the
/// <see cref="DatabaseSet"/>, because only the workers may call most of its members.
/// </summary>
/// <param name="scratchFolder">The directory for temporary files.</param>
internal sealed class LocalDatabases(DatabaseSet databases, AppliedState applied, NodeAvailability availability, string scratchFolder)
{
    /// <summary>All databases that clients can see, sorted by name. Each call copies them; see <see cref="Contains"/>.</summary>
    public IReadOnlyCollection<string> Names => [.. databases.Names.Where(n => !DatabaseName.IsStaging(n))];

    /// <summary>Size of all database files in bytes, without their write-ahead logs.</summary>
    public long TotalBytes => Names.Sum(BytesOf);

    /// <summary>The version of the SQLite that executes the log, such as <c>3.53.4</c>.</summary>
    public string SqliteVersion => databases.Library.Version;

    /// <inheritdoc cref="DatabaseOptions.DatabaseBytesMax"/>
    public long DatabaseBytesMax => databases.Options.DatabaseBytesMax;

    /// <inheritdoc cref="DatabaseSet.Extensions"/>
    public SqliteExtensions Extensions => databases.Extensions;

    /// <summary>The saved queries of all databases, sorted by database and name.</summary>
    public IReadOnlyList<SavedQuery> SavedQueries => applied.SavedQueries;

    /// <summary>The moves of databases that have a file in this cluster, sorted by name. These databases accept no writes.</summary>
    public IEnumerable<KeyValuePair<string, DatabaseMove>> UnfinishedMoves =>
        applied.Rules.Moves.Where(move => databases.Names.Contains(move.Key)).OrderBy(move => move.Key, StringComparer.Ordinal);

    /// <summary>The names of the databases that have moved to another cluster, and have left only their address here.</summary>
    public IEnumerable<string> MovedNames => applied.Rules.Moves.Keys.Where(name => !databases.Names.Contains(name));

    public bool Contains(string database) => !DatabaseName.IsStaging(database) && databases.Names.Contains(database);

    /// <summary>Size of a database file in bytes, without its write-ahead log.</summary>
    public long BytesOf(string database) => databases.ByteCount(database);

    /// <inheritdoc cref="DatabaseSet.HasForeignKeys"/>
    public bool HasForeignKeys(string database) => databases.HasForeignKeys(database);

    /// <inheritdoc cref="DatabaseSet.FaultOf"/>
    public string? FaultOf(string database) => databases.FaultOf(database);

    /// <summary>Describes the damaged page of a database; null if it has none, or if another node is about to repair it.</summary>
    public string? KeptDamageOf(string database) =>
        availability.HasDamagedPage(database) && (availability.Refusal(database) is null || availability.IsStopped(database))
            ? RepairCoordinator.DescribeDamagedPage(database)
            : null;

    /// <inheritdoc cref="IndexAdvisor.Suggest"/>
    public string? SuggestIndex(string sql, IReadOnlyList<SchemaObject> schema) =>
        IndexAdvisor.Suggest(sql, schema, scratchFolder, databases.Options with { Library = databases.Library });
}
