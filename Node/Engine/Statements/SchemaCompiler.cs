using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Compiles statements that use tables, views and triggers, to find out whether their definitions work. Nothing is executed. The
/// connection's limits apply; if a statement exceeds them, <see cref="StatementLimits.Exceeded"/> says so afterwards.
/// </summary>
internal sealed class SchemaCompiler(Connection connection)
{
    /// <summary>Compiles a query of a table or view. Returns the error, or null.</summary>
    public string? FindReadError(string table) => FindCompileError($"SELECT * FROM main.{SqlName.Quote(table)}");

    /// <summary>Compiles a write to a table or view, and with it all triggers for that event. Returns the error, or null.</summary>
    public string? FindWriteError(string table, string kind) => FindReadError(table) ?? FindCompileError(WriteOf(table, kind));

    /// <summary>A statement that fires all triggers of a table or view for an event. The table or view must be readable.</summary>
    public string WriteOf(string table, string kind)
    {
        var name = $"main.{SqlName.Quote(table)}";
        return kind switch
        {
            "INSERT" => $"INSERT INTO {name} DEFAULT VALUES",
            "DELETE" => $"DELETE FROM {name}",
            _ => $"UPDATE {name} SET {AssignAll(table)}",
        };
    }

    /// <summary>Finds views that cannot be read, and triggers whose event does not compile.</summary>
    /// <param name="schema">The objects to check.</param>
    /// <param name="hasTime">Called before each statement is compiled; false ends the search.</param>
    public IEnumerable<(SchemaObject Object, string Reason)> FindBroken(List<SchemaObject> schema, Func<bool> hasTime)
    {
        foreach (var view in schema.Where(o => o.Type == "view").TakeWhile(_ => hasTime()))
        {
            if (FindReadError(view.Name) is { } reason)
            {
                yield return (view, reason);
            }
        }

        foreach (var triggers in schema.Where(o => o.Type == "trigger").GroupBy(t => (t.Table, EventOf(t.Sql))).TakeWhile(_ => hasTime()))
        {
            if (FindWriteError(triggers.Key.Table, triggers.Key.Item2) is { } reason)
            {
                foreach (var trigger in triggers)
                {
                    yield return (trigger, reason);
                }
            }
        }
    }

    /// <summary>Gives the next statement its own limits. False if the work is cancelled.</summary>
    public bool BeginNext()
    {
        connection.Limit.BeginStatement();
        return !connection.Limit.IsCancelled;
    }

    /// <summary>Compiles a statement. Returns the error, or null.</summary>
    public string? FindCompileError(string sql)
    {
        connection.Limit.Arm();
        try
        {
            return connection.FindCompileError(sql);
        }
        finally
        {
            connection.Limit.Disarm();
        }
    }

    /// <summary>Compiles a query with the rules for a client's write. The client's statement may be running.</summary>
    /// <returns>Why a write cannot use the query, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public unsafe Failure? FindFailureInWrite(string query)
    {
        var (authorizer, bytes) = (connection.Authorizer, Encoding.UTF8.GetBytes(query));
        var bypass = authorizer.Bypass;
        fixed (byte* text = bytes)
        {
            (authorizer.Bypass, authorizer.IsCheckingQuery) = (false, true);
            var code = connection.Sqlite.Prepare(connection.Handle, text, bytes.Length, 0, out var handle, out _);
            (authorizer.Bypass, authorizer.IsCheckingQuery) = (bypass, false);
            _ = connection.Sqlite.sqlite3_finalize(handle);
            return code == Sqlite3.Ok ? null : SqliteErrors.ToFailure(connection, code);
        }
    }

    /// <summary>The event of a trigger: INSERT, UPDATE or DELETE.</summary>
    /// <param name="sql">The statement that created it.</param>
    public static string EventOf(string sql)
    {
        var tokens = new SqlTokens(sql);
        tokens.SkipPast("TRIGGER");
        if (tokens.TakeKeyword("IF"))
        {
            tokens.Take();
            tokens.Take();
        }

        // The trigger's name, which may be any word.
        tokens.Take();
        if (tokens.TakeSymbol('.'))
        {
            tokens.Take();
        }

        while (!(tokens.IsKeyword("INSERT") || tokens.IsKeyword("UPDATE") || tokens.IsKeyword("DELETE")))
        {
            tokens.Take();
        }

        return tokens.Current.Text.ToUpperInvariant();
    }

    /// <summary>The assignments of an UPDATE that sets each column to itself, except for hidden and generated ones.</summary>
    public string AssignAll(string table) => string.Join(", ", ColumnsOf(table).Select(c => $"{c} = {c}"));

    /// <summary>The quoted names of a table's columns, except for hidden and generated ones.</summary>
    public IEnumerable<string> ColumnsOf(string table) =>
        connection.ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden = 0", table).Select(SqlName.Quote);
}
