namespace DistDb.Node.Engine.Statements;

/// <summary>A column of a result.</summary>
/// <param name="Name">Its name in SQLite; may occur several times.</param>
/// <param name="Declared">Its type in the schema; null for an expression or a column without a type.</param>
internal readonly record struct ResultColumn(string Name, string? Declared)
{
    /// <summary>The declared type in upper case, as in <see cref="Commands.RowSet.Types"/>.</summary>
    public string? DeclaredType { get; } = Declared?.ToUpperInvariant();
}
