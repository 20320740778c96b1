using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Keeps <c>ALTER TABLE</c> from changing what the rest of the schema does (docs/design/determinism.md). SQLite rewrites names in triggers,
/// views, indexes and constraints, and sometimes rewrites too much: renaming the target of an upsert replaces <c>excluded</c> by the
/// table's name, which still compiles. SQLite also drops or adds columns even if that makes a trigger fail on every write.
/// <para>Created before the statement runs, within the same transaction; <see cref="Finish"/> is called after it.</para>
/// </summary>
internal sealed class AlterTableCheck
{
    private const string Excluded = "excluded";

    /// <summary>Names that have a meaning in expressions if there is no such column.</summary>
    private static readonly string[] _namesWithMeaning = ["true", "false", "rowid", "oid", "_rowid_"];

    private readonly Connection _connection;
    private readonly SchemaCompiler _compiler;
    private readonly string _table;
    private readonly (string From, string To)? _renamedColumn;
    private readonly string? _addedColumn;
    private readonly bool _convertsTexts;
    private readonly List<SchemaObject> _before;
    private readonly HashSet<long> _brokenBefore;
    private readonly HashSet<long> _withTextsBefore;
    private bool _isIncomplete;

    /// <param name="sql">A valid <c>ALTER TABLE</c> statement.</param>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public AlterTableCheck(Connection connection, string sql)
    {
        _connection = connection;
        _compiler = new(connection);
        var statement = AlterTable.Parse(sql);
        (_table, _renamedColumn, _addedColumn) = (statement.Table, statement.RenamedColumn, statement.AddedColumn);
        _convertsTexts = statement.RenamedColumn is not null || statement.DropsColumn;
        _before = SchemaObject.ReadAll(_connection);
        _brokenBefore = [.. _compiler.FindBroken(_before, HasTime).Select(b => b.Object.Rowid)];
        _withTextsBefore = FindQuotedTexts(_before, _brokenBefore);
    }

    /// <summary>
    /// Rejects a column's new name if an index or a constraint of its table uses that name for something else. SQLite would then interpret
    /// it as the column, and the index would no longer match its table.
    /// </summary>
    /// <param name="sql">A valid <c>ALTER TABLE</c> statement, not yet executed.</param>
    /// <returns>Why it is rejected, or null.</returns>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public static Failure? FindCapturedName(Connection connection, string sql)
    {
        var statement = AlterTable.Parse(sql);
        var (table, renamed, added) = (statement.Table, statement.RenamedColumn, statement.AddedColumn);
        if ((added ?? renamed?.To) is not { } column)
        {
            return null;
        }

        using var list = connection.CreateInternal(
            "SELECT type, name, sql FROM main.sqlite_master WHERE tbl_name = ?1 COLLATE NOCASE AND type IN "
                + "('table', 'index') AND sql IS NOT NULL"
        );
        list.Bind(1, table);
        Failure? failure = null;
        while (list.Step())
        {
            if (failure is null && UsesName(list.Text(2), column, isIndex: list.Text(0) == "index"))
            {
                failure = new(
                    FailureCode.SqlError,
                    $"The {list.Text(0)} \"{list.Text(1)}\" uses \"{column}\" for something else, and SQLite would "
                        + "confuse it with the column. Nothing was "
                        + "changed. Choose another name for the column, or write strings in single quotes, and true and false as 1 and 0.",
                    SqliteErrors.Error
                );
            }
        }

        return failure;
    }

    /// <summary>
    /// Whether an expression in a definition uses the name of a missing column: as a string literal in double quotes, or because it has a
    /// special meaning. All of an index's columns count as expressions.
    /// </summary>
    private static bool UsesName(string sql, string name, bool isIndex)
    {
        var tokens = new SqlTokens(sql);
        var hasMeaning = _namesWithMeaning.Contains(name, StringComparer.OrdinalIgnoreCase);
        var depth = 0;
        int? expressionDepth = null;
        if (isIndex)
        {
            while (!tokens.TakeSymbol('('))
            {
                tokens.Take();
            }

            expressionDepth = int.MinValue;
        }

        while (!tokens.AtEnd)
        {
            if (tokens.TakeKeyword("CHECK") || tokens.TakeKeyword("AS"))
            {
                expressionDepth ??= depth;
            }

            var mayMeanIt = hasMeaning || sql[tokens.CurrentRange.Start] == '"';
            var token = tokens.Take();
            if (token is { Kind: SqlTokenKind.Symbol, Text: "(" })
            {
                depth++;
            }
            else if (token is { Kind: SqlTokenKind.Symbol, Text: ")" } && --depth == expressionDepth)
            {
                expressionDepth = null;
            }
            else if (expressionDepth is not null && mayMeanIt && token.Text.Equals(name, StringComparison.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Restores names that SQLite replaced by mistake, then compiles everything that compiled before.</summary>
    /// <returns>What the statement would break, in which case it must be undone; or null.</returns>
    /// <exception cref="StorageFailedException">The schema cannot be read or written.</exception>
    public Failure? Finish(Action reloadSchema)
    {
        var failure = Compare(reloadSchema);
        return _isIncomplete
            ? new(
                FailureCode.Timeout,
                "Checking all views and triggers exceeded the time limit. Nothing was changed. Drop views that contain many others."
            )
            : failure;
    }

    private Failure? Compare(Action reloadSchema)
    {
        var after = SchemaObject.ReadAll(_connection);
        var now = after.ToDictionary(o => o.Rowid);

        // SQLite also renames the shadow tables of a virtual table.
        List<(string From, string To)> renamings =
        [
            .. _before
                .Where(o => now.TryGetValue(o.Rowid, out var renamed) && renamed.Name != o.Name)
                .Select(o => (o.Name, now[o.Rowid].Name)),
        ];
        var isRenaming = renamings.Count > 0 || _renamedColumn is not null;
        if (_renamedColumn is { } column)
        {
            renamings.Add(column);
        }

        if (renamings.Exists(r => r.To.Equals(Excluded, StringComparison.OrdinalIgnoreCase)))
        {
            return new(
                FailureCode.SqlError,
                "The name \"excluded\" has a special meaning in upserts. Nothing was changed; choose another name.",
                SqliteErrors.Error
            );
        }

        var isCorrected = false;
        foreach (var old in _before)
        {
            if (!now.TryGetValue(old.Rowid, out var current) || (!isRenaming && IsAltered(old)))
            {
                continue;
            }

            if (Restore(old.Sql, current.Sql, renamings) is not { } expected)
            {
                return Broken(current, "SQLite would rewrite it in an unexpected way");
            }

            if (expected != current.Sql)
            {
                _connection.EditSchema("UPDATE main.sqlite_master SET sql = ?2 WHERE rowid = ?1", update =>
                    update.Bind(1, current.Rowid).Bind(2, expected)
                );
                isCorrected = true;
            }
        }

        if (isCorrected)
        {
            reloadSchema();
        }

        if (_compiler.FindBroken(after, HasTime).FirstOrDefault(b => !_brokenBefore.Contains(b.Object.Rowid)) is ({ } broken, { } reason))
        {
            return Broken(broken.Type == "view" ? broken : FindCulprit(broken, after), reason);
        }

        // A name in double quotes is a column if there is one; otherwise it is a string literal.
        var withTexts = FindQuotedTexts(after, _brokenBefore);
        var changed = _before.Find(o =>
            now.TryGetValue(o.Rowid, out var current)
            && HasOtherTexts(o, current, _withTextsBefore.Contains(o.Rowid), withTexts.Contains(o.Rowid))
        );
        return changed is null ? null : Broken(now[changed.Rowid], "a name in double quotes would no longer mean the same");
    }

    /// <summary>Whether a name in double quotes changed from a string literal to a column or the other way round.</summary>
    private bool HasOtherTexts(SchemaObject old, SchemaObject current, bool hadTexts, bool hasTexts)
    {
        if (!hadTexts)
        {
            return hasTexts;
        }

        var oldTokens = new SqlTokens(old.Sql);
        var tokens = new SqlTokens(current.Sql);
        for (; !oldTokens.AtEnd && !tokens.AtEnd; oldTokens.Take(), tokens.Take())
        {
            if (oldTokens.Current.Kind != SqlTokenKind.Name)
            {
                continue;
            }

            // Before it renames or drops a column, SQLite converts all string literals to single quotes, so any names that remain in double
            // quotes were columns.
            if (tokens.Current.Kind == SqlTokenKind.Text)
            {
                return hasTexts;
            }

            if (oldTokens.Current.Text.Equals(_addedColumn, StringComparison.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        // This object has no converted string literal of its own. If all other literals were converted too, a literal that it has now was a
        // column before. Otherwise, only a new column can have taken the place of its literals.
        return _convertsTexts ? hasTexts : !hasTexts;
    }

    private static Failure Broken(SchemaObject broken, string reason) =>
        new(
            FailureCode.SqlError,
            $"This ALTER TABLE would break the {broken.Type} \"{broken.Name}\": {reason}. Nothing was changed. Drop "
                + $"the {broken.Type} first, and "
                + "create it again afterwards.",
            SqliteErrors.Error
        );

    private bool IsAltered(SchemaObject item) => item.Type == "table" && item.Name.Equals(_table, StringComparison.OrdinalIgnoreCase);

    /// <summary>What SQLite should have written into an object's definition: only the renamed name may differ.</summary>
    /// <returns>Null if the two definitions do not correspond.</returns>
    private static string? Restore(string old, string current, List<(string From, string To)> renamings)
    {
        if (old == current)
        {
            return current;
        }

        var oldTokens = new SqlTokens(old);
        var tokens = new SqlTokens(current);
        var restored = new StringBuilder();
        var copied = 0;
        while (!oldTokens.AtEnd && !tokens.AtEnd)
        {
            var (was, now) = (oldTokens.Current, tokens.Current);
            if (
                was.Text != now.Text
                && !renamings.Exists(r => now.Text == r.To && was.Text.Equals(r.From, StringComparison.OrdinalIgnoreCase))
            )
            {
                var (start, length) = tokens.CurrentRange.GetOffsetAndLength(current.Length);
                restored.Append(current, copied, start - copied).Append(old[oldTokens.CurrentRange]);
                copied = start + length;
            }

            oldTokens.Take();
            tokens.Take();
        }

        return oldTokens.AtEnd && tokens.AtEnd ? restored.Append(current, copied, current.Length - copied).ToString() : null;
    }

    /// <summary>SQLite cannot be interrupted while it compiles, so the statement's time limit is checked in between.</summary>
    private bool HasTime()
    {
        _isIncomplete |= _connection.Limit.HasPassed;
        return !_isIncomplete;
    }

    /// <summary>Finds views and triggers in which a name in double quotes is a string literal.</summary>
    private HashSet<long> FindQuotedTexts(List<SchemaObject> schema, HashSet<long> broken)
    {
        _connection.AllowQuotedTexts(false);
        try
        {
            return [.. _compiler.FindBroken(schema, HasTime).Select(b => b.Object.Rowid).Except(broken)];
        }
        finally
        {
            _connection.AllowQuotedTexts(true);
        }
    }

    /// <summary>
    /// Among the triggers for one event of a table, finds the trigger that keeps the event from compiling. It drops triggers to find out;
    /// the caller undoes the whole statement.
    /// </summary>
    private SchemaObject FindCulprit(SchemaObject broken, List<SchemaObject> schema)
    {
        var kind = SchemaCompiler.EventOf(broken.Sql);
        foreach (var trigger in schema.Where(o => o.Type == "trigger" && o.Table == broken.Table && SchemaCompiler.EventOf(o.Sql) == kind))
        {
            _connection.RunInternal($"DROP TRIGGER main.{SqlName.Quote(trigger.Name)}");
            if (_compiler.FindWriteError(trigger.Table, kind) is null)
            {
                return trigger;
            }
        }

        return broken;
    }
}
