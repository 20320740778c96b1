using System.Globalization;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Native;
using DistDb.Node.Raft;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Node.Storage;

/// <summary>
/// The Raft log in format 2, a SQLite database (docs/adr/0002). It is only read for an upgrade, and written for a downgrade. Damage is an
/// <see cref="InvalidDataException"/> or a <see cref="SqliteException"/>.
/// <code>
/// meta        key TEXT PRIMARY KEY, value TEXT, checksum
///             keys: format, node, log_id, cluster_id (may be empty), held_back (0, 1)
/// hard_state  id = 0, term, voted_for (NULL for none), checksum
/// base        id = 0, idx, term, checksum, membership
///             the last compacted entry (0, 0 for none), and the newest configuration up to it
/// entries     idx INTEGER PRIMARY KEY, term, kind, checksum, data BLOB
/// </code>
/// </summary>
internal static class SqliteLog
{
    private const string Format = "2";
    private const string FormatKey = "format";
    private const string NodeKey = "node";
    private const string LogIdKey = "log_id";
    private const string ClusterIdKey = "cluster_id";
    private const string HeldBackKey = "held_back";
    private const long NoVote = -1;

    /// <summary>Whether an existing file has this format. SQLite treats an empty file as a database.</summary>
    public static bool HasFormat(string path) => DatabaseFile.HasSignature(path) || new FileInfo(path).Length == 0;

    /// <summary>Whether a SQLite error is caused by the file's content, not by the disk.</summary>
    public static bool IsDamage(SqliteException e) =>
        e.SqliteErrorCode is raw.SQLITE_ERROR or raw.SQLITE_CORRUPT or raw.SQLITE_NOTADB or raw.SQLITE_FORMAT;

    /// <summary>Checks a log, and passes on its content. If that succeeds, the log is left as one file that can be replaced.</summary>
    /// <param name="path">The file.</param>
    /// <param name="copy">Receives the state, which is null if the log was never initialized, and the entries.</param>
    /// <exception cref="NotSupportedException">The file has an older format.</exception>
    public static void Export(string path, Action<LogState?, IEnumerable<Entry>> copy)
    {
        var fileBytes = new FileInfo(path).Length;
        using var connection = PlainSqlite.Open(path, SqliteOpenMode.ReadWrite);
        try
        {
            var state = RaftLogSchema.IsNew(connection, fileBytes) ? null : ReadState(connection);
            copy(state, state is null ? [] : ReadEntries(connection, state));

            // SQLite would apply a remaining write-ahead log to whichever file has this name.
            using var merge = Command(connection, "PRAGMA journal_mode = DELETE");
            merge.ExecuteNonQuery();
        }
        catch
        {
            // Closing must not change a damaged file.
            _ = raw.sqlite3_db_config(connection.Handle, SqliteConfig.NoCheckpointOnClose, 1, out _);
            throw;
        }
    }

    /// <summary>Writes a log to a file that does not exist yet, and syncs it.</summary>
    public static void Create(string path, LogState state, IEnumerable<Entry> entries)
    {
        using var connection = PlainSqlite.Open(path);
        Run("PRAGMA journal_mode = OFF; PRAGMA synchronous = FULL; BEGIN");
        RaftLogSchema.Create(connection);
        PutMeta(FormatKey, Format);
        PutMeta(NodeKey, state.Node.ToString());
        PutMeta(LogIdKey, state.LogId.ToString(CultureInfo.InvariantCulture));
        PutMeta(ClusterIdKey, state.ClusterId?.ToString() ?? "");
        PutMeta(HeldBackKey, state.IsHeldBack ? "1" : "0");

        var (term, vote) = (state.HardState.Term.Value, state.HardState.VotedFor?.Value);
        Run("INSERT INTO hard_state VALUES (0, ?1, ?2, ?3)", term, vote, Checksum.OfHardState(term, vote ?? NoVote));

        var (baseIndex, baseTerm) = (state.BaseIndex.Value, state.BaseTerm.Value);
        var membership = state.BaseMembership is null ? null : MembershipCodec.Encode(state.BaseMembership);
        Run(
            "INSERT INTO base VALUES (0, ?1, ?2, ?3, ?4)",
            baseIndex,
            baseTerm,
            Checksum.OfBase(baseIndex, baseTerm, membership),
            membership
        );
        foreach (var e in entries)
        {
            Run(
                "INSERT INTO entries VALUES (?1, ?2, ?3, ?4, ?5)",
                e.Index.Value,
                e.Term.Value,
                (int)e.Kind,
                Checksum.OfEntry(e),
                e.Data.ToArray()
            );
        }

        Run("COMMIT");

        void PutMeta(string key, string value) => Run("INSERT INTO meta VALUES (?1, ?2, ?3)", key, value, Checksum.OfMeta(key, value));

        void Run(string sql, params ReadOnlySpan<object?> values)
        {
            using var command = Command(connection, sql, values);
            command.ExecuteNonQuery();
        }
    }

    private static LogState ReadState(SqliteConnection connection)
    {
        if (ReadRow(connection, "SELECT value FROM meta WHERE key = ?1", FormatKey) is [string found and not Format])
        {
            throw new NotSupportedException($"has format {found}, but this version of DistDb converts only format {Format}");
        }

        if (RaftLogSchema.FindDamage(connection) is { } damage)
        {
            throw new InvalidDataException(damage);
        }

        if (
            ReadRow(connection, "SELECT term, ifnull(voted_for, ?1), checksum FROM hard_state", NoVote)
                is not [long term, long vote, long sum]
            || sum != Checksum.OfHardState(term, vote)
        )
        {
            throw new InvalidDataException("term and vote are corrupted");
        }

        if (
            ReadRow(connection, "SELECT idx, term, ifnull(membership, x''), checksum FROM base")
                is not [long baseIndex, long baseTerm, byte[] membership, long baseSum]
            || baseSum != Checksum.OfBase(baseIndex, baseTerm, membership)
        )
        {
            throw new InvalidDataException("its start position is corrupted");
        }

        return new(
            new(int.Parse(ReadMeta(connection, NodeKey), CultureInfo.InvariantCulture)),
            ulong.Parse(ReadMeta(connection, LogIdKey), CultureInfo.InvariantCulture),
            ReadMeta(connection, ClusterIdKey) is { Length: > 0 } id ? Guid.Parse(id) : null,
            ReadMeta(connection, HeldBackKey) == "1",
            new(new(term), vote == NoVote ? null : new NodeId((int)vote)),
            new(baseIndex),
            new(baseTerm),
            membership.Length == 0 ? null : MembershipCodec.Decode(membership)
        );
    }

    private static string ReadMeta(SqliteConnection connection, string key) =>
        ReadRow(connection, "SELECT value, checksum FROM meta WHERE key = ?1", key) is [string value, long sum]
        && sum == Checksum.OfMeta(key, value)
            ? value
            : throw new InvalidDataException($"its {key.Replace('_', ' ')} is corrupted");

    private static IEnumerable<Entry> ReadEntries(SqliteConnection connection, LogState state)
    {
        using var select = Command(connection, $"SELECT {EntryRow.Columns} FROM entries ORDER BY idx");
        using var rows = select.ExecuteReader();
        var (index, term) = (state.BaseIndex, state.BaseTerm);
        while (rows.Read())
        {
            var entry = EntryRow.TryRead(rows, out var row)
                ? row.ToEntry()
                : throw new InvalidDataException($"an entry after {index} is corrupted");
            if (entry.Index != index.Next || entry.Term < term)
            {
                throw new InvalidDataException(
                    $"it begins after entry {state.BaseIndex}, and entry {entry.Index} of term {entry.Term} follows entry "
                        + $"{index} of term {term}"
                );
            }

            (index, term) = (entry.Index, entry.Term);
            yield return entry;
        }
    }

    /// <summary>The values of the first row; empty if there is none.</summary>
    private static object[] ReadRow(SqliteConnection connection, string sql, params ReadOnlySpan<object?> values)
    {
        using var select = Command(connection, sql, values);
        using var row = select.ExecuteReader();
        return row.Read() ? [.. Enumerable.Range(0, row.FieldCount).Select(row.GetValue)] : [];
    }

    private static SqliteCommand Command(SqliteConnection connection, string sql, params ReadOnlySpan<object?> values)
    {
        var command = connection.CreateCommand();
        command.CommandText = sql;
        foreach (var value in values)
        {
            command.Parameters.AddWithValue($"?{command.Parameters.Count + 1}", value ?? DBNull.Value);
        }

        return command;
    }
}
