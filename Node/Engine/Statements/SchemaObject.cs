namespace DistDb.Node.Engine.Statements;

/// <summary>A row of <c>sqlite_master</c>.</summary>
/// <param name="Type"><c>table</c>, <c>index</c>, <c>view</c> or <c>trigger</c>.</param>
/// <param name="Table">The table or view that it belongs to.</param>
/// <param name="Sql">The statement that creates it.</param>
internal sealed record SchemaObject(long Rowid, string Type, string Name, string Table, string Sql)
{
    /// <summary>Whether it is a virtual table. SQLite stores these keywords in a normalized form.</summary>
    public bool IsVirtual => Sql.StartsWith("CREATE VIRTUAL TABLE ", StringComparison.Ordinal);

    /// <summary>Reads all user-defined objects.</summary>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public static List<SchemaObject> ReadAll(Connection connection)
    {
        using var list = connection.CreateInternal(
            "SELECT rowid, type, name, tbl_name, sql FROM main.sqlite_master WHERE sql IS NOT NULL AND "
                + SchemaListing.IsOfUser("tbl_name")
        );
        return list.ReadAll(row => new SchemaObject(row.Integer(0), row.Text(1), row.Text(2), row.Text(3), row.Text(4)));
    }
}
