using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>A client's statement, compiled and classified.</summary>
internal sealed unsafe class PreparedStatement(Sqlite3 sqlite, nint handle, StatementKind kind, StatementSummary summary, bool isKept)
    : IDisposable
{
    private string?[]? _parameterNames;
    private ResultColumn[] _columns = [];
    private int _columnsVersion = -1;

    public Sqlite3 Sqlite => sqlite;

    public nint Handle { get; private set; } = handle;

    /// <summary>The text that the client has sent.</summary>
    public required string Sql { get; init; }

    public StatementKind Kind { get; } = kind;

    public StatementSummary Summary { get; } = summary;

    /// <summary>The parts of the client's text that were replaced.</summary>
    public IReadOnlyList<SchemaListing.Replacement> Replacements { get; init; } = [];

    /// <summary>The tables whose rows it may change, also through triggers and foreign keys.</summary>
    public string[] WrittenTables { get; init; } = [];

    /// <summary>What the authorizer allows this statement to do.</summary>
    public StatementContext Context { get; init; }

    /// <summary>Whether it was compiled for a replay, so that its reads were not checked.</summary>
    public bool IsForReplay { get; init; }

    /// <summary>Whether the cache keeps it.</summary>
    public bool IsKept { get; } = isKept;

    /// <summary>The highest parameter position.</summary>
    public int ParameterCount { get; } = sqlite.sqlite3_bind_parameter_count(handle);

    /// <summary>For each parameter its name with prefix, or null for a plain <c>?</c>.</summary>
    public IReadOnlyList<string?> ParameterNames => _parameterNames ??= ReadParameterNames();

    /// <summary>
    /// The columns of its result. Valid only after the first step, which may compile the statement again after a schema change.
    /// </summary>
    public ResultColumn[] Columns
    {
        get
        {
            var version = sqlite.RecompileCount(Handle);
            if (version != _columnsVersion)
            {
                _columns = ReadColumns();
                _columnsVersion = version;
            }

            return _columns;
        }
    }

    /// <summary>Resets the statement, which releases its locks and parameters.</summary>
    public void Release()
    {
        if (!IsKept)
        {
            Dispose();
            return;
        }

        _ = sqlite.sqlite3_reset(Handle);
        if (ParameterCount > 0)
        {
            _ = sqlite.sqlite3_clear_bindings(Handle);
        }
    }

    public void Dispose()
    {
        _ = sqlite.sqlite3_finalize(Handle);
        Handle = 0;
    }

    private string?[] ReadParameterNames()
    {
        var names = new string?[ParameterCount];
        for (var i = 0; i < names.Length; i++)
        {
            var name = sqlite.sqlite3_bind_parameter_name(Handle, i + 1);
            names[i] = name == null ? null : Sqlite3.Text(name);
        }

        return names;
    }

    private ResultColumn[] ReadColumns()
    {
        var columns = new ResultColumn[sqlite.sqlite3_column_count(Handle)];
        for (var i = 0; i < columns.Length; i++)
        {
            var declared = Sqlite3.Text(sqlite.sqlite3_column_decltype(Handle, i));
            var name = Replacements.Aggregate(Sqlite3.Text(sqlite.sqlite3_column_name(Handle, i)), (text, r) =>
                text.Replace(r.Text, r.Original, StringComparison.Ordinal)
            );
            columns[i] = new(name, declared.Length == 0 ? null : declared);
        }

        return columns;
    }
}
