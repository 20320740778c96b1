using System.Runtime.InteropServices;
using DistDb.Node.Engine.Numerics;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Replaces FTS5's ranking function <c>bm25()</c>, which calls the C library's logarithm (docs/design/determinism.md). The formula is that
/// of https://sqlite.org/fts5.html#the_bm25_function, with the operations in SQLite's order.
/// </summary>
internal static unsafe class Bm25Function
{
    private const double K1 = 1.2;
    private const double B = 0.75;

    /// <summary>The weight of a phrase that occurs in at least half of the rows, where the formula's result is not positive.</summary>
    private const double IdfMin = 1e-6;

    private const int AllColumns = -1;

    /// <summary>Registers the function on a connection.</summary>
    /// <exception cref="StorageFailedException">SQLite has no memory.</exception>
    public static void Register(Connection connection, Fts5 fts5)
    {
        delegate* unmanaged<ExtensionApi*, nint, nint, int, nint*, void> run = &Run;
        fixed (byte* name = "bm25"u8)
        {
            if (fts5.CreateFunction(name, connection.Library.Context, run) is not Sqlite3.Ok and var code)
            {
                throw connection.Errors.StorageFailed(code);
            }
        }
    }

    [UnmanagedCallersOnly]
    private static void Run(ExtensionApi* api, nint match, nint context, int weightCount, nint* weights)
    {
        var sqlite = ((SqliteLibrary)GCHandle.FromIntPtr(api->UserData(match)).Target!).Api;
        try
        {
            var code = Score(sqlite, api, match, new(weights, weightCount), out var score);
            if (code == Sqlite3.Ok)
            {
                // Negative, so that the best match is sorted first.
                sqlite.sqlite3_result_double(context, -score);
            }
            else
            {
                sqlite.sqlite3_result_error_code(context, code);
            }
        }
        catch (Exception e)
        {
            SqlFunction.FailWithBug(sqlite, context, e);
        }
    }

    /// <returns>SQLite's result code.</returns>
    private static int Score(Sqlite3 sqlite, ExtensionApi* api, nint match, ReadOnlySpan<nint> weights, out double score)
    {
        score = 0;
        var code = api->GetAuxiliaryData(match, 0) == 0 ? ReadStatistics(api, match) : Sqlite3.Ok;
        int hitCount = 0,
            length = 0;
        if (
            code != Sqlite3.Ok
            || (code = api->InstanceCount(match, &hitCount)) != Sqlite3.Ok
            || (code = api->ColumnSize(match, AllColumns, &length)) != Sqlite3.Ok
        )
        {
            return code;
        }

        var (averageLength, idf, frequencies) = (Statistics)GCHandle.FromIntPtr(api->GetAuxiliaryData(match, 0)).Target!;
        Array.Clear(frequencies);
        for (var hit = 0; hit < hitCount; hit++)
        {
            int phrase,
                column,
                offset;
            if ((code = api->Instance(match, hit, &phrase, &column, &offset)) != Sqlite3.Ok)
            {
                return code;
            }

            frequencies[phrase] += (uint)column < weights.Length ? sqlite.sqlite3_value_double(weights[column]) : 1;
        }

        for (var i = 0; i < idf.Length; i++)
        {
            score += idf[i] * (frequencies[i] * (K1 + 1) / (frequencies[i] + (K1 * (1 - B + (B * length / averageLength)))));
        }

        return Sqlite3.Ok;
    }

    /// <summary>Computes the <see cref="Statistics"/> of a query, and makes SQLite keep them until it ends.</summary>
    /// <returns>SQLite's result code.</returns>
    private static int ReadStatistics(ExtensionApi* api, nint match)
    {
        long rowCount,
            tokenCount = 0;
        var code = api->RowCount(match, &rowCount);
        code = code == Sqlite3.Ok ? api->ColumnTotalSize(match, AllColumns, &tokenCount) : code;
        var idf = new double[api->PhraseCount(match)];
        for (var i = 0; i < idf.Length && code == Sqlite3.Ok; i++)
        {
            long found = 0;
            code = api->QueryPhrase(match, i, &found, &CountRow);
            var log = Exponentials.Log((rowCount - found + 0.5) / (found + 0.5));
            idf[i] = log <= 0 ? IdfMin : log;
        }

        Statistics statistics = new((double)tokenCount / rowCount, idf, new double[idf.Length]);
        return code == Sqlite3.Ok ? api->SetAuxiliaryData(match, GCHandle.ToIntPtr(GCHandle.Alloc(statistics)), &Free) : code;
    }

    [UnmanagedCallersOnly]
    private static int CountRow(ExtensionApi* api, nint match, long* count)
    {
        ++*count;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static void Free(nint statistics) => GCHandle.FromIntPtr(statistics).Free();

    /// <summary>What all rows of a query share.</summary>
    /// <param name="AverageLength">The average number of tokens per row.</param>
    /// <param name="Idf">The inverse document frequency of each phrase.</param>
    /// <param name="Frequencies">A buffer for the weighted hits of each phrase in the current row.</param>
    private sealed record Statistics(double AverageLength, double[] Idf, double[] Frequencies);

    /// <summary>The beginning of struct Fts5ExtensionApi.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct ExtensionApi
    {
        public int Version;
        public delegate* unmanaged<nint, nint> UserData;
        public nint ColumnCount;
        public delegate* unmanaged<nint, long*, int> RowCount;
        public delegate* unmanaged<nint, int, long*, int> ColumnTotalSize;
        public nint Tokenize;
        public delegate* unmanaged<nint, int> PhraseCount;
        public nint PhraseSize;
        public delegate* unmanaged<nint, int*, int> InstanceCount;
        public delegate* unmanaged<nint, int, int*, int*, int*, int> Instance;
        public nint Rowid;
        public nint ColumnText;
        public delegate* unmanaged<nint, int, int*, int> ColumnSize;
        public delegate* unmanaged<nint, int, long*, delegate* unmanaged<ExtensionApi*, nint, long*, int>, int> QueryPhrase;
        public delegate* unmanaged<nint, nint, delegate* unmanaged<nint, void>, int> SetAuxiliaryData;
        public delegate* unmanaged<nint, int, nint> GetAuxiliaryData;
    }
}
