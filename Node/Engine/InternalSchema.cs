namespace DistDb.Node.Engine;

/// <summary>The internal tables that DistDb keeps in each database. Clients can neither read nor change them.</summary>
internal static class InternalSchema
{
    /// <summary>The prefix of their names. Not case sensitive.</summary>
    public const string Prefix = "_distdb_";

    /// <summary>The table of idempotency keys.</summary>
    public const string Requests = Prefix + "requests";

    /// <summary>The size of a row in <c>_distdb_requests</c>.</summary>
    public const string RequestBytes = "length(CAST(key AS BLOB)) + length(results)";

    public const string CreateRequests = """
        CREATE TABLE IF NOT EXISTS _distdb_requests(
            key TEXT PRIMARY KEY,
            fingerprint BLOB NOT NULL,
            entry_index INTEGER NOT NULL,
            time_ms INTEGER NOT NULL,
            results BLOB NOT NULL) WITHOUT ROWID
        """;

    /// <summary>The table with the rows of unfinished imports; see <c>StagedRows</c>.</summary>
    public const string Pieces = Prefix + "pieces";

    /// <summary>
    /// Creates that table. Only the first import does so, because most databases never need it, and nodes of the previous release would
    /// take it for damage.
    /// </summary>
    public const string CreatePieces = $"CREATE TABLE {Pieces}(attempt BLOB, request BLOB, number INTEGER, time_ms INTEGER, rows BLOB)";

    /// <summary>Creates missing tables.</summary>
    public static readonly IReadOnlyList<string> Create =
    [
        // The position in the log, stored in the same transaction as the content. "pin" contains the FileMark or 0, and is written before
        // each write; see WriteSavepoint.
        """
            CREATE TABLE IF NOT EXISTS _distdb_state(
                id INTEGER PRIMARY KEY CHECK (id = 1),
                applied_index INTEGER NOT NULL,
                time_ms INTEGER NOT NULL,
                pin INTEGER NOT NULL)
            """,
        "INSERT OR IGNORE INTO _distdb_state VALUES (1, 0, 0, 0)",
        // Writes with an idempotency key; see IdempotencyStore.
        CreateRequests,
        "CREATE INDEX IF NOT EXISTS _distdb_requests_by_time ON _distdb_requests(time_ms)",
        """
            CREATE TABLE IF NOT EXISTS _distdb_request_totals(
                id INTEGER PRIMARY KEY CHECK (id = 1),
                count INTEGER NOT NULL,
                bytes INTEGER NOT NULL)
            """,
        $"""
            INSERT INTO _distdb_request_totals
            SELECT 1, (SELECT count(*) FROM _distdb_requests), (SELECT ifnull(sum({RequestBytes}), 0) FROM _distdb_requests)
            WHERE NOT EXISTS (SELECT 1 FROM _distdb_request_totals)
            """,
        // The change feed; see ChangeLog.
        """
            CREATE TABLE IF NOT EXISTS _distdb_changes(
                id INTEGER PRIMARY KEY,
                is_last INTEGER NOT NULL,
                time_ms INTEGER NOT NULL,
                sum INTEGER NOT NULL,
                changes BLOB NOT NULL)
            """,
        "CREATE TABLE IF NOT EXISTS _distdb_changes_state(id INTEGER PRIMARY KEY CHECK (id = 1), floor INTEGER)",
        "INSERT OR IGNORE INTO _distdb_changes_state VALUES (1, NULL)",
        // Offline writes; see ReceiptStore.
        "CREATE TABLE IF NOT EXISTS _distdb_outboxes(id BLOB PRIMARY KEY, fence INTEGER NOT NULL, settled INTEGER NOT NULL) WITHOUT ROWID",
        """
            CREATE TABLE IF NOT EXISTS _distdb_receipts(
                outbox BLOB,
                number INTEGER,
                request INTEGER NOT NULL,
                time_ms INTEGER NOT NULL,
                PRIMARY KEY (outbox, number)) WITHOUT ROWID
            """,
    ];

    /// <summary>
    /// Checks the internal tables in a file. Returns the problem, or null if their definitions are unchanged and SQLite finds no damage in
    /// them.
    /// </summary>
    public static string? FindFault(Connection connection)
    {
        // In the form in which SQLite stores definitions.
        var expected = connection
            .OwnSchema.Where(sql => sql.StartsWith("CREATE ", StringComparison.Ordinal))
            .Select(sql => sql.Replace(" IF NOT EXISTS", "", StringComparison.Ordinal))
            .ToDictionary(sql => sql.Split(' ', '(')[2]);
        try
        {
            HashSet<string> found = [];
            using (var list = connection.CreateInternal($"SELECT name, tbl_name, sql FROM sqlite_master WHERE sql <> '{CreatePieces}'"))
            {
                while (list.Step())
                {
                    var (name, table, sql) = (list.Text(0), list.Text(1), list.Text(2));
                    if (
                        expected.TryGetValue(name, out var made)
                            ? sql != made
                            : expected.ContainsKey(table) || table.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase)
                    )
                    {
                        return $"\"{name}\" does not have the definition that DistDb gives it";
                    }

                    found.Add(name);
                }
            }

            if (expected.Keys.FirstOrDefault(name => !found.Contains(name)) is { } missing)
            {
                return $"\"{missing}\" is missing";
            }

            foreach (var (table, _) in expected.Where(e => e.Value.StartsWith("CREATE TABLE ", StringComparison.Ordinal)))
            {
                using var check = connection.CreateInternal($"PRAGMA integrity_check({table})");
                if (check.Step() && check.Text(0) is var said and not "ok")
                {
                    return $"\"{table}\" is damaged: {said}";
                }
            }

            return null;
        }
        catch (StorageFailedException e)
        {
            return $"they cannot be read: {e.Reason}";
        }
    }

    /// <summary>
    /// Returns a row if a schema statement created an object with a reserved name. The authorizer does not see the new name in
    /// ALTER TABLE ... RENAME TO.
    /// </summary>
    public static readonly string FindIntruder = $"""
        SELECT 1 WHERE
            (SELECT count(*) FROM sqlite_master WHERE substr(name, 1, 8) = '{Prefix}' COLLATE NOCASE AND sql IS NOT '{CreatePieces}')
            <> {Create.Count(sql =>
            sql.StartsWith("CREATE ", StringComparison.Ordinal)
        )}
        """;
}
