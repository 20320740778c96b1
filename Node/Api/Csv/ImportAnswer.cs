using System.Text.Json.Serialization;
using DistDb.Node.Cluster;

namespace DistDb.Node.Api.Csv;

/// <summary>The response of <c>POST /import/{database}</c>.</summary>
/// <param name="Created">Whether this request has created the table, or would.</param>
/// <param name="Rows">The rows in the file.</param>
/// <param name="Header">Whether the file has a header.</param>
/// <param name="Warnings">What the user should know about the rows.</param>
internal sealed record ImportAnswer(
    string Database,
    string Table,
    bool Created,
    long Rows,
    string Separator,
    bool Header,
    IReadOnlyList<ImportColumn> Columns,
    IReadOnlyList<string> Warnings,
    int Node
)
{
    /// <summary>For a preview, the first rows as an export would write them.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string?[]>? Preview { get; init; }

    /// <summary>The log index of the write; null for a preview.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? Index { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public double? ElapsedMs { get; init; }

    /// <summary>Whether an earlier request with the same key has imported the rows.</summary>
    public bool Duplicate { get; init; }

    public static ImportAnswer Of(string database, ImportTarget table, CsvTable file, int node)
    {
        var skipped =
            file.EmptyCount == 0 ? null : $"Rows without any value are skipped: {file.EmptyCount}. To keep them, use `empty-rows=true`.";
        return new(
            database,
            table.Name,
            table.Columns.Count == 0,
            file.RowCount,
            $"{file.Layout.Separator}",
            file.Layout.Header is not null,
            [.. file.Columns.Select(column => new ImportColumn(column.Name, column.Type))],
            [.. file.Columns.Select(column => column.Warning).Append(skipped).OfType<string>()],
            node
        );
    }

    /// <summary>Adds the result of the write.</summary>
    public ImportAnswer After(WriteResult.Done done, TimeSpan elapsed) =>
        this with
        {
            Index = done.Index.Value,
            ElapsedMs = elapsed.TotalMilliseconds,
            Duplicate = done.IsDuplicate,
            Warnings =
                done.Results is [.., { RowsAffected: var inserted }] && inserted != Rows
                    ? [.. Warnings, $"SQLite has counted {inserted} inserted rows, because of a conflict clause or a trigger."]
                    : Warnings,
        };
}

/// <param name="Type">The type by which the column was read.</param>
internal sealed record ImportColumn(string Name, string Type);

/// <summary>The response of <c>GET /imports/{id}</c>.</summary>
/// <param name="Stage"><c>checking</c>, <c>replicating</c> or <c>inserting</c>.</param>
/// <param name="Bytes">The bytes of the file that this stage has completed; null if that is unknown.</param>
/// <param name="TotalBytes">The size of the file; null if <paramref name="Bytes"/> is.</param>
internal sealed record ImportProgress(string Stage, long? Bytes, long? TotalBytes);
