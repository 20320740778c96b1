using System.Runtime.InteropServices;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Vectors;

/// <summary>
/// The table <c>vector_top_k(index, vector, k)</c>: the rowids of the k nearest rows, nearest first. It sorts all rows with a query on the
/// same connection, which therefore has the limits and the transaction of the client's statement.
/// </summary>
internal static unsafe class VectorSearch
{
    public const string Name = "vector_top_k";

    /// <summary>The query with which a search finds the definition of its index.</summary>
    public const string FindIndex = """
        SELECT rowid, tbl_name, sql FROM main.sqlite_master WHERE type = 'index' AND ?1 COLLATE NOCASE IN (name, 'main.' || name)
        ORDER BY length(name) DESC
        """;

    /// <summary>The arguments are the first columns.</summary>
    private const int ArgumentCount = 3;

    private const string Usage = $"Use {Name}('name of a vector index', vector, number of rows).";

    private static readonly string[] _joinWords = ["JOIN", "INNER", "CROSS", "NATURAL", "LEFT", "RIGHT", "FULL", "OUTER"];
    private static readonly Sqlite3.Module* _module = QueryTable.CreateModule(&Connect, &BestIndex, &Filter, &Next, &Column);

    /// <summary>Adds the module to a connection.</summary>
    public static void Register(SqliteLibrary library, nint database) => QueryTable.Register(library, database, Name, _module);

    /// <summary>
    /// Turns <c>FROM vector_top_k(...) JOIN</c> into a <c>CROSS JOIN</c>, which SQLite does not reorder. LangChain has no <c>ORDER BY</c>,
    /// and would get its documents in the wrong order whenever SQLite expects just one row of the other table. No estimate prevents that.
    /// </summary>
    public static string KeepAsOuterLoop(string sql)
    {
        if (!sql.Contains(Name, StringComparison.OrdinalIgnoreCase) || (new SqlTokens(sql) is var tokens && tokens.IsKeyword("CREATE")))
        {
            return sql;
        }

        var (result, copied) = (new StringBuilder(), 0);
        while (tokens.SkipPast("FROM"))
        {
            if (tokens.TakeKeyword(Name) && tokens.Current is (SqlTokenKind.Symbol, "(") && tokens.TakeList().TrueForAll(IsConstant))
            {
                if (tokens.TakeKeyword("AS") || (tokens.Current.Kind != SqlTokenKind.Symbol && !_joinWords.Any(tokens.IsKeyword)))
                {
                    _ = tokens.Take();
                }

                if (tokens.IsKeyword("JOIN") || tokens.IsKeyword("INNER"))
                {
                    result.Append(sql.AsSpan(copied..tokens.PreviousEnd)).Append(" CROSS ");
                    copied = tokens.PreviousEnd;
                }
            }
        }

        return result.Append(sql.AsSpan(copied)).ToString();
    }

    /// <summary>Whether an argument uses no columns. Otherwise, the other table may have to be the outer loop.</summary>
    private static bool IsConstant(string argument)
    {
        for (var tokens = new SqlTokens(argument); !tokens.AtEnd; )
        {
            var isType = tokens.TakeKeyword("AS");
            if (tokens.Take().Kind is SqlTokenKind.Word or SqlTokenKind.Name && !isType && !tokens.TakeSymbol('('))
            {
                return false;
            }
        }

        return true;
    }

    [UnmanagedCallersOnly]
    private static int Connect(nint database, nint context, int count, byte** arguments, Sqlite3.VirtualTable** result, byte** error) =>
        QueryTable.Connect(database, context, "CREATE TABLE x(idx HIDDEN, vector HIDDEN, k HIDDEN, id)"u8, result);

    [UnmanagedCallersOnly]
    private static int BestIndex(Sqlite3.VirtualTable* table, Sqlite3.IndexInfo* info)
    {
        const byte Equal = 2;
        const int All = (1 << ArgumentCount) - 1;
        var (given, usable) = (0, 0);
        for (var i = 0; i < info->ConstraintCount; i++)
        {
            if (info->Constraints[i] is { Column: >= 0 and < ArgumentCount and var column, Operator: Equal, IsUsable: var isUsable })
            {
                given |= 1 << column;
                if (isUsable != 0 && (usable & (1 << column)) == 0)
                {
                    usable |= 1 << column;
                    info->ConstraintUsage[i] = new() { Argument = column + 1, IsOmitted = 1 };
                }
            }
        }

        // The high cost makes a join search once, instead of once for each row of another table.
        (info->EstimatedCost, info->EstimatedRows) = (1e9, 10);
        return given != All ? Fail(table, Usage)
            : usable != All ? QueryTable.UnusablePlan
            : Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Filter(Sqlite3.Cursor* cursor, int plan, byte* planText, int count, nint* arguments)
    {
        try
        {
            return Search(QueryTable.SqliteOf(cursor->Table), cursor, name: arguments[0], vector: arguments[1], limit: arguments[2]);
        }
        catch (FormatException e)
        {
            return Fail(cursor->Table, e.Message);
        }
        catch (Exception e)
        {
            return SqlFunction.KeepBug(e);
        }
    }

    private static int Search(Sqlite3 sqlite, Sqlite3.Cursor* cursor, nint name, nint vector, nint limit)
    {
        // JavaScript clients send 2 as 2.0.
        var k = sqlite.sqlite3_value_type(limit) is Sqlite3.TypeInteger or Sqlite3.TypeReal ? sqlite.sqlite3_value_double(limit) : -1;
        if (k < 0 || !double.IsInteger(k))
        {
            throw new FormatException($"The number of rows must be a non-negative integer. {Usage}");
        }

        if (Run(cursor, FindIndex, name) is var found and not Sqlite3.Ok)
        {
            return found;
        }

        if (cursor->IsAtEnd != 0 || VectorIndex.Parse(Sqlite3.Text(sqlite.sqlite3_column_text(cursor->Statement, 2))) is not { } index)
        {
            throw new FormatException($"no such vector index: {Sqlite3.Text(sqlite.sqlite3_value_text(name))}");
        }

        _ = VectorValue.Read(sqlite, vector, index.Dimensions);
        var table = $"main.{SqlName.Quote(Sqlite3.Text(sqlite.sqlite3_column_text(cursor->Statement, 1)))}";
        if (Run(cursor, $"SELECT * FROM {table} LIMIT 0") is var described and not Sqlite3.Ok)
        {
            return described;
        }

        var columns = Enumerable.Range(0, sqlite.sqlite3_column_count(cursor->Statement));
        var rowid = SqlName.FindRowid(columns.Select(i => Sqlite3.Text(sqlite.sqlite3_column_name(cursor->Statement, i))))
            ?? throw new FormatException($"The columns of {table} hide its rowid; rename the column _rowid_.");
        var (column, metric) = (SqlName.Quote(index.Column), index.IsEuclidean ? "l2" : "cos");
        var search = $"""
            SELECT {rowid} FROM {table} WHERE {column} IS NOT NULL AND ({index.Condition ?? "1"})
            ORDER BY vector_distance_{metric}({column}, ?1) NULLS LAST, {rowid} LIMIT CAST(?2 AS INTEGER)
            """;
        return Run(cursor, search, vector, limit);
    }

    /// <summary>Replaces the cursor's query, and moves to its first row.</summary>
    private static int Run(Sqlite3.Cursor* cursor, string sql, params ReadOnlySpan<nint> parameters)
    {
        var code = QueryTable.Prepare(cursor, Encoding.UTF8.GetBytes(sql));
        for (var i = 0; i < parameters.Length && code == Sqlite3.Ok; i++)
        {
            code = QueryTable.SqliteOf(cursor->Table).sqlite3_bind_value(cursor->Statement, i + 1, parameters[i]);
        }

        return code == Sqlite3.Ok ? Step(cursor) : PassOn(cursor->Table, code);
    }

    [UnmanagedCallersOnly]
    private static int Next(Sqlite3.Cursor* cursor) => Step(cursor);

    private static int Step(Sqlite3.Cursor* cursor)
    {
        var sqlite = QueryTable.SqliteOf(cursor->Table);
        var code = sqlite.Step(cursor->Statement);
        (cursor->IsAtEnd, cursor->Rowid) = code == Sqlite3.Row ? (0, sqlite.sqlite3_column_int64(cursor->Statement, 0)) : (1, 0);
        return code is Sqlite3.Row or Sqlite3.Done ? Sqlite3.Ok : PassOn(cursor->Table, code);
    }

    [UnmanagedCallersOnly]
    private static int Column(Sqlite3.Cursor* cursor, nint context, int column)
    {
        if (column == ArgumentCount)
        {
            QueryTable.SqliteOf(cursor->Table).sqlite3_result_int64(context, cursor->Rowid);
        }

        return Sqlite3.Ok;
    }

    /// <summary>Keeps the code of an inner error, by which the node recognizes a time limit or a damaged file.</summary>
    private static int PassOn(Sqlite3.VirtualTable* table, int code) =>
        Fail(table, Sqlite3.Text(QueryTable.SqliteOf(table).sqlite3_errmsg(table->Database)), code);

    private static int Fail(Sqlite3.VirtualTable* table, string message, int code = QueryTable.Error)
    {
        var (sqlite, bytes) = (QueryTable.SqliteOf(table), Encoding.UTF8.GetBytes(message + "\0"));
        sqlite.sqlite3_free((nint)table->ErrorMessage);
        table->ErrorMessage = (byte*)sqlite.sqlite3_malloc(bytes.Length);
        if (table->ErrorMessage != null)
        {
            bytes.CopyTo(new Span<byte>(table->ErrorMessage, bytes.Length));
        }

        return code;
    }
}
