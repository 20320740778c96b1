using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Sqlite;

/// <summary>
/// The open readers of a connection, and the state of the database that they see (docs/design/dotnet.md). With a file, all statements of
/// the connection share that state: queries see it, and a write fails if another connection has committed since. Most queries have no other
/// statement next to them, so a node holds a snapshot only once one is needed. The caller holds the connection's lock.
/// </summary>
/// <param name="connection">The connection.</param>
/// <param name="answers">Remembers for all connections of the file which queries need their snapshot from the start.</param>
/// <param name="timeout">Returns the time limit of a request.</param>
internal sealed class OpenReaders(DistDbConnection connection, AnswerCache answers, Func<TimeSpan> timeout)
{
    private static readonly BoundStatement _readVersion = new($"PRAGMA {KnownPragmas.DataVersion}", []);

    private readonly List<(BoundStatement Query, DistDbDataReader Reader)> _open = [];

    // The readers see this entry and all before it.
    private (Cluster? Cluster, long Index) _seen;
    private ServerTransaction? _snapshot;

    /// <summary>Whether a reader is open. Offline connections have no snapshots, and cannot check their writes.</summary>
    public bool HasSnapshot => IsReading && !connection.IsOffline;

    private bool IsReading => _open.Exists(open => ReadsDatabase(open.Query));

    private Session Session => connection.Session;

    /// <summary>Notes that the application has begun to read the result of a statement.</summary>
    public void Add(BoundStatement statement, DistDbDataReader reader) => _open.Add((statement, reader));

    /// <summary>Notes that a reader is closed, and releases the snapshot with the last one.</summary>
    public void Remove(DistDbDataReader reader)
    {
        _open.RemoveAll(open => open.Reader == reader);
        if (_snapshot is not null && !HasSnapshot)
        {
            Release();
        }
    }

    /// <summary>Ends the snapshot on its node. This never fails.</summary>
    public void Release()
    {
        if (_snapshot is { } released)
        {
            _snapshot = null;
            Blocking.Run(() => released.RollbackAsync(CancellationToken.None));
        }
    }

    /// <summary>Executes a statement on the state that the open readers see.</summary>
    /// <param name="statement">The statement.</param>
    /// <param name="send">Sends a statement, to a snapshot if one is given.</param>
    /// <exception cref="DistDbException">It failed, or another connection has committed since the readers were opened.</exception>
    public DistDbDataReader Send(BoundStatement statement, Func<BoundStatement, ServerTransaction?, DistDbDataReader> send)
    {
        if (!Session.Sql.IsAutocommit)
        {
            // The transaction has the state of the readers, because that was checked when it began.
            return Advance(send(statement, null));
        }

        if (
            connection.IsOffline
            && IsReading
            && statement is { IsRead: false, Control: null or { Verb: TransactionVerb.Begin or TransactionVerb.Savepoint } }
        )
        {
            throw ResultCodes.Unsupported(
                "With Offline=true, a write next to an open reader could overwrite a commit that the reader has not seen. The statement "
                    + "was not executed. Close the reader first, or begin a transaction before you open the reader."
            );
        }

        if (!HasSnapshot)
        {
            Release();
            return (answers.NeedsSnapshot(statement.Sql) ? TrySendFirst() : null) ?? Advance(send(statement, null));
        }

        if (statement.Control?.Verb is TransactionVerb.Begin or TransactionVerb.Savepoint)
        {
            return Begin(statement);
        }

        if (ReadsDatabase(statement))
        {
            try
            {
                return Query();
            }
            catch (DistDbException e) when (e.Code is ErrorCodes.TooLarge or ErrorCodes.Overloaded)
            {
                // Only a plain query streams its rows. It has the state of the readers if the database is still unchanged after its start.
                var streamed = send(statement, null);
                try
                {
                    Require(ReadCurrentVersion());
                    return streamed;
                }
                catch (DistDbException)
                {
                    streamed.Dispose();
                    throw;
                }
            }
            catch (DistDbException e) when (_snapshot is { IsLost: true } && !ResultCodes.IsOfSqlite(e))
            {
                // The snapshot has expired, or its node has failed. A new one is just as good if the database is unchanged.
                return Query();
            }
        }

        // Nothing but a transaction makes the check and the write one step.
        return
            statement
                is { IsRead: true }
                    or { IsOfSession: true }
                    or { StandsAlone: true }
                    or { CreatesTemporary: true }
                    or { FirstWord: "VACUUM" }
            ? send(statement, null)
            : Advance(
                Blocking.Run(() =>
                    Session.Sql.RunAsTransactionAsync(
                        () => Task.FromResult(send(statement, null)),
                        sql =>
                            Task.FromResult(
                                new BoundStatement(sql, []) is var step && Session.Sql.IsAutocommit ? Begin(step) : send(step, null)
                            ),
                        isFailure: _ => false
                    )
                )
            );

        // Returns null if only a plain query can succeed, because that streams a large result, and can switch to any node.
        DistDbDataReader? TrySendFirst()
        {
            _seen = Open();
            try
            {
                return send(statement, _snapshot);
            }
            catch (DistDbException e)
            {
                Release();
                if (e.Code is ErrorCodes.TooLarge or ErrorCodes.Overloaded or ErrorCodes.TransactionLost)
                {
                    return null;
                }

                throw;
            }
        }

        DistDbDataReader Query()
        {
            if (_snapshot is null or { IsLost: true })
            {
                if (_open.Find(open => ReadsDatabase(open.Query)) is { Reader.IsStreamed: false, Query.Sql: var first })
                {
                    answers.NoteNeedsSnapshot(first);
                }

                Require(Open(), otherwise: Release);
            }

            return send(statement, _snapshot);
        }

        DistDbDataReader Begin(BoundStatement begin)
        {
            var reader = send(begin, null);
            try
            {
                if (Session.IsImmediate)
                {
                    Blocking.Run(() => Session.TakeWriteLockAsync(timeout(), CancellationToken.None));
                    Require(ReadCurrentVersion());
                }
                else
                {
                    // The transaction reads the version itself, so that it keeps this state, and its first write compares the version.
                    using var version = send(_readVersion, null);
                    _ = version.Read();
                    Require((Session.Seen.Cluster, version.GetInt64(0)));
                }

                return reader;
            }
            catch (DistDbException)
            {
                Blocking.Run(() => Session.RollbackAsync(CancellationToken.None));
                throw;
            }
        }
    }

    /// <summary>Whether a statement is a query that takes a snapshot in SQLite.</summary>
    private static bool ReadsDatabase(BoundStatement statement) =>
        statement.IsRead
        && (statement.Pragma?.IsStored ?? (statement.FirstWord != "EXPLAIN" && new SqlTokens(statement.Sql).SkipPast("FROM")));

    /// <summary>Moves the state of the readers to that of the statement that has just succeeded, which includes its commit.</summary>
    private DistDbDataReader Advance(DistDbDataReader reader)
    {
        if (Session.Seen != _seen)
        {
            _seen = Session.Seen;
            Release();
        }

        return reader;
    }

    /// <summary>Takes a snapshot, and returns the last entry that has changed its database.</summary>
    private (Cluster?, long) Open()
    {
        var route = NewRoute();
        var snapshot = new ServerTransaction(
            Session,
            route,
            new() { Mode = DistDbTransactionMode.ReadOnly, ReadOptions = connection.ReadOptions | connection.ZoneOptions }
        );
        _snapshot = snapshot;
        try
        {
            var version = Blocking.Run(() => snapshot.SendAsync([_readVersion], timeout(), CancellationToken.None))[0].Rows[0][0].Integer;
            return (route.Cluster, version);
        }
        catch (DistDbException)
        {
            Release();
            throw;
        }
    }

    /// <summary>
    /// Reads the version outside of any transaction. For a lock holder, that is the version that it sees (docs/design/transactions.md).
    /// </summary>
    private (Cluster?, long) ReadCurrentVersion()
    {
        var route = NewRoute();
        var call = new Call(CallKind.Query, [_readVersion.ForCall()])
        {
            Database = route.Database,
            Options = CallOptions.Strong | CallOptions.Leased,
        };
        var version = Blocking.Run(() => route.SendAsync(call, timeout(), CancellationToken.None)).Results[0].Rows[0][0].Integer;
        return (route.Cluster, version);
    }

    private Route NewRoute() => new(connection.Cluster, connection.Database, follows: true);

    /// <param name="version">The last entry that has changed the database. After a move, it belongs to another log.</param>
    /// <param name="otherwise">Runs before the error is thrown.</param>
    private void Require((Cluster? Cluster, long Index) version, Action? otherwise = null)
    {
        if (version.Cluster != _seen.Cluster || version.Index > _seen.Index)
        {
            otherwise?.Invoke();
            throw ResultCodes.OutdatedReader();
        }
    }
}
