using DistDb.Node.Engine;

namespace DistDb.Node.Database;

/// <summary>The list of databases. It is stored in the cluster's file, so it changes with log entries.</summary>
internal sealed class DatabaseRegistry(Connection connection)
{
    /// <summary>Number of dropped databases to remember, so that files left by a crash can be deleted.</summary>
    private const int DroppedMax = 1000;

    private readonly InternalStatement _read = connection.KeepInternal(
        "SELECT name, dropped IS NOT NULL, foreign_keys, created FROM _distdb_databases ORDER BY name"
    );

    private readonly InternalStatement _find = connection.KeepInternal(
        "SELECT 1 FROM _distdb_databases WHERE name = ?1 AND dropped IS NULL"
    );

    private readonly InternalStatement _add = connection.KeepInternal(
        "INSERT OR REPLACE INTO _distdb_databases(name, dropped, foreign_keys, created) VALUES (?1, NULL, ?2, ?3)"
    );

    private readonly InternalStatement _drop = connection.KeepInternal("UPDATE _distdb_databases SET dropped = ?2 WHERE name = ?1");

    private readonly InternalStatement _forget = connection.KeepInternal(
        $"""
        DELETE FROM _distdb_databases WHERE name IN (
            SELECT name FROM _distdb_databases WHERE dropped IS NOT NULL ORDER BY dropped DESC, name LIMIT -1 OFFSET {DroppedMax})
        """
    );

    /// <summary>All databases, sorted by name.</summary>
    public IReadOnlyList<RegisteredDatabase> Read() =>
        _read.ReadAll(row => new RegisteredDatabase(row.Text(0), row.Integer(1) != 0, row.Integer(2) != 0, row.Integer(3)));

    public bool Contains(string name)
    {
        var isThere = _find.Bind(1, name).Step();
        _find.Reset();
        return isThere;
    }

    public void Add(string name, bool foreignKeys, long entry) => _add.Bind(1, name).Bind(2, foreignKeys ? 1 : 0).Bind(3, entry).Run();

    public void Drop(string name, long entry)
    {
        _drop.Bind(1, name).Bind(2, entry).Run();
        _forget.Run();
    }
}
