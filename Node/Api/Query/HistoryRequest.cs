using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Structured;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Api.Query;

/// <summary>Converts the filters of <c>GET /history</c> to a query. A row must match all of them, and the newest rows come first.</summary>
internal static class HistoryRequest
{
    private const int LimitDefault = 100;
    private const int LimitMax = 10_000;

    /// <exception cref="RequestRejectedException">A filter is invalid.</exception>
    public static QueryRequest Read(IQueryCollection query)
    {
        List<string> conditions = [];
        List<SqlValue> values = [];
        AddText("database", "\"database\" = ? COLLATE NOCASE");
        AddText("table", "\"table\" = ? COLLATE NOCASE");
        AddText("operation", "operation = ? COLLATE NOCASE");
        AddText("contains", Substring.ConditionOf("query", Find("contains") ?? ""));
        if (Find("node") is { } node)
        {
            Add("node = ?", SqlValue.From(ReadNumber("node", node, int.MaxValue)));
        }

        if (Find("since") is { } since)
        {
            Add("time >= ?", SqlValue.From(ReadTime(since)));
        }

        var limit = Find("limit") is { } given ? ReadNumber("limit", given, LimitMax) : LimitDefault;
        values.Add(SqlValue.From(limit));
        var where = conditions.Count == 0 ? "" : $"WHERE {string.Join(" AND ", conditions)} ";
        return new()
        {
            IsQuery = true,
            IsTransaction = false,
            Database = DatabaseName.HistoryQuery,
            Statements = [new($"SELECT * FROM queries {where}ORDER BY id DESC LIMIT ?", StatementParameters.FromPositional(values))],
        };

        string? Find(string name) => query[name];

        void Add(string condition, SqlValue value)
        {
            conditions.Add(condition);
            values.Add(value);
        }

        void AddText(string name, string condition)
        {
            if (Find(name) is { } text)
            {
                Add(condition, SqlValue.From(text));
            }
        }
    }

    private static long ReadNumber(string name, string text, int max) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number <= max
            ? number
            : throw StrictJson.Bad($"\"{name}\" must be an integer from 0 to {max}.");

    private static string ReadTime(string text) =>
        DateTimeOffset.TryParse(
            text,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal,
            out var time
        )
            ? time.ToString(QueryHistory.TimeFormat, CultureInfo.InvariantCulture)
            : throw StrictJson.Bad("\"since\" must be a time, such as 2026-01-31T12:00:00Z; the default time zone is UTC.");
}
