using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The state that belongs to the cluster as a whole, rather than to a database. It is stored in its own file
/// (<see cref="DatabaseName.Cluster"/>). The setters change it as part of the open entry; the properties are as of the last commit. Each
/// method throws a <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class ClusterState(Connection connection)
{
    /// <summary>Creates missing tables.</summary>
    public static readonly IReadOnlyList<string> Create =
    [
        // The cluster's id, master, schema policy and protocol version, which have defaults.
        // LineageTable, AlarmTable and TokenTable store rows here too.
        "CREATE TABLE IF NOT EXISTS _distdb_settings(name TEXT PRIMARY KEY, value NOT NULL) WITHOUT ROWID",
        // The members in the log's format, so that snapshots contain them.
        "CREATE TABLE IF NOT EXISTS _distdb_membership(id INTEGER PRIMARY KEY CHECK (id = 1), members BLOB NOT NULL)",
        // See DatabaseRegistry.
        "CREATE TABLE IF NOT EXISTS _distdb_databases(name TEXT PRIMARY KEY, dropped INTEGER, foreign_keys INTEGER NOT NULL, "
            + "created INTEGER NOT NULL) WITHOUT ROWID",
        "INSERT OR IGNORE INTO _distdb_databases VALUES ('history_query', NULL, 1, 0), ('main', NULL, 1, 0)",
        // The SQLite library that executes entries from "since" on, and the previous library; see SqliteSelector.
        "CREATE TABLE IF NOT EXISTS _distdb_sqlite(id INTEGER PRIMARY KEY CHECK (id = 1), library TEXT NOT NULL, "
            + "since INTEGER NOT NULL, previous TEXT)",
        // See TokenTable.
        """
            CREATE TABLE IF NOT EXISTS _distdb_tokens(
                name TEXT PRIMARY KEY,
                hash BLOB NOT NULL,
                role INTEGER NOT NULL,
                databases TEXT,
                created_ms INTEGER NOT NULL,
                expires_ms INTEGER) WITHOUT ROWID
            """,
        // See SavedQueryTable.
        """
            CREATE TABLE IF NOT EXISTS _distdb_queries(
                database TEXT NOT NULL,
                name TEXT NOT NULL,
                sql TEXT NOT NULL,
                PRIMARY KEY (database, name)) WITHOUT ROWID
            """,
        // See MoveTable.
        "CREATE TABLE IF NOT EXISTS _distdb_moves(name TEXT PRIMARY KEY, id BLOB NOT NULL, state INTEGER NOT NULL, "
            + "other_cluster BLOB NOT NULL, address TEXT) WITHOUT ROWID",
        // Only the files of earlier releases have this table (docs/design/upgrades.md).
        "DROP TABLE IF EXISTS _distdb_overruled",
    ];

    private bool _hasChanged;

    /// <summary>The cluster's id; null before the entry that sets it.</summary>
    public Guid? Id { get; private set; }

    public int MasterNode { get; private set; }

    /// <summary>Which nodes accept schema changes.</summary>
    public SchemaPolicy SchemaPolicy { get; private set; }

    /// <summary>The <see cref="ProtocolVersion"/> that the cluster uses.</summary>
    public int Protocol { get; private set; } = ProtocolVersion.Unmarked;

    /// <summary>The last entry with a <see cref="ResetTimeOperation"/>; 0 if there is none.</summary>
    public long TimeResetIndex { get; private set; }

    public DatabaseRegistry Registry { get; } = new(connection);

    public TokenTable Tokens { get; } = new(connection);

    public SavedQueryTable Queries { get; } = new(connection);

    public MoveTable Moves { get; } = new(connection);

    /// <summary>The timeline, and the origins of databases.</summary>
    public LineageTable Lineage { get; } = new(connection);

    /// <summary>The databases whose replicas differ without a majority.</summary>
    public AlarmTable Alarms { get; } = new(connection);

    /// <summary>The cluster's timeline as of the last commit; null before the entry that sets the cluster's id.</summary>
    public Timeline? Timeline => Lineage.Committed.Timeline ?? (Id is { } id ? new(id) : null);

    /// <summary>Reads the properties when the file was opened.</summary>
    public void Read()
    {
        ReadSettings();
        Tokens.Read();
        Queries.Read();
        Moves.Read();
        Lineage.Read();
        Alarms.Read();
    }

    /// <summary>Ends an entry. If the entry was committed, reloads the state that it may have changed.</summary>
    public void EndEntry(bool isCommitted)
    {
        if (isCommitted && _hasChanged)
        {
            ReadSettings();
        }

        Tokens.EndEntry(isCommitted);
        Queries.EndEntry(isCommitted);
        Moves.EndEntry(isCommitted);
        Lineage.EndEntry(isCommitted);
        Alarms.EndEntry(isCommitted);
    }

    public void SetId(Guid id) => Set("id", value => value.Bind(2, id.ToByteArray()));

    public void SetMaster(int node) => Set("master", value => value.Bind(2, node));

    public void SetSchemaPolicy(SchemaPolicy policy) => Set("schema_changes", value => value.Bind(2, (long)policy));

    public void SetTimeReset(long index) => Set("time_reset", value => value.Bind(2, index));

    /// <summary>Ignores a version that is not newer, so that a recovery cannot lower the cluster's version.</summary>
    public void RaiseProtocol(int version)
    {
        if (version > Protocol)
        {
            Set("protocol", value => value.Bind(2, version));
        }
    }

    /// <param name="membership">The members in the log's format.</param>
    public void SetMembership(ReadOnlySpan<byte> membership)
    {
        using var statement = connection.CreateInternal("INSERT OR REPLACE INTO _distdb_membership VALUES (1, ?1)");
        statement.Bind(1, membership).Run();
    }

    /// <param name="fingerprint">The library's <see cref="SqliteLibrary.Fingerprint"/>.</param>
    /// <param name="since">The first entry that the library executes.</param>
    public void SetSqlite(string fingerprint, long since)
    {
        using var statement = connection.CreateInternal(
            "INSERT OR REPLACE INTO _distdb_sqlite SELECT 1, ?1, ?2, (SELECT library FROM _distdb_sqlite)"
        );
        statement.Bind(1, fingerprint).Bind(2, since).Run();
    }

    /// <summary>Stores a row of <c>_distdb_settings</c>, or deletes it if its value is null.</summary>
    public static void SetText(Connection connection, string name, string? value)
    {
        using var statement = connection.CreateInternal(
            value is null ? "DELETE FROM _distdb_settings WHERE name = ?1" : "INSERT OR REPLACE INTO _distdb_settings VALUES (?1, ?2)"
        );
        (value is null ? statement : statement.Bind(2, value)).Bind(1, name).Run();
    }

    private void Set(string name, Func<InternalStatement, InternalStatement> bindValue)
    {
        using var statement = connection.CreateInternal("INSERT OR REPLACE INTO _distdb_settings VALUES (?1, ?2)");
        bindValue(statement.Bind(1, name)).Run();
        _hasChanged = true;
    }

    private void ReadSettings()
    {
        using var read = connection.CreateInternal(
            """
            SELECT max(value) FILTER (WHERE name = 'id'), max(value) FILTER (WHERE name = 'master'),
                max(value) FILTER (WHERE name = 'schema_changes'), max(value) FILTER (WHERE name = 'protocol'),
                max(value) FILTER (WHERE name = 'time_reset')
            FROM _distdb_settings
            """
        );
        _ = read.Step();
        Id = read.Blob(0) is { Length: 16 } id ? new Guid(id) : null;
        MasterNode = (int)read.Integer(1);
        SchemaPolicy = (SchemaPolicy)read.Integer(2);
        Protocol = read.IsNull(3) ? ProtocolVersion.Unmarked : (int)read.Integer(3);
        TimeResetIndex = read.Integer(4);
        _hasChanged = false;
    }
}
