namespace DistDb.Data.Core;

/// <summary>
/// The names of a transaction's open savepoints, with SQLite's rules: a name refers to the last savepoint with that name, and the case of
/// ASCII letters is ignored.
/// </summary>
internal sealed class SavepointStack
{
    private readonly List<string> _names = [];

    /// <summary>The number of open savepoints.</summary>
    public int Count => _names.Count;

    /// <summary>The position of a savepoint, from 0; negative if it is not open.</summary>
    public int DepthOf(string name) => _names.FindLastIndex(open => AreSame(open, name));

    /// <summary>Executes a savepoint statement.</summary>
    /// <param name="control">The statement.</param>
    /// <param name="depth">The position of the savepoint, from 0.</param>
    /// <returns>SQLite's message if it failed, or null.</returns>
    public string? Apply(TransactionControl control, out int depth)
    {
        depth = control.Verb == TransactionVerb.Savepoint ? _names.Count : DepthOf(control.Name);
        if (depth < 0)
        {
            return $"no such savepoint: {control.Name}";
        }

        // ROLLBACK TO keeps the savepoint open.
        var kept = control.Verb == TransactionVerb.RollbackTo ? depth + 1 : depth;
        _names.RemoveRange(kept, _names.Count - kept);
        if (control.Verb == TransactionVerb.Savepoint)
        {
            _names.Add(control.Name);
        }

        return null;
    }

    public void Clear() => _names.Clear();

    private static bool AreSame(string one, string other) => one.Select(Fold).SequenceEqual(other.Select(Fold));

    private static char Fold(char c) => char.IsAscii(c) ? char.ToUpperInvariant(c) : c;
}
