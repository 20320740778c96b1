using System.Reflection;
using DistDb.Data;
using DistDb.Data.Core;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>
/// The functions, collations and hooks that an application has registered on a connection. Nodes cannot call them, so each statement that
/// needs one is refused. Otherwise a node would use its own <c>upper()</c> instead of the application's, and store another value. The lock
/// of the connection guards it.
/// </summary>
/// <param name="query">Executes a query on the connection, and returns its rows.</param>
/// <param name="queryOnce">The same for a query whose rows never change.</param>
internal sealed class Callbacks(Func<string, List<SqlValue[]>> query, Func<string, List<SqlValue[]>> queryOnce)
{
    private const string Regexp = "regexp";

    /// <summary>More than the wrappers around a function of EF Core. It ends the search in closures that refer to each other.</summary>
    private const int WrapperDepthMax = 10;

    /// <summary>The functions that SQL calls with a keyword.</summary>
    private static readonly string[] _keywords = ["like", "glob", Regexp, "match", "current_date", "current_time", "current_timestamp"];

    private readonly HashSet<Definition> _own = [];

    // Whether each hook is needed only by writes.
    private readonly Dictionary<string, bool> _hooks = [];
    private HashSet<string>? _ofNodes;

    /// <summary>Registers or removes a function or a collation.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="arity">The number of a function's arguments, or -1 for any; null for a collation.</param>
    /// <param name="callback">Its code; null to remove it.</param>
    /// <param name="state">The first argument of that code.</param>
    /// <exception cref="DistDbException">Nearly all statements would need it, or no node responded.</exception>
    public void Define(string name, int? arity, Delegate? callback, object? state)
    {
        var definition = new Definition(name.ToLowerInvariant(), arity);
        if (callback is null || IsOfEf(callback) || IsOfEf(state))
        {
            // Nodes have their own versions of EF Core's functions.
            _own.Remove(definition);
        }
        else if (definition is ("binary", null) or ("->" or "->>", not null))
        {
            throw Refusal($"its own {definition}", "It was not registered");
        }
        else
        {
            _ofNodes ??= new(
                queryOnce("SELECT name AS distdb_name FROM pragma_function_list UNION SELECT name FROM pragma_collation_list")
                    .Select(row => row[0].Text),
                StringComparer.OrdinalIgnoreCase
            );
            _own.Add(definition);
        }
    }

    /// <summary>Registers or removes a hook.</summary>
    /// <param name="name">The function of SQLite that registers it.</param>
    /// <param name="callback">Its code; null to remove it.</param>
    /// <param name="isOnlyForWrites">Whether queries do not call it.</param>
    public void SetHook(string name, Delegate? callback, bool isOnlyForWrites)
    {
        _hooks.Remove(name);
        if (callback is not null)
        {
            _hooks[name] = isOnlyForWrites;
        }
    }

    /// <summary>Refuses a statement that needs a callback. A transaction can always be rolled back.</summary>
    /// <param name="statement">The statement.</param>
    /// <param name="hasWritten">Whether the open transaction has written, so that its commit would call a hook.</param>
    /// <exception cref="DistDbException">It needs one, or no node responded.</exception>
    public void Check(StatementShape statement, bool hasWritten = false)
    {
        if (statement.Control is { Verb: var verb })
        {
            if (hasWritten && verb is TransactionVerb.Commit or TransactionVerb.Release && _hooks.ContainsKey(nameof(sqlite3_commit_hook)))
            {
                throw Refusal($"a callback with {nameof(sqlite3_commit_hook)}, and this statement may call it");
            }

            return;
        }

        foreach (var (hook, _) in _hooks.Where(hook => !hook.Value || !statement.IsRead))
        {
            throw Refusal($"a callback with {hook}, and this statement would call it");
        }

        List<Definition>? replaced = null;
        foreach (var definition in _own)
        {
            if (definition.IsUsedBy(statement.Sql))
            {
                throw Refusal($"its own {definition}, and this statement uses it");
            }

            // A node reports an unknown name in a view or trigger itself. DROP is the way out.
            if (_ofNodes?.Contains(definition.Name) == true && definition.Name != Regexp && statement.FirstWord != "DROP")
            {
                (replaced ??= []).Add(definition);
            }
        }

        if (replaced is not null)
        {
            CheckSchema(replaced);
        }
    }

    /// <summary>Refuses the statement if the schema uses a function or collation of the nodes that the application has replaced.</summary>
    private void CheckSchema(List<Definition> replaced)
    {
        var conditions = replaced.Select(definition => $"instr(lower(sql), {SqlName.Literal(definition.Name)})");
        var objects = query($"SELECT name, sql FROM sqlite_schema WHERE {string.Join(" OR ", conditions)}");
        foreach (var definition in replaced)
        {
            if (objects.Find(row => definition.IsUsedBy(row[1].Text)) is [var user, _])
            {
                throw Refusal($"its own {definition}, and \"{user.Text}\" in the database's schema uses it");
            }
        }
    }

    private static DistDbException Refusal(string what, string state = "The statement was not executed") =>
        ResultCodes.Unsupported(
            $"The application has registered {what}. DistDb's nodes cannot run an application's code. {state}; remove the registration, "
                + "or do that work outside of SQL."
        );

    /// <summary>
    /// Whether EF Core's SQLite provider has written the code that a callback or its state wraps. The name does not show that, because an
    /// application can replace <c>ef_add</c>. If the wrappers of Microsoft.Data.Sqlite change, statements fail instead of being wrong.
    /// </summary>
    private static bool IsOfEf(object? value, int depth = 0)
    {
        var type = value is Delegate code ? code.Method.DeclaringType : value?.GetType();
        var assembly = type?.Assembly.FullName ?? "";
        if (assembly.StartsWith("Microsoft.EntityFrameworkCore.Sqlite,", StringComparison.Ordinal))
        {
            return value is Delegate;
        }

        // The wrappers are nested types. The connection itself is not searched, because it refers to all of its functions.
        var isWrapper =
            type is { IsNested: true }
            && (
                assembly.StartsWith("Microsoft.Data.Sqlite,", StringComparison.Ordinal)
                || assembly.StartsWith("SQLitePCLRaw.core,", StringComparison.Ordinal)
            );
        return isWrapper
            && depth < WrapperDepthMax
            && (
                value is Delegate wrapper
                    ? IsOfEf(wrapper.Target, depth + 1)
                    : type!
                        .GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
                        .Any(field => IsOfEf(field.GetValue(value), depth + 1))
            );
    }

    /// <param name="Name">In lower case.</param>
    /// <param name="Arity">The number of a function's arguments; null for a collation.</param>
    private readonly record struct Definition(string Name, int? Arity)
    {
        /// <summary>Whether SQL calls a function of this name, with any number of arguments; or names this collation.</summary>
        public bool IsUsedBy(string sql)
        {
            if (!sql.Contains(Name, StringComparison.OrdinalIgnoreCase))
            {
                return false;
            }

            for (var tokens = new SqlTokens(sql); !tokens.AtEnd; )
            {
                var isCollation = tokens.TakeKeyword("COLLATE");
                var (kind, text) = tokens.Take();
                var isCall = tokens.Current is (SqlTokenKind.Symbol, "(") || (kind == SqlTokenKind.Word && _keywords.Contains(Name));
                if ((Arity is null ? isCollation : isCall) && text.Equals(Name, StringComparison.OrdinalIgnoreCase))
                {
                    return true;
                }
            }

            return false;
        }

        public override string ToString() => Arity is null ? $"collation {Name}" : $"function {Name}()";
    }
}
