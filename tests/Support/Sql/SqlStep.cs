namespace DistDb.Tests.Support.Sql;

/// <summary>A write of a <see cref="SqlFeature"/>: one statement, or several as a transaction.</summary>
/// <param name="Statements">The statements in order.</param>
/// <param name="Fails">Whether SQLite must reject the write.</param>
internal sealed record SqlStep(IReadOnlyList<string> Statements, bool Fails = false)
{
    public bool IsTransaction => Statements.Count > 1;

    /// <summary>
    /// Whether the write requires the master, judged by the first keyword of its statements. DistDb must come to the same result.
    /// </summary>
    public bool IsSchema => Statements.Any(sql => sql.Split(' ', 2)[0] is "CREATE" or "ALTER" or "DROP" or "REINDEX" or "ANALYZE");

    public static implicit operator SqlStep(string sql) => new([sql]);

    public static SqlStep Failing(params string[] statements) => new(statements, Fails: true);

    public static SqlStep Together(params string[] statements) => new(statements);
}
