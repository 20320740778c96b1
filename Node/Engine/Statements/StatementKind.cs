namespace DistDb.Node.Engine.Statements;

/// <summary>What a statement may change.</summary>
internal enum StatementKind
{
    /// <summary>Nothing. Includes any <c>EXPLAIN</c>.</summary>
    Read,

    /// <summary>Rows of user tables.</summary>
    RowWrite,

    /// <summary>The schema or its statistics. Includes schema statements without effect.</summary>
    Schema,

    /// <summary>The temporary tables, indexes and views of a transaction.</summary>
    TemporarySchema,
}

/// <summary>Rules for the kinds of statements.</summary>
internal static class StatementKinds
{
    /// <summary>Whether later statements may compile differently.</summary>
    public static bool ChangesSchema(this StatementKind kind) => kind is StatementKind.Schema or StatementKind.TemporarySchema;
}
