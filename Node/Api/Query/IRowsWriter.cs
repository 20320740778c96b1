using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Writes the response to a query in some format, row by row. Everything written is in the response's pipe after <see cref="Commit"/>.
/// </summary>
internal interface IRowsWriter : IDisposable
{
    string ContentType { get; }

    /// <summary>Bytes that are not in the pipe yet.</summary>
    long PendingBytes { get; }

    /// <param name="columns">The names of the columns.</param>
    /// <param name="types">As in <see cref="RowSet.Types"/>.</param>
    void Begin(IReadOnlyList<string> columns, IReadOnlyList<string> types);

    void Write(SqlValue[] row);

    /// <param name="index">The log index that the rows reflect.</param>
    /// <param name="node">The node that responds.</param>
    /// <param name="elapsedMs">Milliseconds since the request arrived.</param>
    void End(long index, int node, double elapsedMs);

    void Commit();
}
