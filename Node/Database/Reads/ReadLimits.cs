using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Reads;

/// <summary>The limits of a query. In addition, each row is limited by <see cref="DatabaseOptions.ResultBytesMax"/>.</summary>
internal sealed record ReadLimits
{
    /// <summary>Limits only the time.</summary>
    public ReadLimits(TimeSpan time) => Time = time;

    /// <summary>Maximum time for waiting, reading and sending the rows, or <see cref="Timeout.InfiniteTimeSpan"/>.</summary>
    public TimeSpan Time { get; init; }

    /// <summary>
    /// Maximum number of rows, from 1; null for no limit. With a limit, all rows are buffered before the first is returned, so the query
    /// fails without rows if there are too many. Together they may have up to <see cref="DatabaseOptions.ResultBytesMax"/>.
    /// </summary>
    public long? RowsMax { get; init; }

    /// <summary>
    /// Whether a large buffered result becomes <see cref="PackedRows"/>. This is for callers that enumerate the rows once, and do not need
    /// the <see cref="RowSet.Types"/>.
    /// </summary>
    public bool PacksRows { get; init; }

    /// <summary>Who has sent the query. Only clients' queries are listed as activity, and counted in the statistics.</summary>
    public Caller Caller { get; init; }

    /// <summary>See <see cref="WriteCommand.AsOf"/>; null for the database that has the name when the query begins.</summary>
    public long? AsOf { get; init; }

    /// <summary>The memory reservation for buffered rows, whose share also applies to threads; null for none.</summary>
    public MemoryReservation? Memory { get; init; }
}
