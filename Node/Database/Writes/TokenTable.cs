using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The tokens of clients, stored in the cluster's file, so that they change with log entries. Without tokens, all clients have access.
/// Therefore, the first token must be able to create others: it has the role <c>admin</c> and never expires, and the last such token cannot
/// be revoked.
/// </summary>
internal sealed class TokenTable(Connection connection) : IDisposable
{
    /// <summary>Maximum number of tokens, because each change reads all of them.</summary>
    public const int CountMax = 10_000;

    private static readonly string _isLasting = $"role = {(int)TokenRole.Admin} AND expires_ms IS NULL";

    private readonly InternalStatement _read = connection.CreateInternal(
        "SELECT name, hash, role, ifnull(databases, ''), created_ms, ifnull(expires_ms, 0) FROM _distdb_tokens ORDER BY name"
    );

    private readonly InternalStatement _count = connection.CreateInternal("SELECT count(*), ifnull(sum(name = ?1), 0) FROM _distdb_tokens");

    private readonly InternalStatement _countOtherLasting = connection.CreateInternal(
        $"SELECT count(*) FROM _distdb_tokens WHERE name <> ?1 AND {_isLasting}"
    );

    private readonly InternalStatement _add = connection.CreateInternal(
        "INSERT INTO _distdb_tokens(name, hash, role, databases, created_ms, expires_ms) VALUES (?1, ?2, ?3, "
            + "nullif(?4, ''), ?5, nullif(?6, 0))"
    );

    private readonly InternalStatement _remove = connection.CreateInternal("DELETE FROM _distdb_tokens WHERE name = ?1");

    private readonly InternalStatement _removeOfDatabase = connection.CreateInternal("DELETE FROM _distdb_tokens WHERE databases = ?1");

    private readonly InternalStatement _removeFromLists = connection.CreateInternal(
        "UPDATE _distdb_tokens SET databases = trim(replace(',' || databases || ',', ',' || ?1 || ',', ','), ',') "
            + "WHERE instr(',' || databases || ',', ',' || ?1 || ',')"
    );

    private bool _isTouched;

    /// <summary>The tokens as of the last commit.</summary>
    public TokenSet Committed { get; private set; } = TokenSet.Empty;

    /// <summary>Reads the tokens when the content is new.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public void Read()
    {
        List<StoredToken> tokens = [];
        while (_read.Step())
        {
            tokens.Add(
                new(
                    _read.Text(0),
                    (TokenRole)_read.Integer(2),
                    _read.Text(3).Split(',', StringSplitOptions.RemoveEmptyEntries),
                    _read.Integer(4),
                    _read.Integer(5) is not 0 and var expiresMs ? expiresMs : null,
                    _read.Blob(1)
                )
            );
        }

        Committed = new(tokens);
        _isTouched = false;
    }

    /// <summary>Ends an entry. If it was committed and may have changed tokens, reads them again.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public void EndEntry(bool isCommitted)
    {
        if (isCommitted && _isTouched)
        {
            Read();
        }

        _isTouched = false;
    }

    /// <summary>Adds a token.</summary>
    /// <param name="timeMs">The entry's time, in milliseconds since 1970 UTC.</param>
    /// <returns>Why it was not added, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public Failure? Add(CreateTokenOperation token, long timeMs)
    {
        _isTouched = true;
        var (count, isNameTaken) = Count(token.Name);
        if (token.MustBeFirst && count > 0)
        {
            return new(
                FailureCode.Conflict,
                "The cluster already has tokens. Nothing was done; create a token with an existing admin token."
            );
        }

        if (isNameTaken)
        {
            return new(
                FailureCode.Conflict,
                $"The token \"{token.Name}\" already exists. Nothing was done; choose another name, or revoke the existing token first."
            );
        }

        if (count == 0 && token is not { Role: TokenRole.Admin, LifetimeMs: null })
        {
            return new(
                FailureCode.Conflict,
                "The first token must have the role \"admin\" and must not expire, because all later tokens are "
                    + "created with it. Nothing was done."
            );
        }

        if (count >= CountMax)
        {
            return new(FailureCode.Conflict, $"The cluster has reached its limit of {count} tokens. Nothing was done; revoke some first.");
        }

        Insert(StoredToken.Of(token, timeMs));
        return null;
    }

    /// <summary>
    /// Adds the tokens of a backup, as far as <see cref="TokenSet.SelectNew"/> allows. They may exceed <see cref="CountMax"/> by the new
    /// cluster's own tokens, because the cluster could not start otherwise.
    /// </summary>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public void Restore(IReadOnlyList<Arrival.Token> tokens)
    {
        _isTouched = true;
        Committed.SelectNew(tokens).ForEach(Insert);
    }

    /// <summary>Removes a token.</summary>
    /// <returns>Why it was not removed, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public Failure? Remove(string name)
    {
        _isTouched = true;
        if (!Count(name).IsNameTaken)
        {
            return new(
                FailureCode.NoSuchToken,
                $"The token \"{name}\" does not exist. Nothing was done; list all tokens with \"distdb token list\" (GET /tokens)."
            );
        }

        _ = _countOtherLasting.Bind(1, name).Step();
        var others = _countOtherLasting.Integer(0);
        _countOtherLasting.Reset();
        if (others == 0)
        {
            return new(
                FailureCode.Conflict,
                $"\"{name}\" is the last admin token that does not expire, and new tokens require an admin token. "
                    + "Nothing was done; create another one first."
            );
        }

        _remove.Bind(1, name).Run();
        return null;
    }

    /// <summary>
    /// Removes a dropped database from all tokens, so that they are not valid for a new one with its name. Tokens for only this database
    /// are revoked.
    /// </summary>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public void RemoveDatabase(string database)
    {
        _isTouched = true;

        // This must come first, because an empty list means all databases.
        _removeOfDatabase.Bind(1, database).Run();
        _removeFromLists.Bind(1, database).Run();
    }

    public void Dispose()
    {
        foreach (
            var statement in (ReadOnlySpan<InternalStatement>)
                [_read, _count, _countOtherLasting, _add, _remove, _removeOfDatabase, _removeFromLists]
        )
        {
            statement.Dispose();
        }
    }

    private void Insert(StoredToken token) =>
        _add.Bind(1, token.Name)
            .Bind(2, token.Hash.Span)
            .Bind(3, (long)token.Role)
            .Bind(4, string.Join(',', token.Databases))
            .Bind(5, token.CreatedMs)
            .Bind(6, token.ExpiresMs ?? 0)
            .Run();

    private (long Count, bool IsNameTaken) Count(string name)
    {
        _ = _count.Bind(1, name).Step();
        var count = (_count.Integer(0), _count.Integer(1) > 0);
        _count.Reset();
        return count;
    }
}
