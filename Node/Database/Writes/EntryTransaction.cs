using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// An open log entry: a transaction in each database that it changes, and always in <c>main</c>. Databases that already include the entry
/// are left out. Following entries may share these transactions (<see cref="BeginNext"/>). Only the writing thread uses it.
/// </summary>
internal sealed class EntryTransaction(EntryContext context, DatabaseCache databases, DatabaseList list, StagedFileLoader loader)
{
    private static readonly string _mainName = DatabaseName.Main.Value;
    private static readonly string _historyName = DatabaseName.HistoryQuery.Value;

    private readonly Dictionary<string, ReplicaDatabase> _begun = [];

    // The databases other than main that are changed, each with the last entry that changes it.
    private readonly Dictionary<string, long> _touched = [];
    private long? _mainContentIndex;

    /// <summary>What statements use from the entry.</summary>
    public EntryContext Context { get; private set; } = context;

    /// <summary>The entry's operation, which is its last write; null if it has none, or if <c>main</c> already includes it.</summary>
    public WriteCommand? OperationCommand { get; private set; }

    /// <summary>The database that the entry creates, if any. Valid until the list of databases contains it.</summary>
    public CreateDatabaseOperation? Created =>
        OperationCommand?.Operation switch
        {
            CreateDatabaseOperation creation when !list.Names.Contains(creation.Name) => creation,
            LoadDatabaseOperation { Name: var name, ForeignKeys: var foreignKeys } when !list.Names.Contains(name) => new(
                name,
                IfNotExists: false,
                foreignKeys
            ),
            _ => null,
        };

    /// <summary>The database that the entry drops, if any. Valid until it is removed from the list of databases.</summary>
    public string? Dropped =>
        OperationCommand?.Operation switch
        {
            DropDatabaseOperation { Name: var name } when list.Names.Contains(name) => name,
            LoadDatabaseOperation { Staging: var name } when list.Names.Contains(name) => name,
            _ => null,
        };

    /// <summary>The last of the open entries that changes the content of <c>main</c> for clients, if any.</summary>
    public long? MainContentIndex =>
        OperationCommand?.Operation is LoadDatabaseOperation { Name: var name } && name == _mainName ? Context.Index : _mainContentIndex;

    /// <summary>The databases that have a transaction for the entry.</summary>
    public IReadOnlyCollection<string> BegunNames => _begun.Keys;

    /// <summary>The databases other than <c>main</c> that were changed, each with the last entry that changed it.</summary>
    public IReadOnlyDictionary<string, long> Touched => _touched;

    /// <summary>The files that the commit may change or delete, apart from the query history.</summary>
    public IEnumerable<string> AffectedNames =>
        BegunNames.Concat(new[] { Dropped, (OperationCommand?.Operation as LoadDatabaseOperation)?.Name }.OfType<string>());

    /// <inheritdoc cref="DatabaseWriter.TransactionLost"/>
    public bool TransactionLost
    {
        get
        {
            // Checked at every write, so without LINQ.
            foreach (var database in _begun.Values)
            {
                if (database.Writer.TransactionLost)
                {
                    return true;
                }
            }

            return false;
        }
    }

    /// <summary>
    /// Whether SQLite may reject the commit because of the content. Virtual tables write their cached data at that time, and find damage.
    /// </summary>
    public bool MayRejectCommit => _begun.Values.Any(d => d.Writer.HasVirtualTables);

    /// <inheritdoc cref="DatabaseSet.MayShareCommit"/>
    public bool MayShareCommit => IsMainBehind && OperationCommand is null && _begun.Values.All(d => d.Writer.MayShareCommit);

    /// <summary>Whether <c>main</c> lacks the entry. If not, the entry is only repeated for other files.</summary>
    public bool IsMainBehind => _begun.ContainsKey(_mainName);

    private DatabaseWriter Main => databases.Main.Writer;

    /// <summary>Opens the transaction in <c>main</c>.</summary>
    /// <inheritdoc cref="DatabaseWriter.Begin" path="/exception"/>
    public void Begin() => _ = Use(_mainName);

    /// <inheritdoc cref="DatabaseWriter.BeginNext"/>
    public void BeginNext(EntryContext next)
    {
        Context = next;
        Begin();
    }

    /// <inheritdoc cref="DatabaseWriter.Execute"/>
    public WriteOutcome Execute(WriteCommand command, int ordinal, WriteRights rights, TimeSpan limit)
    {
        if (command.Operation is not null)
        {
            var done = Main.Execute(command, ordinal, rights, limit);
            if (done is WriteOutcome.Succeeded)
            {
                OperationCommand = command;
            }

            return done;
        }

        if (!list.Names.Contains(command.Database))
        {
            return new WriteOutcome.Failed(DatabaseSet.NoSuchDatabase(command.Database));
        }

        if (command.Database == _mainName)
        {
            _mainContentIndex = Context.Index;
            return Main.Execute(command, ordinal, rights, limit);
        }

        if (command.Database == _historyName)
        {
            return new WriteOutcome.Failed(
                new(FailureCode.Forbidden, $"The database \"{_historyName}\" is read-only; only the cluster writes to it.")
            );
        }

        var outcome = Use(command.Database)!.Writer.Execute(command, ordinal, rights, limit);
        if (outcome is WriteOutcome.Succeeded)
        {
            _touched[command.Database] = Context.Index;
        }

        return outcome;
    }

    /// <inheritdoc cref="DatabaseSet.Replay"/>
    public IReadOnlyList<StatementResult>? Replay(LoggedWrite write, int ordinal, bool collectRows)
    {
        var results = FindReplayer(write.Command)?.Replay(write, ordinal, collectRows);
        NoteReplayed(write.Command);
        return results;
    }

    /// <inheritdoc cref="DatabaseSet.Apply"/>
    public WriteOutcome? Apply(LoggedWrite write, int ordinal, bool collectRows)
    {
        var outcome = FindReplayer(write.Command)?.Apply(write, ordinal, collectRows);
        if (outcome is not WriteOutcome.Failed)
        {
            NoteReplayed(write.Command);
        }

        return outcome;
    }

    /// <summary>Records that the entry has rows for the query history, so that it is applied again if a crash loses them.</summary>
    public void TouchHistory() => _touched[_historyName] = Context.Index;

    /// <summary>
    /// Commits the entry in every database that it changes, and in <c>main</c> last. A database that it creates must already exist.
    /// </summary>
    /// <param name="batch">The entry's writes; null if unknown.</param>
    /// <inheritdoc cref="DatabaseSet.Commit" path="/exception"/>
    public void Commit(WriteBatch? batch)
    {
        var load = OperationCommand?.Operation as LoadDatabaseOperation;
        if (load is not null && load.Name != _mainName)
        {
            _touched[load.Name] = Context.Index;
            if (databases.Get(load.Name) is var target && (Created is not null || target.Writer.AppliedIndex < Context.Index))
            {
                loader.Load(target, load, Context, draft => draft.Commit());
            }

            // The transaction with earlier failed writes to this database, if any, was discarded with the old content.
            _begun.Remove(load.Name);
        }

        foreach (var (name, database) in _begun.Where(d => d.Key != _mainName))
        {
            if (!_touched.ContainsKey(name))
            {
                // It contains only failed writes, which no replica knows.
                database.Writer.Rollback();
                continue;
            }

            databases.MarkUnconfirmed(name);
            Commit(name, database.Writer.Commit, batch);
        }

        if (IsMainBehind)
        {
            databases.MarkUnconfirmed(_mainName);
            if (load?.Name == _mainName)
            {
                loader.Load(databases.Main, load, Context, CommitMainDraft);
            }
            else
            {
                Commit(_mainName, () => CommitMain(Main), batch);
            }
        }
    }

    /// <summary>Rolls back the entry in all databases.</summary>
    /// <inheritdoc cref="DatabaseWriter.Rollback" path="/exception"/>
    public void Rollback()
    {
        foreach (var database in _begun.Values)
        {
            database.Writer.Rollback();
        }
    }

    /// <summary>The position of the first write to a database in an entry, or null.</summary>
    private static int? FindWrite(WriteBatch? batch, string name)
    {
        for (var i = 0; i < batch?.Writes.Count; i++)
        {
            if (batch.Writes[i].Command is { Operation: null } command && command.Database == name)
            {
                return i;
            }
        }

        return null;
    }

    /// <summary>
    /// Opens the database's transaction for the entry, if necessary. Returns null if the database already includes the entry.
    /// </summary>
    private ReplicaDatabase? Use(string name)
    {
        if (_begun.TryGetValue(name, out var begun))
        {
            if (begun.Writer.OpenIndex != Context.Index)
            {
                begun.Writer.BeginNext(ContextOf(name));
            }

            return begun;
        }

        var database = databases.Get(name);
        if (Context.Index <= database.Writer.AppliedIndex)
        {
            return null;
        }

        database.Writer.Begin(ContextOf(name));
        _begun[name] = database;
        return database;
    }

    /// <summary>No changes are kept for staging databases.</summary>
    private EntryContext ContextOf(string name) => DatabaseName.IsStaging(name) ? Context with { ChangesBytesMax = null } : Context;

    /// <summary>The writer that replays a write; null if the write was already executed before a crash.</summary>
    private DatabaseWriter? FindReplayer(WriteCommand command)
    {
        if (command.Operation is not null || command.Database == _mainName)
        {
            return IsMainBehind ? Main : null;
        }

        // If main is ahead, the database may have been dropped since.
        return list.Names.Contains(command.Database) ? Use(command.Database)?.Writer
            : !IsMainBehind ? null
            : throw new DatabaseTamperedException(
                $"Entry {Context.Index} writes to the database \"{command.Database}\", which this node does not have."
            );
    }

    private void NoteReplayed(WriteCommand command)
    {
        if (command.Operation is not null)
        {
            OperationCommand = IsMainBehind ? command : null;
        }
        else if (command.Database == _mainName)
        {
            _mainContentIndex = Context.Index;
        }
        else
        {
            _touched[command.Database] = Context.Index;
        }
    }

    /// <summary>
    /// Commits one database. A virtual table can reject the commit on all replicas, although the entry is already in the log. Then the
    /// nodes agree to apply the entry without its writes to this database.
    /// </summary>
    private void Commit(string name, Action commit, WriteBatch? batch)
    {
        try
        {
            commit();
        }
        catch (StorageFailedException e) when (e.IsInternalError && FindWrite(batch, name) is { } ordinal)
        {
            var failure = new Failure(
                FailureCode.SqlError,
                $"SQLite rejected the commit ({e.Reason}). Nothing was changed. Check the virtual tables of the database.",
                e.SqliteCode
            );
            throw new ReplayMismatchException(
                $"Entry {Context.Index} cannot be committed to {databases.PathOf(name)}: {e.Reason}.",
                Context.Index,
                ordinal,
                EffectDigest.Of(ordinal, failure)
            )
            {
                CommitFailure = failure,
            };
        }
    }

    private void CommitMain(DatabaseWriter main)
    {
        foreach (var (name, index) in _touched)
        {
            main.Registry.Touch(name, index);
        }

        main.Commit();
    }

    private void CommitMainDraft(DatabaseWriter draft)
    {
        // Effects of the entry in the database's open transaction are lost with it, so execute them in the draft.
        _ = draft.Apply(new(OperationCommand!, default), ordinal: 0, collectRows: false);
        CommitMain(draft);
    }
}
