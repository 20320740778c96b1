using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Engine;

/// <summary>
/// SQLite has reported an error of the disk, the memory or the database file. The outcome of the current statement is unknown, so the node
/// must stop instead of treating the statement as done or failed. The only exception to this rule is <see cref="IsDiskFull"/>.
/// </summary>
/// <param name="message">The message for operators, as sentences.</param>
/// <param name="reason">SQLite's own message; null if the message above contains it.</param>
/// <param name="isDamage">Whether the file is known to be damaged, regardless of the code.</param>
/// <param name="refusal">The cause, if the disk had no room.</param>
internal sealed class StorageFailedException(
    string message,
    int sqliteCode,
    string? reason = null,
    bool isDamage = false,
    DiskFullException? refusal = null
) : Exception(message, refusal)
{
    /// <summary>Creates the exception for an operation that ran out of disk space.</summary>
    /// <param name="what">What has failed, as a sentence.</param>
    public StorageFailedException(DiskFullException refusal, string what)
        : this($"{what} {refusal.Message} Committed data is kept; free disk space.", SqliteErrors.Full, refusal.Message, false, refusal) { }

    /// <summary>Whether the disk only lacked room. Then the node can roll back and continue.</summary>
    public bool IsDiskFull => InnerException is DiskFullException;

    /// <summary>SQLite's extended result code.</summary>
    public int SqliteCode { get; } = sqliteCode;

    /// <summary>
    /// Whether an internal statement failed with an ordinary SQL error although the file is intact. The write that caused it is rejected,
    /// because it would fail on every node.
    /// </summary>
    public bool IsInternalError { get; init; }

    /// <summary>Whether the disk or the file is the cause, so that another node may succeed.</summary>
    public bool IsOfFile => IsDamage || !(IsInternalError || (SqliteCode & 0xff) is SqliteErrors.NoMemory);

    /// <summary>SQLite's own message.</summary>
    public string Reason { get; } = reason ?? message;

    /// <summary>The database file that the error is about; null if unknown.</summary>
    public string? Path { get; init; }

    /// <summary>Whether only SQLite's result code says that the file is damaged. Some statements get that code in an intact file.</summary>
    public bool IsSuspicion { get; init; }

    /// <summary>Whether a page had a wrong checksum. Unlike other damage, that says nothing about the file's other pages.</summary>
    public bool IsOfChecksum => SqliteCode == CountedVfs.WrongChecksum;

    /// <summary>Whether the file is damaged, so that a copy from another node can replace it.</summary>
    public bool IsDamage =>
        isDamage || IsOfChecksum || (!IsInternalError && (SqliteCode & 0xff) is SqliteErrors.Corrupt or SqliteErrors.NotADatabase);

    /// <summary>Creates the exception for a page with a wrong checksum.</summary>
    /// <param name="path">The database file, also if the page is in its write-ahead log.</param>
    public static StorageFailedException WrongChecksum(string path)
    {
        const string Reason = "a page has a wrong checksum, because the disk or another program has changed it";
        return new($"The database {path} is damaged: {Reason}.", CountedVfs.WrongChecksum, Reason) { Path = path };
    }

    /// <summary>
    /// The error for a statement that found damage, if this node is not going to replace its files, or has not done so yet.
    /// </summary>
    public Failure ToDamageFailure() =>
        new(
            FailureCode.SqlError,
            IsOfChecksum
                ? $"The database \"{System.IO.Path.GetFileNameWithoutExtension(Path)}\" is damaged: {Reason}. Nothing was changed, "
                    + "and statements that do not need that page still work. If another node has an intact copy, start that node, and "
                    + "try again after the repair. Otherwise restore the database from a backup; see distdb doctor."
                : $"SQLite reports that the database is damaged ({Reason}). Nothing was changed. The nodes check their files and replace "
                    + "bad copies: try again in a moment. If the error persists, the schema may be the cause, such as a foreign key to a "
                    + "virtual table. Otherwise all nodes have the damage: run REINDEX, and if that does not help, restore a backup.",
            SqliteCode
        );
}
