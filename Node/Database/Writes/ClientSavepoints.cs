using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The savepoints that the client of an interactive transaction has created. In SQLite they get internal names, which cannot conflict with
/// those of the writer's own savepoints. A rollback to one of them also discards the changes that were captured since.
/// </summary>
internal sealed class ClientSavepoints(Connection connection, ChangeCapture changes)
{
    private readonly SavepointStack _names = new();
    private readonly List<ChangeCapture.Position> _marks = [];

    public bool IsEmpty => _marks.Count == 0;

    /// <summary>Forgets all client savepoints. SQLite ends them together with the savepoint of the write.</summary>
    public void Clear()
    {
        _names.Clear();
        _marks.Clear();
    }

    /// <summary>Executes <c>SAVEPOINT</c>, <c>RELEASE</c> or <c>ROLLBACK TO</c>, and rejects other transaction statements.</summary>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Run(TransactionControl control)
    {
        var verb = control.Verb switch
        {
            TransactionVerb.Savepoint => "SAVEPOINT",
            TransactionVerb.Release => "RELEASE",
            TransactionVerb.RollbackTo => "ROLLBACK TO",
            _ => null,
        };
        if (verb is null)
        {
            return SqliteErrors.Rejected("cannot start a transaction within a transaction");
        }

        if (_names.Apply(control, out var depth) is { } unknown)
        {
            return SqliteErrors.Rejected(unknown);
        }

        connection.RunInternal($"{verb} client{depth}");
        if (control.Verb == TransactionVerb.RollbackTo)
        {
            changes.Cut(_marks[depth]);
        }

        var keptCount = control.Verb == TransactionVerb.RollbackTo ? depth + 1 : depth;
        _marks.RemoveRange(keptCount, _marks.Count - keptCount);
        if (control.Verb == TransactionVerb.Savepoint)
        {
            _marks.Add(changes.Mark());
        }

        return null;
    }
}
