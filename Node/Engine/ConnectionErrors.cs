using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using System.Text;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine;

/// <summary>
/// The errors that a <see cref="Connection"/> has met, and the exceptions for those of its storage. <see cref="SqliteErrors"/> translates
/// the errors of clients' statements.
/// </summary>
/// <param name="path">The database file, as a full path.</param>
internal sealed unsafe class ConnectionErrors(Sqlite3 sqlite, string path)
{
    /// <summary>The operating system's EMFILE.</summary>
    private const int TooManyFiles = 24;

    /// <summary>Error messages are truncated to this size, because they can quote a value of any size.</summary>
    private const int ErrorBytesMax = 64 * 1024;

    private nint _handle;
    private nint _file;
    private WalMeter? _meter;
    private bool _isInspecting;
    private bool _hadLongError;

    /// <summary>
    /// An exception from one of the <see cref="ConnectionCallbacks"/>, kept until <see cref="ThrowIfCallbackFailed"/>. The exception would
    /// terminate the process if it reached SQLite's code.
    /// </summary>
    public ExceptionDispatchInfo? CallbackError { get; set; }

    /// <summary>
    /// Set when a damaged page is found, and cleared by <see cref="Connection.ForgetSchema"/>, because SQLite may then keep a schema
    /// without its statistics.
    /// </summary>
    public bool MayLackStatistics { get; set; }

    /// <summary>SQLite's message for the last error.</summary>
    public string Message
    {
        get
        {
            var message = MemoryMarshal.CreateReadOnlySpanFromNullTerminated(sqlite.sqlite3_errmsg(_handle));
            _hadLongError |= message.Length > ErrorBytesMax;
            return Encoding.UTF8.GetString(message[..Math.Min(message.Length, ErrorBytesMax)]);
        }
    }

    /// <summary>Sets the handles of the connection and of its file. Each is 0 unless it is open.</summary>
    public void Attach(nint handle, nint file = 0, WalMeter? meter = null) => (_handle, _file, _meter) = (handle, file, meter);

    /// <summary>SQLite keeps the buffer of its longest message, until the message of a syntax error replaces it.</summary>
    public void FreeLongMessage()
    {
        if (_hadLongError)
        {
            _hadLongError = false;
            var invalid = "!"u8;
            fixed (byte* text = invalid)
            {
                _ = sqlite.Prepare(_handle, text, invalid.Length, 0, out _, out _);
            }
        }
    }

    public void ThrowIfCallbackFailed()
    {
        (var error, CallbackError) = (CallbackError, null);
        error?.Throw();
    }

    /// <summary>Throws if the last statement has read a damaged page, regardless of the result that SQLite reported.</summary>
    /// <exception cref="StorageFailedException">The statement has read a damaged page.</exception>
    public void ThrowIfChecksumWasWrong()
    {
        if (TakeWrongChecksum())
        {
            throw StorageFailed(CountedVfs.WrongChecksum);
        }
    }

    /// <summary>Whether a statement has read a damaged page since the last call.</summary>
    public bool TakeWrongChecksum()
    {
        var wasWrong = _file != 0 && CountedVfs.TakeWrongChecksum(_file);
        MayLackStatistics |= wasWrong;
        return wasWrong;
    }

    /// <summary>Creates the exception for a storage error. The file is no longer changed, not even when it is closed.</summary>
    public StorageFailedException StorageFailed(int code) => StorageFailed(code, _handle == 0 ? "out of memory" : Message);

    /// <inheritdoc cref="StorageFailed(int)"/>
    /// <param name="said">What has failed, instead of the <see cref="Message"/>.</param>
    public StorageFailedException StorageFailed(int code, string said)
    {
        if (CountedVfs.TakeRefusal(code) is { } refusal)
        {
            return new(refusal, $"The database file {path} cannot be used now.") { Path = path };
        }

        if (_handle != 0 && !(code == SqliteErrors.Full && _meter?.IsTooLarge == true))
        {
            // Closing would copy the write-ahead log into the file and sync both, which must not be retried after a failed sync.
            int now;
            _ = sqlite.ConfigureConnection(_handle, SqliteConfig.NoCheckpointOnClose, 1, &now);
            if ((code & 0xff) == SqliteErrors.CannotOpen && sqlite.sqlite3_system_errno(_handle) == TooManyFiles)
            {
                said +=
                    ", because the process has reached its limit of open files: raise it (ulimit -n, or LimitNOFILE= in a systemd unit)";
            }
        }

        if (TakeWrongChecksum() || code == CountedVfs.WrongChecksum)
        {
            return StorageFailedException.WrongChecksum(path);
        }

        return new(
            $"SQLite cannot use the database file {path}: {said} (code {code}). Committed data is kept; the open "
                + "transaction will be executed again from the log at the next start. Check the disk (space, permissions, "
                + "kernel log) and the memory, then start the node again. If the file is damaged, the node then moves it aside and gets a "
                + "copy from another node.",
            code,
            said
        )
        {
            Path = path,
            IsSuspicion = SqliteErrors.CauseOf(code) == SqliteErrors.Cause.Damage,
        };
    }

    /// <summary>
    /// Creates the exception for a failed internal statement. SQLite may report an error of the statement, not of the disk. Then either the
    /// internal tables were changed, which is damage that another node's copy repairs, or the statement does not work with the user's
    /// schema or data. The latter is a bug that all replicas have, so the write that caused it is rejected
    /// (<see cref="StorageFailedException.IsInternalError"/>).
    /// </summary>
    /// <param name="findFault">Returns what is wrong with the internal tables, or null.</param>
    public StorageFailedException InternalFailed(int code, Func<string?> findFault)
    {
        SqlFunction.ThrowIfBug(code);
        code = TakeWrongChecksum() ? CountedVfs.WrongChecksum : code;
        var said = Message;
        var hasLeakedStatement = code == SqliteErrors.Busy && said.EndsWith("SQL statements in progress", StringComparison.Ordinal);
        if (!(SqliteErrors.BlamesStatement(code) || hasLeakedStatement) || _isInspecting)
        {
            return StorageFailed(code, said);
        }

        _isInspecting = true;
        try
        {
            return findFault() is { } fault
                ? new(StorageFailed(code, said).Message, code, $"an internal statement failed ({said}), because {fault}", isDamage: true)
                {
                    Path = path,
                }
                : new(
                    $"An internal statement failed in the database file {path}, although the internal tables are "
                        + $"intact: {said} (code {code}). "
                        + "This is a bug in DistDb; please report it. Committed data is kept. If the node stops "
                        + "again after a restart, start it once with "
                        + "--rebuild: this moves its files aside and copies all data from the other nodes.",
                    code,
                    said
                )
                {
                    IsInternalError = true,
                };
        }
        finally
        {
            _isInspecting = false;
        }
    }
}
