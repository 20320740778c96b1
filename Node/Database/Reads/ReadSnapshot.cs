using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Reads;

/// <summary>
/// A read transaction: everything is read as of one commit. It has its own connection and prevents SQLite from resetting the write-ahead
/// log, so it must be short. Not thread safe, except for <see cref="Dispose"/> and <see cref="Close"/>, which cancel a running query.
/// </summary>
internal sealed class ReadSnapshot : IDisposable
{
    /// <summary>Small, because a transaction is short, and a database can have many of them open.</summary>
    private const int StatementCacheSize = 8;

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _ending = new();
    private readonly NodeRuntime _runtime;
    private readonly DatabaseReader _reader;
    private readonly Action<ReadSnapshot> _ended;
    private Failure? _closed;

    /// <exception cref="StorageFailedException">The file cannot be opened.</exception>
    internal ReadSnapshot(string path, DatabaseOptions options, bool foreignKeys, Action<ReadSnapshot> ended)
    {
        _reader = new(path, options with { StatementCacheSize = StatementCacheSize }, foreignKeys);
        (_ended, _runtime) = (ended, DiskAccount.RuntimeOf(path));
        try
        {
            Index = _reader.BeginTransaction();
        }
        catch
        {
            _reader.Dispose();
            throw;
        }
    }

    /// <summary>The last entry that the content includes.</summary>
    public long Index { get; }

    /// <inheritdoc cref="DatabaseReader.TryReserveSchema"/>
    public bool TryReserveSchema() => _reader.TryReserveSchema();

    /// <summary>Reads all rows of a query.</summary>
    /// <param name="statement">A single statement; a write is not executed.</param>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public ReadOutcome Query(Statement statement, ReadLimits limits, CancellationToken cancellationToken)
    {
        using (_runtime.Enter(_lock))
        {
            if (_closed is { } reason)
            {
                return new ReadOutcome.Failed(reason);
            }

            if (TransactionSettings.IsChange(Pragma.Parse(statement.Sql)))
            {
                // The setting affects later writes of this transaction, so the writer must execute it.
                return new ReadOutcome.NotARead(IsSchema: false, ReturnsRows: false);
            }

            ReadOutcome outcome;
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _ending.Token);
            using (stop.Token.UnsafeRegister(static r => ((DatabaseReader)r!).Interrupt(), _reader))
            {
                outcome = _reader.Begin(statement, limits with { RowsMax = limits.RowsMax ?? long.MaxValue }, limits.Time, stop.Token);
            }

            cancellationToken.ThrowIfCancellationRequested();
            return _closed is { } ended ? new ReadOutcome.Failed(ended) : outcome;
        }
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public ReadOutcome Describe(string sql)
    {
        using (_runtime.Enter(_lock))
        {
            return _closed is { } reason ? new ReadOutcome.Failed(reason) : _reader.Describe(sql);
        }
    }

    public void Dispose()
    {
        if (TryEnd(new(FailureCode.TransactionLost, "The transaction has ended.")))
        {
            _ended(this);
        }
    }

    /// <summary>
    /// Ends the transaction because the file is about to be replaced. Later queries fail with the given reason. Thread safe.
    /// </summary>
    internal void Close(Failure reason) => TryEnd(reason);

    private bool TryEnd(Failure reason)
    {
        if (Interlocked.CompareExchange(ref _closed, reason, null) is not null)
        {
            return false;
        }

        _ending.Cancel();
        using (_runtime.Enter(_lock))
        {
            _reader.Dispose();
            _ending.Dispose();
        }

        return true;
    }
}
