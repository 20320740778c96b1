using DistDb.Data;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>
/// The values that the commands of a request will generate. EF copies a generated key to its dependents when it receives the key, which is
/// too late for commands in the same request. They get a reference to the key instead.
/// </summary>
internal sealed class GeneratedValues(IUpdateAdapter adapter)
{
    private readonly Dictionary<(IUpdateEntry Entry, IProperty Property), Source> _sources = [];

    /// <summary>The references by the names of their parameters, without a prefix.</summary>
    public Dictionary<string, ResultReference> References { get; } = [];

    /// <summary>Records that a command returns the value of a column.</summary>
    public void Add(IReadOnlyModificationCommand command, IColumnModification column, ResultReference result)
    {
        // Entities that share a row also share its key, but only one of them has a modification for it.
        foreach (var entry in command.Entries.Where(entry => entry.EntityState == EntityState.Added))
        {
            foreach (var mapping in column.Column!.PropertyMappings)
            {
                _sources.TryAdd((entry, mapping.Property), new(column, result));
            }
        }
    }

    /// <summary>Makes a command use the values of earlier commands. Must be called before its SQL is generated.</summary>
    /// <returns>Whether that is possible.</returns>
    public bool TryLink(IReadOnlyModificationCommand command)
    {
        if (_sources.Count == 0)
        {
            return true;
        }

        if (command.Table is null || command.Table.Columns.Any(IsSharedForeignKey) || command.Entries.Any(HasUnsavedForeignKey))
        {
            return false;
        }

        foreach (var column in command.ColumnModifications)
        {
            if (column is not { Entry: { } entry, Property: { } property } || !(column.IsRead || column.IsWrite))
            {
                continue;
            }

            if (Find(entry, property) is not { } source)
            {
                continue;
            }

            // The node copies the stored value, so both columns must store it alike. A condition needs the original value.
            if (
                column.IsCondition
                || column.TypeMapping?.StoreType != source.Column.TypeMapping?.StoreType
                || column.TypeMapping?.Converter?.GetType() != source.Column.TypeMapping?.Converter?.GetType()
            )
            {
                return false;
            }

            // If an entity has several tables, only the first generates its key.
            (column.IsRead, column.IsWrite) = (false, true);
            References[column.ParameterName!] = source.Result;
        }

        return true;
    }

    /// <summary>EF copies values between the properties of such a column, and would copy a temporary key.</summary>
    private static bool IsSharedForeignKey(IColumn column) =>
        column.PropertyMappings.Count > 1
        && column.PropertyMappings.Any(mapping => mapping.Property.IsForeignKey() && !mapping.Property.IsPrimaryKey())
        && column.PropertyMappings.Any(mapping => mapping.Property != column.PropertyMappings[0].Property);

    /// <summary>Whether an update lacks a foreign key that EF marks as modified only when it receives the principal's key.</summary>
    private bool HasUnsavedForeignKey(IUpdateEntry entry) =>
        entry.EntityState == EntityState.Modified
        && entry.EntityType.GetForeignKeyProperties().Any(property => !entry.IsModified(property) && Find(entry, property) is not null);

    /// <summary>Follows foreign keys to a generated value. A principal's key can itself be a foreign key, also in a cycle.</summary>
    private Source? Find(IUpdateEntry entry, IProperty property, HashSet<(IUpdateEntry, IProperty)>? visited = null)
    {
        if (_sources.TryGetValue((entry, property), out var source) || !property.IsForeignKey() || !(visited ??= []).Add((entry, property)))
        {
            return source;
        }

        foreach (var key in property.GetContainingForeignKeys().Where(key => key.DeclaringEntityType.IsAssignableFrom(entry.EntityType)))
        {
            var principalProperty = key.PrincipalKey.Properties[key.Properties.Index().First(part => part.Item == property).Index];
            if (adapter.FindPrincipal(entry, key) is { } principal && Find(principal, principalProperty, visited) is { } found)
            {
                return found;
            }
        }

        return null;
    }

    private sealed record Source(IColumnModification Column, ResultReference Result);
}
