using System.Data.Common;
using DistDb.Data;
using DistDb.Data.Core;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>
/// All rows of <c>SaveChanges</c> in one request, without a transaction. EF sees the results only after the commit, so the node checks
/// what EF would check: the numbers of rows, and whether generated values fit their properties.
/// </summary>
internal sealed class SingleRequestBatch(
    ModificationCommandBatchFactoryDependencies dependencies,
    RelationalCommandBuilderDependencies commandDependencies,
    GeneratedValues generated,
    int rowsMax,
    bool isOffline
) : DistDbModificationCommandBatch(dependencies, rowsMax)
{
    /// <summary>The number of statements that a node accepts in a request.</summary>
    public const int StatementsMax = 10_000;

    /// <summary>The number of values that one query checks. Few different queries keep the node's statement cache effective.</summary>
    private const int ValuesPerCheck = 16;

    private readonly WriteConditions _conditions = new();
    private readonly List<(string Condition, ResultReference Value)> _checks = [];

    /// <summary>Whether the node has changed nothing, because a check failed or the request was too large.</summary>
    public bool IsRejected => _conditions.Rejection is not null;

    public override bool RequiresTransaction => false;

    /// <summary>Half of what a node accepts by default, which leaves room for the SQL and for base64.</summary>
    protected override long BytesMax => 8 * 1024 * 1024;

    /// <summary>
    /// A single statement needs no checks: with SQLite, it has no transaction either. But EF never sees the final result of an offline one.
    /// </summary>
    private bool IsChecked => StatementCount > 1 || isOffline;

    /// <summary>The exception if <see cref="IsRejected"/>, and EF cannot find the cause itself in a transaction.</summary>
    public DbUpdateException ExplainRejection()
    {
        var error = _conditions.Rejection!;
        return error.Code == ErrorCodes.UnexpectedRows && OwnerOf(error) is { } command
            ? new DbUpdateConcurrencyException(
                RelationalStrings.UpdateConcurrencyException(expectedRows: 1, actualRows: 0),
                error,
                command.Entries
            )
            : new(RelationalStrings.UpdateStoreException, error, [.. ModificationCommands.SelectMany(each => each.Entries)]);
    }

    /// <summary>Adds all commands in order, and completes the batch.</summary>
    /// <returns>Whether there is something to save, and one request can do it.</returns>
    public bool TryFill(IEnumerable<IReadOnlyModificationCommand> commands)
    {
        foreach (var command in commands)
        {
            if (!generated.TryLink(command) || command.ColumnModifications.Any(WritesTemporaryValue))
            {
                return false;
            }

            if (command.EntityState == EntityState.Modified && !command.ColumnModifications.Any(column => column.IsWrite))
            {
                continue;
            }

            if (!TryAddCommand(command))
            {
                return false;
            }

            AddConditions(command);
        }

        _conditions.Checks.AddRange(_checks.Chunk(ValuesPerCheck).Select(CreateCheck));
        if (StatementCount == 0 || StatementCount + _conditions.Checks.Count > StatementsMax)
        {
            return false;
        }

        Complete(moreBatchesExpected: false);
        if (IsChecked)
        {
            var command = new CheckedCommand(commandDependencies, StoreCommand!.RelationalCommand, _conditions, generated.References);
            StoreCommand = new(command, StoreCommand.ParameterValues);
        }

        return true;
    }

    protected override void Consume(RelationalDataReader reader)
    {
        if (!IsRejected)
        {
            base.Consume(reader);
        }
    }

    /// <summary>The rows are committed and the results are in memory, so it is too late to cancel.</summary>
    protected override Task ConsumeAsync(RelationalDataReader reader, CancellationToken cancellationToken = default) =>
        IsRejected ? Task.CompletedTask : base.ConsumeAsync(reader, CancellationToken.None);

    /// <summary>With SQLite, a deferred foreign key fails the commit, whose exception EF does not wrap.</summary>
    protected override Exception? Refine(DistDbException error) =>
        IsChecked && error is { Code: ErrorCodes.Constraint, Statement: null } ? error : base.Refine(error);

    private static BoundStatement CreateCheck((string Condition, ResultReference Value)[] checks) =>
        new($"SELECT 1 WHERE {string.Join(" AND ", checks.Select(check => check.Condition))}", new SqlValue[checks.Length])
        {
            ExpectedRows = 1,
            References = checks.Index().ToDictionary(check => check.Index, check => check.Item.Value),
        };

    /// <summary>The SQL condition under which EF can read a generated value; null if there is none.</summary>
    private static string? ConditionFor(IColumnModification column)
    {
        var type = column.TypeMapping!.Converter?.ProviderClrType ?? column.TypeMapping.ClrType;
        var range = Type.GetTypeCode(Nullable.GetUnderlyingType(type) ?? type) switch
        {
            TypeCode.SByte => "-128 AND 127",
            TypeCode.Byte => "0 AND 255",
            TypeCode.Int16 => "-32768 AND 32767",
            TypeCode.UInt16 => "0 AND 65535",
            TypeCode.Int32 => "-2147483648 AND 2147483647",
            TypeCode.UInt32 => "0 AND 4294967295",
            _ => null,
        };
        return (range, column.Property!.IsNullable) switch
        {
            (null, true) => null,
            (null, false) => "? IS NOT NULL",
            (_, true) => $"coalesce(?, 0) BETWEEN {range}",
            (_, false) => $"? BETWEEN {range}",
        };
    }

    /// <summary>Whether a column needs a generated value for which no reference was found.</summary>
    private bool WritesTemporaryValue(IColumnModification column) =>
        column is { IsWrite: true, Entry: { } entry, Property: { } property }
        && property.DeclaringType is IEntityType type
        && type.IsAssignableFrom(entry.EntityType)
        && entry.HasTemporaryValue(property)
        && !generated.References.ContainsKey(column.ParameterName!);

    private void AddConditions(IReadOnlyModificationCommand command)
    {
        // Without RETURNING, a query follows the statement. It returns the generated values, or else the number of changed rows.
        var (first, last) = (_conditions.ExpectedRows.Count, StatementCount - 1);
        _conditions.ExpectedRows.AddRange(new long?[StatementCount - first]);
        if (ResultSetMappings[^1].HasFlag(ResultSetMapping.HasResultRow))
        {
            _conditions.ExpectedRows[ResultSetMappings[^1].HasFlag(ResultSetMapping.ResultSetWithRowsAffectedOnly) ? first : last] = 1;
        }

        foreach (var (position, column) in command.ColumnModifications.Where(column => column.IsRead).Index())
        {
            var value = new ResultReference(last, position);
            generated.Add(command, column, value);
            if (ConditionFor(column) is { } condition)
            {
                _checks.Add((condition, value));
            }
        }
    }

    /// <summary>Passes the conditions and references to the ADO.NET command, which EF logs and executes as usual.</summary>
    private sealed class CheckedCommand(
        RelationalCommandBuilderDependencies dependencies,
        IRelationalCommand plain,
        WriteConditions conditions,
        Dictionary<string, ResultReference> references
    ) : RelationalCommand(dependencies, plain.CommandText, plain.LogCommandText, plain.Parameters)
    {
        public override DbCommand CreateDbCommand(
            RelationalCommandParameterObject parameterObject,
            Guid commandId,
            DbCommandMethod commandMethod
        )
        {
            var command = (DistDbCommand)base.CreateDbCommand(parameterObject, commandId, commandMethod);
            command.Conditions = conditions;
            foreach (var parameter in command.Parameters.All)
            {
                if (references.TryGetValue(parameter.ParameterName.TrimStart('@'), out var reference))
                {
                    parameter.Value = reference;
                }
            }

            return command;
        }
    }
}
