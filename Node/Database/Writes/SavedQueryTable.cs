using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>The saved queries of all databases, stored in the cluster's file, so that they change with log entries.</summary>
internal sealed class SavedQueryTable(Connection connection)
{
    /// <summary>Maximum number of queries, because each node keeps all of them in memory.</summary>
    public const int CountMax = 1000;

    /// <summary>Maximum length of all queries together, in characters.</summary>
    public const int TotalLengthMax = 2_000_000;

    private readonly InternalStatement _read = connection.KeepInternal(
        "SELECT database, name, sql FROM _distdb_queries ORDER BY database, name"
    );

    // Measures all other queries, the other queries in the same database, and the query that is being replaced.
    private readonly InternalStatement _measure = connection.KeepInternal(
        """
        SELECT count(*) FILTER (WHERE other), total(length) FILTER (WHERE other),
            count(*) FILTER (WHERE other AND own), total(length) FILTER (WHERE other AND own), total(length) FILTER (WHERE NOT other)
        FROM (SELECT length(sql) AS length, database = ?1 AS own, NOT (database = ?1 AND name = ?2) AS other FROM _distdb_queries)
        """
    );

    // Saving the same text again is no conflict, so a client can repeat a request whose response was lost.
    private readonly InternalStatement _save = connection.KeepInternal(
        """
        INSERT OR REPLACE INTO _distdb_queries SELECT ?1, ?2, ?3
        WHERE ?4 OR NOT EXISTS (SELECT 1 FROM _distdb_queries WHERE database = ?1 AND name = ?2 AND sql <> ?3)
        """
    );

    private readonly InternalStatement _delete = connection.KeepInternal("DELETE FROM _distdb_queries WHERE database = ?1 AND name = ?2");

    private readonly InternalStatement _deleteAll = connection.KeepInternal("DELETE FROM _distdb_queries WHERE database = ?1");

    private bool _isTouched;

    /// <summary>The queries as of the last commit, sorted by database and name.</summary>
    public IReadOnlyList<SavedQuery> Committed { get; private set; } = [];

    /// <summary>Loads the queries after the file was opened or changed.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public void Read()
    {
        Committed = _read.ReadAll(row => new SavedQuery(row.Text(0), row.Text(1), row.Text(2)));
        _isTouched = false;
    }

    /// <summary>Ends an entry. If it was committed and may have changed queries, reads them again.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public void EndEntry(bool isCommitted)
    {
        if (isCommitted && _isTouched)
        {
            Read();
        }

        _isTouched = false;
    }

    /// <summary>
    /// Checks whether a query may be saved. Queries outlive tokens, so each database has a share of the limits (<see cref="SharedLimit"/>).
    /// </summary>
    /// <returns>Why the query may not be saved, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public Failure? CheckLimits(SavedQuery query)
    {
        _ = _measure.Bind(1, query.Database).Bind(2, query.Name).Step();
        var isAllowed =
            query.Sql.Length <= _measure.Integer(4)
            || (
                SharedLimit.Allows(CountMax, _measure.Integer(0), _measure.Integer(2), 1)
                && SharedLimit.Allows(TotalLengthMax, _measure.Integer(1), _measure.Integer(3), query.Sql.Length)
            );
        _measure.Reset();
        return isAllowed
            ? null
            : new(
                FailureCode.Conflict,
                $"The database \"{query.Database}\" has reached its share of the cluster's {CountMax} saved queries with {TotalLengthMax} "
                    + "characters. Nothing was saved; delete some first."
            );
    }

    /// <summary>Saves a query.</summary>
    /// <returns>Why it was not saved, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public Failure? Save(SavedQuery query, bool replaces)
    {
        _isTouched = true;
        _save.Bind(1, query.Database).Bind(2, query.Name).Bind(3, query.Sql).Bind(4, replaces ? 1 : 0).Run();
        return connection.Changes > 0
            ? null
            : new(
                FailureCode.Conflict,
                $"The database \"{query.Database}\" already has a different saved query \"{query.Name}\". Nothing was saved; choose "
                    + "another name, or add ?replace=true to the URL."
            );
    }

    /// <summary>Deletes a query.</summary>
    /// <returns>Why it was not deleted, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public Failure? Delete(string database, string name)
    {
        _isTouched = true;
        _delete.Bind(1, database).Bind(2, name).Run();
        return connection.Changes > 0
            ? null
            : new(
                FailureCode.NoSuchQuery,
                $"The database \"{database}\" has no saved query \"{name}\". Nothing was deleted; GET /saved-queries lists all."
            );
    }

    /// <summary>Deletes all queries of a database that is dropped.</summary>
    /// <exception cref="StorageFailedException">The file cannot be written.</exception>
    public void DeleteAll(string database)
    {
        _isTouched = true;
        _deleteAll.Bind(1, database).Run();
    }
}
