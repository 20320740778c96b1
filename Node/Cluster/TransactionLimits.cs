using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Cluster;

/// <summary>Limits of interactive transactions.</summary>
internal sealed record TransactionLimits
{
    /// <summary>A leader can repeat this many statements within a second.</summary>
    public const int DefaultStatementsMax = 100_000;

    /// <summary>
    /// An interactive transaction that other clients wait for is rolled back if its own client sends nothing for this long. Default 5 s.
    /// </summary>
    public TimeSpan Idle { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// An interactive transaction that other clients wait for is rolled back at this age, unless it has asked for more. The wait for its
    /// write lock does not count, nor does the time of its statements for the roles <c>schema</c> and <c>admin</c>. Default 30 s.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The age at which a transaction is rolled back even if no client waits for it, and the duration that every role may ask for. Default
    /// 10 minutes: enough for the installer of a framework, and a transaction that its application has forgotten still ends.
    /// </summary>
    public TimeSpan Lifetime { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>How long a node that stops waits for its open transactions. Default 10 s.</summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A node loses a write lock if it does not respond to the leader for this long while others wait for the lock. Default 2 s, because a
    /// full garbage collection of an application with an embedded node can take a second. A closed connection frees the lock sooner.
    /// </summary>
    public TimeSpan LockSilence { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Maximum number of interactive transactions, open or waiting, at each node; more are rejected as <c>overloaded</c>.
    /// Default 1000.
    /// </summary>
    public int CountMax { get; init; } = 1000;

    /// <summary>Maximum number of writing statements in an interactive transaction.</summary>
    public int StatementsMax { get; init; } = DefaultStatementsMax;

    /// <summary>Maximum bytes of SQL and parameters of an interactive transaction. Default: those of the largest request.</summary>
    public long BytesMax { get; init; } = MemoryBudget.DefaultRequestBytesMax;

    /// <summary>
    /// Maximum bytes of rows that a statement returns after the first write. With the default <see cref="Memory"/>, the memory budget runs
    /// out at about the same size.
    /// </summary>
    public long ResultBytesMax { get; init; } = 63 << 20;

    /// <summary>The limits for a node whose <c>--max-body</c> may be above its default. A transaction then also gets that size.</summary>
    public TransactionLimits FitTo(long requestBytesMax) =>
        this with
        {
            BytesMax = Math.Max(BytesMax, Math.Min(requestBytesMax, MemoryBudget.RequestBytesWithPlenty)),
        };

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<TransactionLimits> Definitions { get; } =
        new SettingList<TransactionLimits>()
            .Add(
                "--transaction-idle",
                SettingGroup.Replication,
                "Roll back a transaction that blocks other clients if its own client is idle for this long.",
                SettingValues.Duration(TimeSpan.FromMilliseconds(1), TimeSpan.FromDays(1)),
                options => options.Idle,
                (options, value) => options with { Idle = value }
            )
            .Add(
                "--transaction-timeout",
                SettingGroup.Replication,
                "Roll back a transaction that has been open for this long and blocks other clients, unless its client sends keep-alives.",
                SettingValues.Duration(TimeSpan.FromMilliseconds(1), TimeSpan.FromDays(1)),
                options => options.Timeout,
                (options, value) => options with { Timeout = value }
            )
            .Add(
                "--transaction-lifetime",
                SettingGroup.Replication,
                "Roll back any transaction after this long, even if its client is alive or it blocks no other client.",
                SettingValues.Duration(TimeSpan.FromMilliseconds(1), TimeSpan.FromDays(1)),
                options => options.Lifetime,
                (options, value) => options with { Lifetime = value }
            )
            .Add(
                "--lock-silence",
                SettingGroup.Replication,
                "Revoke the write lock of a node that does not respond for this long while other writers wait.",
                SettingValues.Duration(TimeSpan.FromMilliseconds(100), TimeSpan.FromMinutes(1)),
                options => options.LockSilence,
                (options, value) => options with { LockSilence = value }
            )
            .Add(
                "--drain-timeout",
                SettingGroup.Replication,
                "When the node stops, wait this long for its open transactions.",
                SettingValues.Duration(TimeSpan.Zero, TimeSpan.FromHours(1)),
                options => options.DrainTimeout,
                (options, value) => options with { DrainTimeout = value }
            );

    /// <summary>The memory for what transactions keep between their requests. A node uses the same budget as for its requests.</summary>
    internal MemoryBudget Memory { get; init; } = new(MemoryBudget.DefaultBytesMax);

    /// <summary>
    /// Whether a transaction uses resources that other clients may soon run short of. Without this, the transactions of clients that have
    /// crashed would fill a limit for their whole lifetime. A quarter is less than the share of a token, so a token cannot lock itself out
    /// either.
    /// </summary>
    /// <param name="count">The open transactions.</param>
    /// <param name="bytes">The memory of this transaction.</param>
    internal bool IsCrowded(int count, long bytes) =>
        count > CountMax / 4 || (bytes > Memory.FreeBytes && Memory.Taken > Memory.BytesMax / 4);

    /// <summary>Returns the error for a transaction that must end now, or null.</summary>
    /// <param name="isIdle">Whether the transaction's client has sent nothing for <see cref="Idle"/>.</param>
    /// <param name="age">The transaction's age, without the time that does not count; see <see cref="Timeout"/>.</param>
    /// <param name="duration">The duration that it has asked for, or <see cref="Timeout"/>.</param>
    /// <param name="isInTheWay">Returns whether other clients are waiting for the transaction, or need its resources.</param>
    internal Failure? FindTimeout(bool isIdle, TimeSpan age, TimeSpan duration, Func<bool> isInTheWay)
    {
        const string Others = ", and other clients needed its write lock or its resources";
        var why =
            age > duration && age > Lifetime
                ? $"it took longer than {Seconds(duration > Lifetime ? duration : Lifetime)} (--transaction-lifetime)"
            : !(isIdle || age > duration) || !isInTheWay() ? null
            : isIdle ? $"its client was idle for {Seconds(Idle)} (--transaction-idle){Others}"
            : $"it took longer than {Seconds(duration)} (--transaction-timeout){Others}";
        return why is null
            ? null
            : new(FailureCode.TransactionTimeout, $"The transaction was rolled back because {why}. Run it again from the beginning.");

        static string Seconds(TimeSpan time) => $"{time.TotalSeconds:0.###} s";
    }
}
