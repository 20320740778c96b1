using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// What a database file stores about its cluster: the last log entry that it includes, the cluster's id, members, master and SQLite
/// library. The setters change it as part of the open entry; the properties are as of the last commit. Each method throws a
/// <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class ReplicaState(Connection connection) : IDisposable
{
    private readonly InternalStatement _read = connection.CreateInternal(
        "SELECT applied_index, time_ms, cluster_id, master_node, "
            + "ifnull((SELECT value FROM _distdb_settings WHERE name = 'schema_changes'), 0) FROM _distdb_state"
    );

    private readonly InternalStatement _storeApplied = connection.CreateInternal(
        "UPDATE _distdb_state SET applied_index = ?1, time_ms = ?2"
    );

    private bool _hasChanged;

    /// <summary>The last log entry that the content includes.</summary>
    public long AppliedIndex { get; private set; }

    /// <summary>That entry's time, in milliseconds since 1970 UTC.</summary>
    public long AppliedTimeMs { get; private set; }

    /// <summary>The id of the content's cluster; null before the first entry.</summary>
    public Guid? ClusterId { get; private set; }

    /// <summary>The master.</summary>
    public int MasterNode { get; private set; }

    /// <summary>Which nodes accept schema changes.</summary>
    public SchemaPolicy SchemaPolicy { get; private set; }

    /// <summary>Reads the properties when the file was opened.</summary>
    public void Read()
    {
        _ = _read.Step();
        AppliedIndex = _read.Integer(0);
        AppliedTimeMs = _read.Integer(1);
        ClusterId = _read.Blob(2) is { Length: 16 } id ? new Guid(id) : null;
        MasterNode = (int)_read.Integer(3);
        SchemaPolicy = (SchemaPolicy)_read.Integer(4);
        _read.Reset();
        _hasChanged = false;
    }

    /// <summary>Reads the properties after a commit, if the entry may have changed more than the index and time.</summary>
    public void ReadIfChanged()
    {
        if (_hasChanged)
        {
            Read();
        }
    }

    /// <summary>Stores the open entry's index and time, just before its commit.</summary>
    public void StoreApplied(EntryContext entry) => _storeApplied.Bind(1, entry.Index).Bind(2, entry.TimeMs).Run();

    /// <summary>
    /// Notes that an entry was committed. Separate from <see cref="Read"/>, which needs the lock for the next entry: if another program
    /// prevents that, this entry is committed nevertheless.
    /// </summary>
    public void OnCommitted(EntryContext entry) => (AppliedIndex, AppliedTimeMs) = (entry.Index, entry.TimeMs);

    public void SetClusterId(Guid id)
    {
        using var statement = connection.CreateInternal("UPDATE _distdb_state SET cluster_id = ?1");
        statement.Bind(1, id.ToByteArray()).Run();
        _hasChanged = true;
    }

    /// <param name="membership">The members in the log's format.</param>
    public void SetMembership(ReadOnlySpan<byte> membership)
    {
        using var statement = connection.CreateInternal("UPDATE _distdb_state SET membership = ?1");
        statement.Bind(1, membership).Run();
    }

    public void SetMaster(int node)
    {
        using var statement = connection.CreateInternal("UPDATE _distdb_state SET master_node = ?1");
        statement.Bind(1, node).Run();
        _hasChanged = true;
    }

    public void SetSchemaPolicy(SchemaPolicy policy)
    {
        using var statement = connection.CreateInternal("INSERT OR REPLACE INTO _distdb_settings VALUES ('schema_changes', ?1)");
        statement.Bind(1, (long)policy).Run();
        _hasChanged = true;
    }

    /// <param name="fingerprint">The library's <see cref="SqliteLibrary.Fingerprint"/>.</param>
    /// <param name="since">The first entry that it executes.</param>
    public void SetSqlite(string fingerprint, long since)
    {
        using var statement = connection.CreateInternal(
            "INSERT OR REPLACE INTO _distdb_sqlite SELECT 1, ?1, ?2, (SELECT library FROM _distdb_sqlite)"
        );
        statement.Bind(1, fingerprint).Bind(2, since).Run();
    }

    /// <summary>Stores that an entry's effect differs from the leader's record.</summary>
    public void SetOverruled(long entry, ulong effect)
    {
        using var statement = connection.CreateInternal("INSERT OR REPLACE INTO _distdb_overruled VALUES (?1, ?2)");
        statement.Bind(1, entry).Bind(2, unchecked((long)effect)).Run();
    }

    /// <summary>The entries whose effect differs from the leader's record, with that effect.</summary>
    public Dictionary<long, ulong> ReadOverruled()
    {
        using var statement = connection.CreateInternal("SELECT entry, observation FROM _distdb_overruled");
        var overruled = new Dictionary<long, ulong>();
        while (statement.Step())
        {
            overruled.Add(statement.Integer(0), unchecked((ulong)statement.Integer(1)));
        }

        return overruled;
    }

    public void Dispose()
    {
        _read.Dispose();
        _storeApplied.Dispose();
    }
}
