using System.Collections.Concurrent;
using DistDb.Data;

namespace DistDb.Sqlite;

/// <summary>
/// Results that are the same for all connections to a file: of ignored pragmas, and of the descriptions of queries. Applications open a
/// connection for each request, and each would ask for them again. Thread safe.
/// </summary>
internal sealed class AnswerCache
{
    /// <summary>The size for all files together, in characters; about 20 MB. When it is reached, the cache is emptied.</summary>
    private const int SizeMax = 10 << 20;

    private const int RowSize = 200;

    /// <summary>More than the nested loops of most applications. Those that write values into their SQL would need any number.</summary>
    private const int OuterQueriesMax = 1000;

    private static readonly ConcurrentDictionary<(object Generation, string Sql), StatementResult> _all = [];
    private static int _size;

    private readonly ConcurrentDictionary<string, bool> _outerQueries = [];
    private volatile object _generation = new();

    /// <summary>Whether it has a statement's result.</summary>
    public bool Contains(string sql) => _all.ContainsKey((_generation, sql));

    /// <summary>Returns a statement's result, which the caller must not change.</summary>
    /// <param name="sql">The statement.</param>
    /// <param name="fetch">Gets the result from a node. Its errors are not kept.</param>
    /// <param name="refreshes">Whether to fetch it even if it is known.</param>
    public StatementResult Get(string sql, Func<StatementResult> fetch, bool refreshes = false)
    {
        var key = (_generation, sql);
        if (refreshes || !_all.TryGetValue(key, out var result))
        {
            _all[key] = result = fetch();
            if (Interlocked.Add(ref _size, sql.Length + (RowSize * (1 + result.Rows.Count))) > SizeMax)
            {
                _size = 0;
                _all.Clear();
            }
        }

        return result;
    }

    /// <summary>Whether another query has run while a reader of this query was open.</summary>
    public bool NeedsSnapshot(string sql) => _outerQueries.ContainsKey(sql);

    public void NoteNeedsSnapshot(string sql)
    {
        if (_outerQueries.TryAdd(sql, true) && _outerQueries.Count > OuterQueriesMax)
        {
            _outerQueries.Clear();
        }
    }

    /// <summary>Forgets this file's results, also those that are being fetched.</summary>
    public void Clear() => _generation = new();
}
