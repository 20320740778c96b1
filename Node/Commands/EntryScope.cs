namespace DistDb.Node.Commands;

/// <summary>
/// The lanes that a log entry needs. The entry is applied in log order with the other entries of these lanes, while entries of all other
/// lanes can be applied in parallel with it.
/// </summary>
/// <param name="Lane">The file that it belongs to: a database, or <see cref="DatabaseName.Cluster"/>.</param>
internal sealed record EntryScope(string Lane)
{
    /// <summary>The scope of an entry that changes only the cluster's state.</summary>
    public static EntryScope Cluster { get; } = new(DatabaseName.Cluster);

    /// <summary>The scope of an entry that changes how all later ones are executed.</summary>
    public static EntryScope All { get; } = Cluster with { IsExclusive = true };

    /// <summary>The databases that its operation creates, repairs, replaces or deletes.</summary>
    public IReadOnlyList<string> Others { get; init; } = [];

    /// <summary>Whether it needs all lanes.</summary>
    public bool IsExclusive { get; init; }

    /// <summary>The scope of a write that is executed next.</summary>
    /// <param name="databases">The names of all databases. An operation without effect on a database does not wait for it.</param>
    public static EntryScope Of(WriteCommand write, IReadOnlySet<string> databases) =>
        write.Operation switch
        {
            null => new(write.Lane),
            UseSqliteOperation or ResetTimeOperation => All,
            CreateDatabaseOperation { Name: var name } => databases.Contains(name) ? Cluster : Changing(name),
            DropDatabaseOperation { Name: var name } => databases.Contains(name) ? Changing(name) : Cluster,
            LoadDatabaseOperation load => Cluster with { Others = [load.Name, load.Staging] },
            RepairOperation { Name: var name } when VerdictOperation.IsOfClients(name) => Cluster with { Others = [name] },
            _ => Cluster,
        };

    /// <summary>Whether it needs a lane.</summary>
    public bool Includes(string lane) => IsExclusive || lane == Lane || Others.Contains(lane);

    public bool Equals(EntryScope? other) =>
        other is not null && (Lane, IsExclusive) == (other.Lane, other.IsExclusive) && Others.SequenceEqual(other.Others);

    public override int GetHashCode() => HashCode.Combine(Lane, IsExclusive, Others.Count);

    /// <summary>The marker of a restore decides whether clients may write to any database.</summary>
    private static EntryScope Changing(string name) => (name == DatabaseName.RestoreMarker ? All : Cluster) with { Others = [name] };
}
