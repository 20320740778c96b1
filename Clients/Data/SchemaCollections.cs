using System.Data;
using System.Data.Common;
using System.Globalization;

namespace DistDb.Data;

/// <summary>
/// The collections of <c>DistDbConnection.GetSchema</c>. Their names and columns are those of System.Data.SQLite, which NHibernate expects.
/// </summary>
internal static class SchemaCollections
{
    /// <summary>The client's tables and views; <c>$2</c> is the name of one, or null.</summary>
    private const string Objects = """
        (SELECT name, type FROM sqlite_schema
        WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\_%' ESCAPE '\' AND ifnull(name = $2 COLLATE NOCASE, 1)) AS t
        """;

    private const string Keywords =
        "ABORT ACTION ADD AFTER ALL ALTER ALWAYS ANALYZE AND AS ASC ATTACH AUTOINCREMENT BEFORE BEGIN BETWEEN BY CASCADE CASE CAST CHECK "
        + "COLLATE COLUMN COMMIT CONFLICT CONSTRAINT CREATE CROSS CURRENT CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP DATABASE DEFAULT "
        + "DEFERRABLE DEFERRED DELETE DESC DETACH DISTINCT DO DROP EACH ELSE END ESCAPE EXCEPT EXCLUDE EXCLUSIVE EXISTS EXPLAIN FAIL "
        + "FILTER FIRST FOLLOWING FOR FOREIGN FROM FULL GENERATED GLOB GROUP GROUPS HAVING IF IGNORE IMMEDIATE IN INDEX INDEXED "
        + "INITIALLY INNER INSERT INSTEAD INTERSECT INTO IS ISNULL JOIN KEY LAST LEFT LIKE LIMIT MATCH MATERIALIZED NATURAL NO NOT "
        + "NOTHING NOTNULL NULL NULLS OF OFFSET ON OR ORDER OTHERS OUTER OVER PARTITION PLAN PRAGMA PRECEDING PRIMARY QUERY RAISE RANGE "
        + "RECURSIVE REFERENCES REGEXP REINDEX RELEASE RENAME REPLACE RESTRICT RETURNING RIGHT ROLLBACK ROW ROWS SAVEPOINT SELECT SET "
        + "TABLE TEMP TEMPORARY THEN TIES TO TRANSACTION TRIGGER UNBOUNDED UNION UNIQUE UPDATE USING VACUUM VALUES VIEW VIRTUAL WHEN "
        + "WHERE WINDOW WITH WITHOUT";

    /// <summary>Each query returns the columns after the catalog and the schema. <c>$n</c> is a restriction, numbered from 0.</summary>
    private static readonly Query[] _queries =
    [
        new(
            "Tables",
            RestrictionCount: 4,
            IdentifierPartCount: 1,
            [("TABLE_TYPE", typeof(string))],
            $"""
            SELECT t.name, iif(t.type = 'view', 'VIEW', 'BASE TABLE') AS kind FROM {Objects}
            WHERE ifnull(kind = $3 COLLATE NOCASE, 1) OR t.type = lower($3) ORDER BY 1
            """
        ),
        new(
            "Columns",
            RestrictionCount: 4,
            IdentifierPartCount: 2,
            [
                ("COLUMN_NAME", typeof(string)),
                ("ORDINAL_POSITION", typeof(int)),
                ("COLUMN_DEFAULT", typeof(string)),
                ("IS_NULLABLE", typeof(bool)),
                ("DATA_TYPE", typeof(string)),
                ("PRIMARY_KEY", typeof(bool)),
                ("CHARACTER_MAXIMUM_LENGTH", typeof(int)),
                ("NUMERIC_PRECISION", typeof(int)),
                ("NUMERIC_SCALE", typeof(int)),
            ],
            $"""
            SELECT owner, name, cid, dflt_value, NOT "notnull", rtrim(substr(type, 1, instr(type || '(', '(') - 1)), pk > 0,
                iif(is_text, size, NULL), iif(is_text, NULL, size), iif(instr(type, ','), substr(type, instr(type, ',') + 1) + 0, NULL)
            FROM (
                SELECT t.name AS owner, c.*, c.type LIKE '%CHAR%' OR c.type LIKE '%TEXT%' AS is_text,
                    iif(instr(c.type, '('), min(substr(c.type, instr(c.type, '(') + 1) + 0, {int.MaxValue}), NULL) AS size
                FROM {Objects}, pragma_table_xinfo(t.name) AS c WHERE c.hidden <> 1 AND ifnull(c.name = $3 COLLATE NOCASE, 1))
            ORDER BY owner, cid
            """
        ),
        new(
            "Indexes",
            RestrictionCount: 4,
            IdentifierPartCount: 2,
            [("INDEX_NAME", typeof(string)), ("PRIMARY_KEY", typeof(bool)), ("UNIQUE", typeof(bool))],
            $"""
            SELECT t.name, i.name, i.origin = 'pk', i."unique" FROM {Objects}, pragma_index_list(t.name) AS i
            WHERE ifnull(i.name = $3 COLLATE NOCASE, 1) ORDER BY 1, 2
            """
        ),
        new(
            "IndexColumns",
            RestrictionCount: 5,
            IdentifierPartCount: 3,
            [
                ("INDEX_NAME", typeof(string)),
                ("ORDINAL_POSITION", typeof(int)),
                ("COLUMN_NAME", typeof(string)),
                ("COLLATION_NAME", typeof(string)),
                ("SORT_MODE", typeof(string)),
            ],
            $"""
            SELECT t.name, i.name, c.seqno, c.name, c.coll, iif(c."desc", 'DESC', 'ASC')
            FROM {Objects}, pragma_index_list(t.name) AS i, pragma_index_xinfo(i.name) AS c
            WHERE c.key AND ifnull(i.name = $3 COLLATE NOCASE, 1) AND ($4 IS NULL OR c.name = $4 COLLATE NOCASE) ORDER BY 1, 2, 3
            """
        ),
        new(
            "ForeignKeys",
            RestrictionCount: 4,
            IdentifierPartCount: 2,
            [
                ("CONSTRAINT_NAME", typeof(string)),
                ("FKEY_FROM_ORDINAL_POSITION", typeof(int)),
                ("FKEY_FROM_COLUMN", typeof(string)),
                ("FKEY_TO_TABLE", typeof(string)),
                ("FKEY_TO_COLUMN", typeof(string)),
                ("FKEY_ON_UPDATE", typeof(string)),
                ("FKEY_ON_DELETE", typeof(string)),
            ],
            $"""
            SELECT t.name, printf('FK_%s_%d', t.name, f.id) AS label, f.seq, f."from", f."table",
                ifnull(f."to", (SELECT name FROM pragma_table_info(f."table") WHERE pk = f.seq + 1)), f.on_update, f.on_delete
            FROM {Objects}, pragma_foreign_key_list(t.name) AS f WHERE ifnull(label = $3 COLLATE NOCASE, 1) ORDER BY 1, f.id, f.seq
            """
        ),
    ];

    /// <summary>The collections that are the same for all databases. They have no restrictions.</summary>
    private static readonly Dictionary<string, Func<DataTable>> _constants = new(StringComparer.OrdinalIgnoreCase)
    {
        [DbMetaDataCollectionNames.MetaDataCollections] = MetaDataCollections,
        [DbMetaDataCollectionNames.ReservedWords] = ReservedWords,
        [DbMetaDataCollectionNames.DataTypes] = DataTypes,
    };

    /// <param name="connection">An open connection.</param>
    /// <param name="collection">The collection's name; not case-sensitive.</param>
    /// <param name="restrictions">Values that must match; null matches everything.</param>
    /// <exception cref="ArgumentException">The collection does not exist, or has fewer restrictions.</exception>
    public static DataTable Get(DistDbConnection connection, string collection, string?[]? restrictions)
    {
        var query = Array.Find(_queries, query => query.Name.Equals(collection, StringComparison.OrdinalIgnoreCase));
        if (query is null && !_constants.ContainsKey(collection))
        {
            throw new ArgumentException(
                $"The collection \"{collection}\" does not exist. Available: "
                    + $"{string.Join(", ", _constants.Keys.Concat(_queries.Select(query => query.Name)))}.",
                nameof(collection)
            );
        }

        var (given, max) = (restrictions ?? [], query?.RestrictionCount ?? 0);
        return given.Length > max
                ? throw new ArgumentException(
                    $"{given.Length} restrictions were given, but the collection has only {max}.",
                    nameof(restrictions)
                )
            : query is null ? _constants[collection]()
            : Read(connection, query, [.. given, .. new string?[max - given.Length]]);
    }

    /// <summary>Creates an empty table.</summary>
    public static DataTable Create(string name, params (string Name, Type Type)[] columns)
    {
        var table = new DataTable(name) { Locale = CultureInfo.InvariantCulture };
        foreach (var column in columns)
        {
            table.Columns.Add(column.Name, column.Type);
        }

        return table;
    }

    private static DataTable MetaDataCollections()
    {
        var table = Create(
            DbMetaDataCollectionNames.MetaDataCollections,
            (DbMetaDataColumnNames.CollectionName, typeof(string)),
            (DbMetaDataColumnNames.NumberOfRestrictions, typeof(int)),
            (DbMetaDataColumnNames.NumberOfIdentifierParts, typeof(int))
        );
        _constants.Keys.ToList().ForEach(name => table.Rows.Add(name, 0, 0));
        Array.ForEach(_queries, query => table.Rows.Add(query.Name, query.RestrictionCount, query.IdentifierPartCount));
        return table;
    }

    private static DataTable ReservedWords()
    {
        var table = Create(DbMetaDataCollectionNames.ReservedWords, (DbMetaDataColumnNames.ReservedWord, typeof(string)));
        Array.ForEach(Keywords.Split(' '), word => table.Rows.Add(word));
        return table;
    }

    private static DataTable DataTypes()
    {
        var table = Create(
            DbMetaDataCollectionNames.DataTypes,
            (DbMetaDataColumnNames.TypeName, typeof(string)),
            (DbMetaDataColumnNames.ProviderDbType, typeof(int)),
            (DbMetaDataColumnNames.DataType, typeof(string))
        );
        table.Rows.Add("INTEGER", (int)DbType.Int64, typeof(long).FullName);
        table.Rows.Add("REAL", (int)DbType.Double, typeof(double).FullName);
        table.Rows.Add("TEXT", (int)DbType.String, typeof(string).FullName);
        table.Rows.Add("BLOB", (int)DbType.Binary, typeof(byte[]).FullName);
        return table;
    }

    private static DataTable Read(DistDbConnection connection, Query query, string?[] restrictions)
    {
        // The schema is always null, because NHibernate would make it part of the table's name.
        var table = Create(
            query.Name,
            [("TABLE_CATALOG", typeof(string)), ("TABLE_SCHEMA", typeof(string)), ("TABLE_NAME", typeof(string)), .. query.Columns]
        );
        if ((restrictions[0] is { } catalog && catalog != connection.Database) || restrictions[1] is not (null or "main"))
        {
            return table;
        }

        using var command = connection.CreateCommand();
        command.CommandText = query.Sql;
        foreach (var (i, restriction) in restrictions.Select((restriction, i) => (i, restriction)))
        {
            command.Parameters.AddWithValue($"${i}", restriction);
        }

        using var reader = command.ExecuteReader();
        while (reader.Read())
        {
            table.Rows.Add([connection.Database, null, .. Enumerable.Range(0, reader.FieldCount).Select(reader.GetValue)]);
        }

        return table;
    }

    /// <summary>A collection that describes the database.</summary>
    /// <param name="Name">Its name.</param>
    /// <param name="RestrictionCount">The number of its restrictions.</param>
    /// <param name="IdentifierPartCount">The number of names that identify one of its objects.</param>
    /// <param name="Columns">Its columns after the table's name.</param>
    /// <param name="Sql">The query.</param>
    private sealed record Query(string Name, int RestrictionCount, int IdentifierPartCount, (string, Type)[] Columns, string Sql);
}
