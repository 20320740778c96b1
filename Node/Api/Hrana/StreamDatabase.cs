using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Hrana;

/// <summary>The database of a stream. Like a SQLite connection, a stream never changes to a later database with the same name.</summary>
internal sealed class StreamDatabase(HranaBackend backend, DatabaseName name, SqlSession session, long? asOf)
{
    /// <summary>The creation of the database; null until this node has one with that name.</summary>
    public long? AsOf => asOf ??= backend.Authority.CreationOf(name.Value);

    public WriteCommand NewWrite(HranaRequest request) =>
        new()
        {
            Database = name.Value,
            Caller = request.Access.BeginChange(),
            AsOf = AsOf,
            IdempotencyKey = request.StatementKey,
            WithoutForeignKeys = session.WithoutForeignKeys,
        };

    /// <summary>Sends a write without changes. If it succeeds, no other write with its key ever will.</summary>
    public Task<WriteResult> WriteTombstoneAsync(string key, HranaRequest request) =>
        backend.WriteAsync(
            NewWrite(request) with
            {
                Statements = [new("SELECT 1", StatementParameters.None)],
                IsTransaction = true,
                IdempotencyKey = key,
            },
            request
        );
}
