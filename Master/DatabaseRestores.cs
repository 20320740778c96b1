using DistDb.Node.Backups;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Requests;

namespace DistDb.Master;

/// <summary>A SQLite file that becomes a database.</summary>
/// <param name="ForeignKeys">Whether a new database enforces foreign keys; null for the backup's setting.</param>
internal sealed record RestoredFile(string Path, DatabaseName Name, bool Replaces, bool? ForeignKeys, List<string> Warnings)
{
    /// <inheritdoc cref="WriteCommand.AsOf"/>
    public long? AsOf { get; init; }

    /// <summary>The database whose tokens it gets from the <see cref="TokenFile"/> beside it; null for none.</summary>
    public string? TokensOf { get; init; }

    /// <summary>Those tokens, after <see cref="DatabaseRestores.PrepareAsync"/>.</summary>
    public IReadOnlyList<StoredToken> Tokens { get; init; } = [];

    /// <summary>See <see cref="LoadDatabaseOperation.Origin"/>; set together with the tokens.</summary>
    public DatabaseOrigin? Origin { get; init; }
}

/// <summary>Decides whether a file may replace a database, and which tokens and settings the database gets. Thread safe.</summary>
internal sealed class DatabaseRestores(
    ClusterTopology topology,
    ILogStore log,
    LocalDatabases local,
    Authority authority,
    TokenDirectory tokens,
    SchemaGate schema,
    DatabaseLoader loader
)
{
    /// <summary>Why this node cannot restore a database now, or null.</summary>
    public Failure? FindRefusal(DatabaseName name) =>
        name.RefusalToReplace() ?? (schema.IsMaster ? loader.RefusalToRestore() : schema.Refusal());

    /// <summary>During a restore, the name may be given to another tenant, whose data the file must not replace.</summary>
    public long CreationOf(DatabaseName name) => authority.CreationOf(name.Value) ?? log.LastIndex.Value;

    /// <summary>Checks a file and converts it. Returns what <see cref="LoadAsync"/> needs, or why the file is refused.</summary>
    public async Task<(RestoredFile? Prepared, Failure? Refusal)> PrepareAsync(RestoredFile file, CancellationToken cancellationToken)
    {
        var (path, name, _, wanted, warnings) = file;
        List<StoredToken> backupTokens;
        try
        {
            backupTokens = file.TokensOf is { } source ? ReadTokens(Path.GetDirectoryName(path)!, source) : [];
        }
        catch (InvalidDataException e)
        {
            return (null, new(FailureCode.BadRequest, $"{e.Message} Nothing was restored."));
        }

        var backup = BackupFile.Describe(path);
        var otherTokens = (tokens.Current?.For(name.Value) ?? []).ExceptBy(backupTokens.Select(t => t.Id), t => t.Id).ToList();
        if (otherTokens.Count > 0 && backup?.Database == name.Value && IsOfOtherDatabase(backup))
        {
            return (null, RefusalOfOtherTenant(name.Value, otherTokens));
        }

        // With its own tokens and no others, it is the backup's database again, so its other backups can be restored too.
        var origin = file.TokensOf == name.Value && otherTokens.Count == 0 ? backup?.Origin : null;

        var foreignKeys = wanted ?? backup?.ForeignKeys;
        var hasForeignKeys = local.Contains(name.Value) ? local.HasForeignKeys(name.Value) : foreignKeys ?? true;
        if (foreignKeys == !hasForeignKeys)
        {
            warnings.Add(
                $"The database \"{name}\" still {(hasForeignKeys ? "enforces" : "ignores")} foreign keys. To change that setting, "
                    + "drop the database before the restore, or choose a new name."
            );
        }

        var refusal = await Task.Run(
            () => ImportedFile.Prepare(path, hasForeignKeys, local.Extensions, warnings, cancellationToken),
            cancellationToken
        );
        return (refusal is null ? file with { ForeignKeys = foreignKeys, Tokens = backupTokens, Origin = origin } : null, refusal);
    }

    /// <summary>Loads a prepared file on all nodes. Returns the result, and the names of the tokens that were brought back.</summary>
    public async Task<(WriteResult Result, List<string> Tokens)> LoadAsync(
        RestoredFile file,
        Caller caller,
        CancellationToken cancellationToken
    )
    {
        var (name, foreignKeys) = (file.Name.Value, file.ForeignKeys ?? true);
        var result = await loader.LoadAsync(file.Path, name, file.Replaces, foreignKeys, caller, file.AsOf, cancellationToken, file.Origin);
        if (result is WriteResult.Done { Index.Value: var index })
        {
            var own = file.Tokens.Where(token => token.Databases.Count == 1);
            return (result, await tokens.RestoreAsync(own, name, caller, () => authority.CreationOf(name) <= index, file.Warnings));
        }

        var failure = ((WriteResult.NotDone)result).Failure;
        failure = failure.Code switch
        {
            FailureCode.NotMaster => schema.Refusal(),
            FailureCode.OutcomeUnknown => failure with
            {
                Detail =
                    $"The cluster did not confirm in time that the database \"{name}\" was replaced. It contains either the old data or "
                    + "the complete file; check it, and send the file again if necessary.",
            },
            _ => failure,
        };
        return (new WriteResult.NotDone(failure), []);
    }

    private static List<StoredToken> ReadTokens(string folder, string database) =>
        [.. (TokenFile.Read(folder) ?? throw new InvalidDataException("The backup has no tokens.")).For(database)];

    /// <summary>
    /// Whether a backup from this cluster's history, or from a branch of it, has another database than the one that has its name now. The
    /// backup of an unrelated cluster is like any imported file: the operator has brought it here for this database.
    /// </summary>
    private bool IsOfOtherDatabase(BackupDescription backup)
    {
        if (
            topology.Timeline is not { } own
            || backup.Timeline?.IsRelatedTo(own) != true
            || authority.IdOf(backup.Database) is not { Creation: > 0 } current
        )
        {
            return false;
        }

        return backup.Origin is { } origin
            ? origin != authority.OriginOf(backup.Database)
            : !OldFormats.IsOfDatabase(backup, own, current.Creation);
    }

    /// <summary>If a name was given to another tenant, that tenant's tokens must not open the data of the earlier one.</summary>
    private static Failure RefusalOfOtherTenant(string name, List<StoredToken> otherTokens) =>
        new(
            FailureCode.Conflict,
            $"\"{name}\" is not the database in the backup: the backup contains an earlier database with this name, which may belong to "
                + "another tenant. These tokens would gain access to its data: "
                + $"{NameList.Abbreviate(otherTokens.ConvertAll(t => t.Name))}. Nothing was restored; use another name, or first revoke "
                + "them or drop the database. If the tokens belong to the database in the backup, restore it together with its tokens."
        );
}
