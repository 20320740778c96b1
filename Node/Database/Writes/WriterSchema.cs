using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Keeps track of the schema while writes change it or are rolled back. It discards everything that was derived from the previous schema,
/// and rejects definitions that could make later writes fail inside SQLite.
/// <para>SQLite's copy of the schema must always equal the one that a restarted node would read from the file, so SQLite reads the schema
/// again after each change. That takes as long as parsing all definitions. The exception is a <see cref="SchemaAddition"/>, for which
/// SQLite has already parsed the new definitions in the same way.</para>
/// </summary>
/// <param name="changes">Holds the definitions of the changed tables.</param>
internal sealed class WriterSchema(Connection connection, StatementCache cache, ChangeCapture changes, bool foreignKeys)
{
    private readonly InternalStatement _findIntruder = connection.KeepInternal(InternalSchema.FindIntruder);
    private readonly InternalStatement _flush = connection.KeepInternal("SAVEPOINT flush");
    private readonly InternalStatement _endFlush = connection.KeepInternal("RELEASE flush");

    private VirtualTables? _virtualTables;
    private bool _isAnalyzedByWrite;
    private bool _isAlteredByWrite;
    private bool _isExtendedByWrite;
    private bool _hasWrittenContentless;

    /// <inheritdoc cref="DatabaseWriter.Fault"/>
    public string? Fault { get; private set; }

    public bool HasVirtualTables => !VirtualTables.IsEmpty;

    /// <summary>
    /// Whether the open transaction has written to a virtual table. Such tables keep settings and counters in memory, which affect what
    /// they store later, and which a rollback does not restore (findings/sqlite-fts5-state-in-connection.sh). They are therefore reopened
    /// after a rollback. A rollback that replicas do not repeat must include the whole transaction, because extensions may write at its
    /// commit.
    /// </summary>
    public bool HasWrittenVirtualTables { get; private set; }

    /// <summary>Whether an earlier write of the open entry has changed the schema.</summary>
    public bool IsChangedByEntry { get; private set; }

    /// <summary>Whether the current write has changed the schema, or SQLite's copy of it.</summary>
    public bool IsChangedByWrite => _isAlteredByWrite || _isExtendedByWrite || IsTainted;

    /// <summary>
    /// Whether the schema can be kept after a <see cref="SchemaAddition"/>. Reading it again also closes the virtual tables, which affects
    /// later writes if those tables have unfinished work or know other tables. Temporary objects can hide names.
    /// </summary>
    public bool MayBeKept =>
        !connection.HasUsedTemporaryTables && !HasWrittenVirtualTables && !_hasWrittenContentless && VirtualTables.AreSelfContained;

    /// <summary>How often the virtual tables were closed while the schema was kept.</summary>
    public int CloseCount { get; private set; }

    /// <summary>
    /// Whether a statement may have changed SQLite's copy of the schema, or a virtual table in memory, even if it has not changed the file.
    /// Such a statement need not be in the log, so it must not affect later ones. <see cref="Forget"/> resets this.
    /// </summary>
    public bool IsTainted
    {
        get => field || connection.Authorizer.HasSeenSchemaStatement || connection.Errors.MayLackStatistics;
        set;
    }

    /// <summary>Valid until the schema changes or is read again.</summary>
    public VirtualTables VirtualTables => _virtualTables ??= new(connection);

    /// <summary>
    /// Checks the schema for definitions that can make writes fail inside SQLite. Only an imported file can contain such a definition. If
    /// there is one, clients can only read, and foreign keys are not enforced, so that internal writes succeed.
    /// </summary>
    public void Check()
    {
        Fault = FindFault(SchemaAddition.Everything) is { } found
            ? $"This database is read-only. {SchemaFault.Explain(found)} Restore a backup, or drop the database."
            : null;
        connection.EnforcesForeignKeys = foreignKeys && Fault is null;
    }

    /// <summary>Reads SQLite's version counter for the schema, main or temporary, that a statement of this kind changes.</summary>
    public long ReadVersion(StatementKind kind = StatementKind.Schema) =>
        connection.ReadInteger($"PRAGMA {(kind == StatementKind.TemporarySchema ? "temp" : "main")}.schema_version");

    /// <summary>Notes that the current write is about to execute a schema statement.</summary>
    public void OnChanging(bool isAnalyze = false)
    {
        _isAnalyzedByWrite |= isAnalyze;
        _isAlteredByWrite = true;
    }

    /// <summary>Notes that a statement has passed <see cref="CheckAddition"/> and all other checks, so SQLite's copy is right.</summary>
    public void OnKept() => IsTainted = connection.Authorizer.HasSeenSchemaStatement = false;

    /// <summary>Notes that a statement is about to write to a virtual table.</summary>
    public void OnWritingVirtualTable(string name)
    {
        HasWrittenVirtualTables = true;
        _hasWrittenContentless |= VirtualTables.HasContentlessDelete(name);
    }

    /// <summary>
    /// Must be called before a commit. A table with <c>contentless_delete</c> still counts rows without a token as pending afterwards, and
    /// adds them to its next segment (findings/sqlite-fts5-state-in-connection.sh). A replica that was restarted in between would store a
    /// different count. Rolling back an empty savepoint resets the count, and costs much less than opening the table again.
    /// </summary>
    public void DiscardPendingRows()
    {
        if (_hasWrittenContentless && HasWrittenVirtualTables)
        {
            _flush.Run();
            connection.RunInternal("ROLLBACK TO flush");
            _endFlush.Run();
            _hasWrittenContentless = false;

            // If a virtual table has just created a table of its own, the rollback has also closed all virtual tables.
            _virtualTables?.OnClosed();
        }
    }

    /// <summary>Closes the virtual tables if a commit of the older protocol may have left pending rows in one.</summary>
    public void ReopenContentlessTables()
    {
        if (_hasWrittenContentless && !HasWrittenVirtualTables)
        {
            Forget();
        }
    }

    /// <summary>Replaces <see cref="CheckChange"/> for a statement after which the schema is kept.</summary>
    /// <param name="added">Null if the statement had no effect.</param>
    /// <inheritdoc cref="CheckChange" path="/returns"/>
    public Failure? CheckAddition(SchemaAddition? added, string sql)
    {
        _isExtendedByWrite = true;
        if (added is not { } rows)
        {
            return null;
        }

        cache.Clear(rows);
        changes.ForgetTables(rows);

        // Until the commit, SQLite closes the virtual tables at any rollback to a savepoint.
        _virtualTables?.OnClosed();
        return SchemaFault.IsPossible(sql, HasVirtualTables) ? RejectFault(rows) : null;
    }

    /// <summary>Checks the schema after a schema statement.</summary>
    /// <returns>Why the statement is rejected, or null.</returns>
    public Failure? CheckChange()
    {
        ClearCaches();

        // This must be first, because the other checks use names that a temporary table could hide.
        if (TemporarySchema.Check(connection) is { } temporary)
        {
            return temporary;
        }

        // This must be next, because a savepoint makes virtual tables write to their shadow tables.
        if (RejectFault(SchemaAddition.Everything) is { } fault)
        {
            return fault;
        }

        // A virtual table only learns of savepoints that began after it was created. Without one, SQLite would not report the write's
        // rollback to it, and it would later write to tables that no longer exist.
        FlushVirtualTables();
        if (!_findIntruder.Step())
        {
            return null;
        }

        _findIntruder.Reset();
        return new(
            FailureCode.Forbidden,
            $"Names that begin with {InternalSchema.Prefix} are reserved for internal tables; choose another name."
        );
    }

    /// <summary>Makes full-text tables write their cached data, as at each savepoint.</summary>
    public void FlushVirtualTables()
    {
        _flush.Run();
        _endFlush.Run();
    }

    /// <summary>Discards compiled statements and the definitions of changed tables.</summary>
    public void ClearCaches()
    {
        cache.Clear();
        changes.ForgetTables(SchemaAddition.Everything);
        _virtualTables = null;
    }

    /// <summary>Within a write, makes SQLite read the schema again after it was changed or rolled back.</summary>
    public void Reload()
    {
        // This makes full-text tables write their cached data before they are reopened with the new schema.
        FlushVirtualTables();
        Forget();
    }

    /// <summary>Ends a write, whether it succeeded or was rolled back to its savepoint.</summary>
    public void EndWrite(bool hasSucceeded)
    {
        if (IsChangedByWrite)
        {
            if (hasSucceeded && _isAnalyzedByWrite)
            {
                PublishStatistics();
            }

            if (!hasSucceeded || _isAlteredByWrite || IsTainted || !MayBeKept)
            {
                Forget();
            }

            IsChangedByEntry = true;
            _isAlteredByWrite = _isExtendedByWrite = _isAnalyzedByWrite = false;
        }
    }

    /// <summary>
    /// Ends an interactive transaction that was rolled back. If that included SQLite's transaction, the write is still open.
    /// </summary>
    public void EndInteractive()
    {
        if (IsChangedByWrite || HasWrittenVirtualTables)
        {
            OnRolledBack();
            HasWrittenVirtualTables = false;
        }
    }

    public void EndEntry(bool isCommitted)
    {
        if (!isCommitted && (IsChangedByEntry || IsChangedByWrite || HasWrittenVirtualTables))
        {
            OnRolledBack();
        }

        IsChangedByEntry = HasWrittenVirtualTables = false;
    }

    /// <summary>Discards SQLite's copy of the schema and all that depends on it. Virtual tables must have no cached data.</summary>
    public void Forget()
    {
        ClearCaches();
        connection.ForgetSchema();
        IsTainted = false;
        OnClosed();
    }

    /// <summary>Discards the state that a rollback does not restore. The schema stays if only virtual tables have changed.</summary>
    private void OnRolledBack()
    {
        if (IsChangedByEntry || IsChangedByWrite || connection.InTransaction)
        {
            Forget();
        }
        else
        {
            // Compiled statements would keep using the closed tables.
            cache.Clear(changed: null);
            connection.CloseVirtualTables();
            CloseCount++;
            OnClosed();
        }

        _isAlteredByWrite = _isExtendedByWrite = _isAnalyzedByWrite = false;
    }

    private void OnClosed()
    {
        _virtualTables?.OnClosed();
        _hasWrittenContentless = false;
        if (HasWrittenVirtualTables && !connection.InTransaction)
        {
            // After an error, an extension may have left a statement running, which prevents savepoints.
            connection.ResetStatements();
        }
    }

    /// <summary>
    /// Readers load statistics only with the schema, and ANALYZE does not change the schema's version, so they would keep their old plans.
    /// A new version also makes the writer load its schema, so this waits for the end of the write, where every release of DistDb reloads
    /// the schema anyway.
    /// </summary>
    private void PublishStatistics() =>
        connection.EditSchema(FormattableString.Invariant($"PRAGMA schema_version = {unchecked((int)ReadVersion() + 1)}"));

    private Failure? RejectFault(SchemaAddition rows) =>
        FindFault(rows) is { } found ? new(FailureCode.Forbidden, SchemaFault.Explain(found)) : null;

    private string? FindFault(SchemaAddition rows)
    {
        using var find = connection.CreateInternal(SchemaFault.Find(rows));
        return find.Step() ? find.Text(0) : null;
    }
}
