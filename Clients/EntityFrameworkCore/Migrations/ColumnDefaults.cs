using DistDb.Data.Core;
using Microsoft.EntityFrameworkCore.Migrations.Operations;

namespace DistDb.EntityFrameworkCore.Migrations;

/// <summary>
/// The defaults that migrations have given to columns. EF rebuilds a table from the model, which lacks the <c>defaultValue</c> of a new
/// required column. Without it, the previous version of an application, which does not know the column, can no longer insert rows.
/// </summary>
internal sealed class ColumnDefaults
{
    /// <summary>For each table and column, the operation that has set the default.</summary>
    private readonly Dictionary<string, Dictionary<string, ColumnOperation>> _tables = new(StringComparer.OrdinalIgnoreCase);

    /// <param name="operations">All operations up to the rebuild, in their order.</param>
    public ColumnDefaults(IEnumerable<MigrationOperation> operations)
    {
        foreach (var operation in operations)
        {
            Apply(operation);
        }
    }

    /// <summary>Adds the defaults to the new definition of a table, unless the model generates the values.</summary>
    public void AddTo(CreateTableOperation rebuilt, string table)
    {
        foreach (var column in rebuilt.Columns.Where(c => !HasDefault(c) && c.ComputedColumnSql is null))
        {
            // A single key column has no value that several rows could share.
            var isKey = rebuilt.PrimaryKey?.Columns is [var key] && key == column.Name;
            if (!isKey && ColumnsOf(table).TryGetValue(column.Name, out var source))
            {
                (column.DefaultValue, column.DefaultValueSql) = (source.DefaultValue, source.DefaultValueSql);
            }
        }
    }

    private static bool HasDefault(ColumnOperation column) => column.DefaultValue is not null || column.DefaultValueSql is not null;

    /// <summary>Whether a change keeps the default: it does not remove that of the model, and the value still fits.</summary>
    private static bool KeepsDefault(AlterColumnOperation change) =>
        !HasDefault(change.OldColumn)
        && change.IsNullable == change.OldColumn.IsNullable
        && change.ClrType == change.OldColumn.ClrType
        && change.ColumnType == change.OldColumn.ColumnType;

    private void Apply(MigrationOperation operation)
    {
        switch (operation)
        {
            case CreateTableOperation table:
                _tables.Remove(table.Name);
                table.Columns.Where(HasDefault).ToList().ForEach(column => ColumnsOf(table.Name)[column.Name] = column);
                break;
            case RenameTableOperation { NewName: { } name } rename:
                var columns = ColumnsOf(rename.Name);
                _tables.Remove(rename.Name);
                _tables[name] = columns;
                break;
            case ColumnOperation column when HasDefault(column):
                ColumnsOf(column.Table)[column.Name] = column;
                break;
            case AlterColumnOperation change when KeepsDefault(change):
                break;
            case ColumnOperation column:
                ColumnsOf(column.Table).Remove(column.Name);
                break;
            case SqlOperation script:
                Forget(script.Sql);
                break;
            case DropColumnOperation drop:
                ColumnsOf(drop.Table).Remove(drop.Name);
                break;
            case RenameColumnOperation rename when ColumnsOf(rename.Table).Remove(rename.Name, out var source):
                ColumnsOf(rename.Table)[rename.NewName] = source;
                break;
        }
    }

    /// <summary>Forgets the defaults that SQL may have replaced, because an outdated default is worse than none.</summary>
    private void Forget(string script)
    {
        foreach (var statement in StatementSplitter.Split(script))
        {
            var names = new StatementShape(statement.Text).FirstWords(count: 10);
            if (names is ["ALTER" or "DROP", "TABLE", ..])
            {
                foreach (var (_, columns) in _tables.Where(table => Mentions(table.Key)))
                {
                    columns.Keys.Where(column => names[0] == "DROP" || Mentions(column)).ToList().ForEach(column => columns.Remove(column));
                }
            }

            bool Mentions(string name) => names.Contains(name, StringComparer.OrdinalIgnoreCase);
        }
    }

    private Dictionary<string, ColumnOperation> ColumnsOf(string table) =>
        _tables.TryGetValue(table, out var columns) ? columns : _tables[table] = new(StringComparer.OrdinalIgnoreCase);
}
