using System.Collections.Immutable;
using System.Globalization;

namespace DistDb.Node.Commands;

/// <summary>
/// Where a cluster's data comes from (docs/design/backups.md). It is a part of the cluster's replicated state. Immutable.
/// </summary>
/// <param name="Timeline">The current timeline; null until the cluster has an id.</param>
/// <param name="Origins">The origins of the databases that came here with their tokens, by name. The others were created here.</param>
/// <param name="LacksMain">Whether the cluster has started from a backup in which <c>main</c> was damaged. That database always exists,
/// so it rejects writes until it is restored. Otherwise an application would take it for a new one, and fill it.</param>
internal sealed record Lineage(Timeline? Timeline, ImmutableDictionary<string, DatabaseOrigin> Origins, bool LacksMain)
{
    /// <summary>Explains <see cref="LacksMain"/>, with advice.</summary>
    public const string LackOfMain =
        "The database \"main\" is empty and read-only, because the cluster was started from a backup in which it was damaged. Restore it "
        + "from an older backup, or from any SQLite file, with 'distdb restore main --from FILE --replace'.";

    /// <summary>The lineage of a cluster that has no id yet.</summary>
    public static Lineage None { get; } = new(null, [], LacksMain: false);

    /// <summary>The origin of a database; null if the timeline is unknown.</summary>
    /// <param name="database">Its name, and the entry of this cluster's log that has created it.</param>
    public DatabaseOrigin? OriginOf(DatabaseId database) =>
        Origins.GetValueOrDefault(database.Name) ?? (Timeline is null ? null : DatabaseOrigin.Of(Timeline, database.Creation));

    /// <summary>The lineage after an operation has succeeded.</summary>
    /// <param name="operation">Null for a write of statements.</param>
    public Lineage After(Operation? operation) =>
        operation switch
        {
            SetTimelineOperation set => this with { Timeline = set.Timeline, LacksMain = LacksMain || set.LacksMain },
            LoadDatabaseOperation load when load.Name == DatabaseName.Main.Value => this with { LacksMain = false },
            LoadDatabaseOperation { Origin: { } origin } load => this with { Origins = Origins.SetItem(load.Name, origin) },
            DropDatabaseOperation drop => this with { Origins = Origins.Remove(drop.Name) },
            _ => this,
        };
}

/// <summary>
/// The lasting identity of a database: the log entry that first created it. Unlike a <see cref="DatabaseId"/>, it stays the same when the
/// database is restored or moved together with its tokens. A backup with another origin may therefore belong to another tenant, even if it
/// has the same name.
/// </summary>
/// <param name="Timeline">The id of the entry's timeline; empty for a database that every cluster has.</param>
/// <param name="Creation">The entry; 0 for such a database.</param>
internal sealed record DatabaseOrigin(Guid Timeline, long Creation)
{
    /// <summary>The origin of a database that an entry of a timeline's log has created.</summary>
    public static DatabaseOrigin Of(Timeline timeline, long creation) =>
        new(creation == 0 ? Guid.Empty : timeline.At(creation).Id, creation);

    /// <summary>Reads the result of <see cref="ToString"/>; null for null.</summary>
    /// <exception cref="InvalidDataException">The text is invalid.</exception>
    public static DatabaseOrigin? Parse(string? text) =>
        text is null ? null
        : text.Split(' ') is [var id, var index]
        && Guid.TryParseExact(id, "n", out var timeline)
        && long.TryParse(index, NumberStyles.None, CultureInfo.InvariantCulture, out var creation)
            ? new(timeline, creation)
        : throw new InvalidDataException("The origin of a database is invalid.");

    /// <summary>The stored text: the timeline's id, a space, and the entry.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Timeline:n} {Creation}");
}
