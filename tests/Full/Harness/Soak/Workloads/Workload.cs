using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Harness.Soak.Clients;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>A type of object that clients share, stored as rows of a table: its SQL requests and its expected behavior.</summary>
internal abstract class Workload<TState, TCall>
    where TState : notnull
{
    public abstract string Name { get; }

    /// <summary>The statements that create the tables, executed by the master.</summary>
    public abstract IReadOnlyList<string> Schema { get; }

    public abstract Model<TState, TCall> Model { get; }

    /// <summary>
    /// Maximum number of writes with an unknown outcome per object. Each one can double the number of possible histories.
    /// </summary>
    public virtual int UnknownMax => 20;

    /// <summary>Creates an object; null if this is not necessary.</summary>
    public virtual SqlRequest? Create(long key) => null;

    /// <summary>Deletes all rows of an object.</summary>
    public abstract SqlRequest Remove(long key);

    /// <summary>Reads the whole object.</summary>
    public abstract SqlRequest Read(long key);

    public abstract TCall ReadResult(Answer answer);

    /// <summary>Creates a random write.</summary>
    /// <param name="random">The random number generator.</param>
    /// <param name="key">The object's key.</param>
    /// <param name="number">A unique number.</param>
    /// <returns>The request, and the call without its result.</returns>
    public abstract (SqlRequest Request, TCall Call) DrawWrite(Random random, long key, long number);

    /// <summary>Adds the result from a response to a call.</summary>
    /// <param name="call">The call from <see cref="DrawWrite"/>.</param>
    /// <param name="answer">A success or a constraint violation. For the latter, the result is null if the object has no
    /// constraint.</param>
    public virtual TCall? WithResult(TCall call, Answer answer) => answer.IsOk ? call : default;

    /// <summary>Whether a read includes an earlier write of the same client on the same node.</summary>
    public virtual bool Shows(TCall read, TCall write) => true;

    /// <summary>Whether a read may reflect an earlier state than another one.</summary>
    public virtual bool IsEarlier(TCall read, TCall later) => true;

    /// <summary>Finds errors in a history that ends with a complete read, with more specific messages than the checker's.</summary>
    public virtual IEnumerable<(FindingKind Kind, string Text)> Judge(IReadOnlyList<Operation<TCall>> history) => [];
}
