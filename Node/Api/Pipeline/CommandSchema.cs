namespace DistDb.Node.Api.Pipeline;

/// <summary>The commands of <c>POST /query</c>.</summary>
internal enum CommandKind
{
    Exec,
    Query,
    Run,
    CreateDatabase,
    DropDatabase,
    CreateTable,
    DropTable,
    Insert,
    Update,
    Delete,
    Search,
}

/// <summary>A command and its fields, in addition to the <see cref="Common"/> ones.</summary>
/// <param name="Name">Its name in requests; not case sensitive.</param>
internal sealed record CommandSchema(CommandKind Kind, string Name, params IReadOnlyList<string> Fields)
{
    private static readonly Dictionary<string, CommandSchema> _byName = (
        (CommandSchema[])
            [
                new(CommandKind.Exec, "exec", "query", "params", "transaction", "foreign_keys", "wait", "offline", "counters"),
                new(CommandKind.Query, "query", "query", "params", "max_rows", "offline", "counters"),
                new(CommandKind.Run, "run", "query", "params", "max_rows", "offline", "counters"),
                new(CommandKind.CreateDatabase, "create_db", "if_not_exists", "foreign_keys", "template"),
                new(CommandKind.DropDatabase, "drop_db", "if_exists"),
                new(CommandKind.CreateTable, "create_table", "table", "columns", "data", "if_not_exists"),
                new(CommandKind.DropTable, "drop_table", "table", "if_exists"),
                new(CommandKind.Insert, "insert", "table", "data", "wait", "offline"),
                new(CommandKind.Update, "update", "table", "data", "condition", "all", "wait", "offline"),
                new(CommandKind.Delete, "delete", "table", "condition", "all", "wait", "offline"),
                new(CommandKind.Search, "search", "table", "condition", "columns", "order_by", "limit", "offset", "max_rows"),
            ]
    ).ToDictionary(f => f.Name, StringComparer.OrdinalIgnoreCase);

    private static readonly CommandSchema[] _byKind = [.. _byName.Values.OrderBy(f => f.Kind)];

    public static IReadOnlyList<string> Common { get; } =
    ["command", "database", "id", "consistency", "min_index", "max_staleness_ms", "timeout_ms", "is_master", "is_replicated"];

    public static IReadOnlyCollection<CommandSchema> All => _byName.Values;

    /// <summary>All its fields, for error messages.</summary>
    public string FieldList => string.Join(", ", Common.Take(1).Concat(Fields).Concat(Common.Skip(1)));

    private static string Names => string.Join(", ", _byName.Values.Select(f => f.Name));

    /// <summary>Finds a command by its name.</summary>
    /// <param name="name">The name, not case sensitive; null for the default, <c>run</c>.</param>
    /// <exception cref="RequestRejectedException">There is no such command.</exception>
    public static CommandSchema Find(string? name) =>
        name is null ? Of(CommandKind.Run)
        : _byName.TryGetValue(name, out var form) ? form
        : throw StrictJson.Bad($"Unknown command \"{name}\"; use \"exec\" to write or \"query\" to read. All commands: {Names}.");

    public static CommandSchema Of(CommandKind kind) => _byKind[(int)kind];

    /// <summary>Rejects a field that the command does not have.</summary>
    /// <exception cref="RequestRejectedException">The command does not have it.</exception>
    public void Require(string field)
    {
        if (Common.Contains(field) || Fields.Contains(field))
        {
            return;
        }

        var others = _byName.Values.Where(f => f.Fields.Contains(field)).Select(f => f.Name).ToList();
        throw StrictJson.Bad(
            others.Count == 0
                ? $"Unknown field \"{field}\". Fields of {Name}: {FieldList}."
                : $"The field \"{field}\" is not valid for command \"{Name}\", only for {string.Join(", ", others)}. "
                    + $"Fields of {Name}: {FieldList}."
        );
    }
}
