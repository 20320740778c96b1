using System.Collections.ObjectModel;

namespace DistDb.Data;

/// <summary>Says to which column of the table a <see cref="DistDbBulkCopy"/> writes a column of its source.</summary>
/// <param name="SourceColumn">The name in the source; null to use the <paramref name="SourceOrdinal"/>.</param>
/// <param name="SourceOrdinal">The position in the source, from 0.</param>
/// <param name="DestinationColumn">The name in the table, without quotes.</param>
public sealed record DistDbBulkCopyColumnMapping(string? SourceColumn, int SourceOrdinal, string DestinationColumn);

/// <summary>The <see cref="DistDbBulkCopy.ColumnMappings"/>.</summary>
public sealed class DistDbBulkCopyColumnMappingCollection : Collection<DistDbBulkCopyColumnMapping>
{
    /// <summary>Maps a column by its name. An exact match has priority over one in another case.</summary>
    public void Add(string sourceColumn, string destinationColumn) => Add(new(sourceColumn, -1, destinationColumn));

    /// <summary>Maps a column by its position, from 0.</summary>
    public void Add(int sourceOrdinal, string destinationColumn) => Add(new(SourceColumn: null, sourceOrdinal, destinationColumn));

    /// <summary>Returns the columns to copy, at least one.</summary>
    /// <param name="source">The names of the source's columns.</param>
    /// <exception cref="InvalidOperationException">A column of the source is missing, or one of the table is named twice.</exception>
    internal (int Source, string Destination)[] Resolve(string[] source)
    {
        (int Source, string Destination)[] columns =
            Count == 0
                ? [.. source.Select((name, i) => (i, name))]
                : [.. this.Select(mapping => (Find(mapping, source), mapping.DestinationColumn))];

        // SQLite would accept that, and use one of the values.
        var repeated = columns
            .GroupBy(column => column.Destination, StringComparer.OrdinalIgnoreCase)
            .FirstOrDefault(same => same.Count() > 1);
        return repeated is not null
                ? throw new InvalidOperationException(
                    $"Several columns are mapped to \"{repeated.Key}\". Nothing was sent; change the mappings."
                )
            : columns.Length == 0 ? throw new InvalidOperationException("The source has no columns. Nothing was sent.")
            : columns;
    }

    private static int Find(DistDbBulkCopyColumnMapping mapping, string[] source)
    {
        var position =
            mapping.SourceColumn is not { } name ? mapping.SourceOrdinal
            : source.Contains(name) ? Array.IndexOf(source, name)
            : Array.FindIndex(source, column => column.Equals(name, StringComparison.OrdinalIgnoreCase));
        return (uint)position < source.Length
            ? position
            : throw new InvalidOperationException(
                $"The source has no column \"{mapping.SourceColumn ?? $"{position}"}\"; it has {string.Join(", ", source)}. "
                    + "Nothing was sent."
            );
    }
}
