using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The tokens of clients, stored in the cluster's file, so that they change with log entries. Without tokens, all clients have access.
/// Therefore, the first token must be able to create others: it has the role <c>admin</c> and never expires, and the last such token cannot
/// be revoked.
/// </summary>
internal sealed class TokenTable(Connection connection)
{
    /// <summary>
    /// Maximum number of tokens: four for each database at the maximum number of databases. Each node keeps all of them in memory.
    /// </summary>
    public const int CountMax = 200_000;

    /// <summary>The highest <see cref="TokenSet.GrantCount"/>. A restore puts all tokens into one entry, and peers accept 64 MiB.</summary>
    public const int GrantCountMax = 400_000;

    /// <summary>
    /// An expired token is kept for a day, so that its client gets a precise error, and operators can still see it.
    /// </summary>
    private const long ExpiredKeptMs = 24 * 60 * 60 * 1000;

    /// <summary>A new token deletes up to this many expired ones, so that a backlog shrinks, and each entry stays short.</summary>
    private const int DeletedMax = 8;

    /// <summary>
    /// Begins the name of a row of <c>_distdb_settings</c> with a <see cref="StoredToken.CreatedIndex"/>. A new column would make the files
    /// of upgraded nodes differ from the others.
    /// </summary>
    private const string IndexRow = "token ";

    private const string Select = $"""
        SELECT name, hash, role, ifnull(databases, ''), created_ms, expires_ms,
            (SELECT value FROM _distdb_settings WHERE name = '{IndexRow}' || token.name)
        FROM _distdb_tokens AS token
        """;

    private readonly InternalStatement _read = connection.KeepInternal($"{Select} WHERE name = ?1");

    private readonly InternalStatement _add = connection.KeepInternal(
        "INSERT INTO _distdb_tokens(name, hash, role, databases, created_ms, expires_ms) VALUES (?1, ?2, ?3, "
            + "nullif(?4, ''), ?5, nullif(?6, 0))"
    );

    private readonly InternalStatement _remove = connection.KeepInternal("DELETE FROM _distdb_tokens WHERE name = ?1");

    private readonly InternalStatement _setDatabases = connection.KeepInternal("UPDATE _distdb_tokens SET databases = ?2 WHERE name = ?1");

    // The names of the rows that the open entry has written. Only the table knows which of these changes were rolled back.
    private readonly HashSet<string> _touched = [];

    /// <summary>The tokens as of the last commit.</summary>
    public TokenSet Committed { get; private set; } = TokenSet.Empty;

    /// <summary>Loads the tokens after the file was opened.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public void Read()
    {
        using var all = connection.CreateInternal(Select);
        Committed = TokenSet.Empty.With(ReadRows(all));
        _touched.Clear();
    }

    /// <summary>Ends an entry. If it was committed, reads the tokens that it may have changed.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public void EndEntry(bool isCommitted)
    {
        Committed = isCommitted ? ReadCurrent() : Committed;
        _touched.Clear();
    }

    /// <summary>
    /// Checks tokens before they enter the log. A token with the same id as another token would get the other token's rights wherever a
    /// request is checked again. Only the leader calls this, so the checks can change without a new protocol version.
    /// </summary>
    /// <param name="tokens">The new tokens.</param>
    /// <param name="replaced">The database whose tokens they replace, or null.</param>
    /// <returns>Why one of them is rejected, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public Failure? CheckNew(IEnumerable<StoredToken> tokens, string? replaced = null)
    {
        var (others, ids) = (ReadCurrent().Without(replaced is null ? [] : [replaced]), new HashSet<string>());
        foreach (var token in tokens)
        {
            if (token.FindFault() is { } fault)
            {
                return new(FailureCode.BadRequest, $"A token is invalid. {fault}. Nothing was done.");
            }

            // If the name is the same too, the error about the duplicate name is clearer.
            if (!ids.Add(token.Id) || (others.FindById(token.Id) is { } twin && twin.Name != token.Name))
            {
                return new(
                    FailureCode.Conflict,
                    $"The token \"{token.Name}\" has the same secret as another token. Nothing was done; revoke one of them."
                );
            }
        }

        return null;
    }

    /// <summary>Adds tokens, and deletes a few that have expired.</summary>
    /// <param name="tokens">The tokens, with the times of their creation.</param>
    /// <param name="isLeaving">Returns whether a database is being moved away. Deleting one of its tokens would fail the move.</param>
    /// <param name="mustBeFirst">See <see cref="CreateTokenOperation.MustBeFirst"/>.</param>
    /// <returns>The first token that was not added, and why; or null. The caller then rolls back.</returns>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public (string Name, Failure Reason)? Add(
        IReadOnlyList<StoredToken> tokens,
        EntryContext entry,
        Func<string, bool> isLeaving,
        bool mustBeFirst = false
    )
    {
        var current = ReadCurrent();
        var lastMs = entry.TimeMs - (current.All.Count + tokens.Count > CountMax ? 0 : ExpiredKeptMs);
        var expired = current.ExpiringFrom(long.MinValue).TakeWhile(token => token.ExpiresMs <= lastMs);
        List<string> names = [.. expired.Where(t => !t.Databases.Any(isLeaving)).Take(DeletedMax * tokens.Count).Select(t => t.Name)];
        names.ForEach(Delete);
        current = current.Except(names);
        foreach (var stored in tokens)
        {
            // Permanent admin tokens are exempt from the limit: an operator who has lost them all needs a new one to revoke others.
            if (FindRefusal(stored, mustBeFirst, current, stored.IsLasting ? int.MaxValue : CountMax) is { } refusal)
            {
                return (stored.Name, refusal);
            }

            if (stored.Databases.Count > Math.Max(0, GrantCountMax - current.GrantCount))
            {
                var detail =
                    $"All tokens together may list at most {GrantCountMax} database names. Nothing was done; revoke some tokens first.";
                return (stored.Name, new(FailureCode.Conflict, detail));
            }

            Insert(stored);
            current = current.With(stored);
        }

        return null;
    }

    private static Failure? FindRefusal(StoredToken token, bool mustBeFirst, TokenSet others, int countMax)
    {
        var count = others.All.Count;
        if (mustBeFirst && count > 0)
        {
            return new(
                FailureCode.Conflict,
                "The cluster already has tokens. Nothing was done; create a token with an existing admin token."
            );
        }

        if (others.FindByName(token.Name) is not null)
        {
            return new(
                FailureCode.Conflict,
                $"The token \"{token.Name}\" already exists. Nothing was done; choose another name, or revoke the existing token first."
            );
        }

        if (count == 0 && !token.IsLasting)
        {
            return new(
                FailureCode.Conflict,
                "The first token must have the role \"admin\" and must not expire, because all later tokens are "
                    + "created with it. Nothing was done."
            );
        }

        if (count >= countMax)
        {
            return new(FailureCode.Conflict, $"The cluster has reached its limit of {count} tokens. Nothing was done; revoke some first.");
        }

        return null;
    }

    /// <summary>
    /// Adds the tokens of a backup, as far as <see cref="TokenSet.SelectNew"/> allows. They may exceed <see cref="CountMax"/> by the new
    /// cluster's own tokens, because the cluster could not start otherwise.
    /// </summary>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public void Restore(IReadOnlyList<Arrival.Token> tokens) => Committed.SelectNew(tokens).ForEach(Insert);

    /// <summary>Removes a token.</summary>
    /// <returns>Why it was not removed, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public Failure? Remove(string name)
    {
        var current = ReadCurrent();
        if (current.FindByName(name) is not { } token)
        {
            return new(
                FailureCode.NoSuchToken,
                $"The token \"{name}\" does not exist. Nothing was done; list all tokens with \"distdb token list\" (GET /tokens)."
            );
        }

        if (token.IsLasting && !current.All.Any(other => other.IsLasting && other.Name != name))
        {
            return new(
                FailureCode.Conflict,
                $"\"{name}\" is the last admin token that does not expire, and new tokens require an admin token. "
                    + "Nothing was done; create another one first."
            );
        }

        Delete(name);
        return null;
    }

    /// <summary>
    /// Removes a dropped database from all tokens, so that they are not valid for a new one with its name. Tokens for only this database
    /// are revoked.
    /// </summary>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public void RemoveDatabase(string database)
    {
        foreach (var token in ReadCurrent().For(database))
        {
            // An empty list would mean all databases.
            if (string.Join(',', token.Databases.Where(name => name != database)) is { Length: > 0 } others)
            {
                _touched.Add(token.Name);
                _setDatabases.Bind(1, token.Name).Bind(2, others).Run();
            }
            else
            {
                Delete(token.Name);
            }
        }
    }

    private void Insert(StoredToken token)
    {
        _touched.Add(token.Name);
        _add.Bind(1, token.Name)
            .Bind(2, token.Hash.Span)
            .Bind(3, (long)token.Role)
            .Bind(4, string.Join(',', token.Databases))
            .Bind(5, token.CreatedMs)
            .Bind(6, token.ExpiresMs ?? 0)
            .Run();
        if (token.CreatedIndex is { } index)
        {
            using var add = connection.CreateInternal("INSERT OR REPLACE INTO _distdb_settings VALUES (?1, ?2)");
            add.Bind(1, IndexRow + token.Name).Bind(2, index).Run();
        }
    }

    private void Delete(string name)
    {
        _touched.Add(name);
        _remove.Bind(1, name).Run();
        ClusterState.SetText(connection, IndexRow + name, null);
    }

    /// <summary>The tokens with the changes of the open entry.</summary>
    private TokenSet ReadCurrent() =>
        _touched.Count == 0 ? Committed : Committed.Except(_touched).With(_touched.SelectMany(name => ReadRows(_read.Bind(1, name))));

    private static IEnumerable<StoredToken> ReadRows(InternalStatement rows)
    {
        while (rows.Step())
        {
            // A single stored time that is out of range must not prevent all lists and backups.
            long? expiresMs = rows.IsNull(5) ? null : Math.Clamp(rows.Integer(5), 1, DatabaseWriter.TimeMsMax);
            var createdMs = Math.Clamp(rows.Integer(4), 0, expiresMs - 1 ?? DatabaseWriter.TimeMsMax);
            var databases = rows.Text(3).Split(',', StringSplitOptions.RemoveEmptyEntries);
            yield return new(rows.Text(0), (TokenRole)rows.Integer(2), databases, createdMs, expiresMs, rows.Blob(1))
            {
                CreatedIndex = rows.IsNull(6) ? null : rows.Integer(6),
            };
        }
    }
}
