using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Engine.Changes;

namespace DistDb.Node.Api.Changes;

/// <summary>Writes changes as JSON, with values as in <c>POST /query</c>.</summary>
internal static class ChangeJson
{
    public static async ValueTask WriteAsync(JsonOutput output, Change change)
    {
        var json = output.Json;
        json.WriteStartObject();
        json.WriteNumber("write"u8, change.Write);
        if (change.WriteId is { } id)
        {
            json.WriteString("id"u8, id);
        }

        json.WriteString("operation"u8, change.Operation);
        if (change.Operation == Change.Schema)
        {
            json.WriteString("statement"u8, change.Statement);
            if (change.Name is { } name)
            {
                json.WriteString("name"u8, name);
            }

            json.WritePropertyName("sql"u8);
            await output.WriteAsync(change.Sql);
        }
        else
        {
            json.WriteString("table"u8, change.Table);
            await WriteAsync(output, "key", change.Key);
            await WriteAsync(output, "old_key", change.OldKey);
            await WriteAsync(output, "values", change.Values);
        }

        json.WriteEndObject();
        await output.SendIfFullAsync();
    }

    private static async ValueTask WriteAsync(JsonOutput output, string name, IReadOnlyList<(string Name, SqlValue Value)>? values)
    {
        if (values is null)
        {
            return;
        }

        var json = output.Json;
        json.WriteStartObject(name);
        foreach (var (column, value) in values)
        {
            json.WritePropertyName(column);
            await output.WriteAsync(value, ValueFormat.Plain);
        }

        json.WriteEndObject();
    }
}
