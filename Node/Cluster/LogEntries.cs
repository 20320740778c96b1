using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster;

/// <summary>Reads what log entries contain.</summary>
internal static class LogEntries
{
    /// <summary>Bytes of entries to hold in memory while many are read.</summary>
    public const int BytesAtOnce = 1 << 20;

    /// <summary>The entry's command; null for Raft's own entries.</summary>
    public static LogCommand? ReadCommand(this Entry entry) =>
        entry.Kind == EntryKind.Command ? LogCommandCodec.Decode(entry.Data.Span) : null;

    /// <inheritdoc cref="LogCommandCodec.DecodeForHistory"/>
    public static WriteBatch? ReadForHistory(this Entry entry) =>
        entry.Kind == EntryKind.Command ? LogCommandCodec.DecodeForHistory(entry.Data.Span) : null;

    /// <inheritdoc cref="WriteBatch.IsQuick"/>
    public static bool IsQuick(this Entry entry) => entry.Kind == EntryKind.Command && LogCommandCodec.IsQuick(entry.Data.Span);

    /// <summary>The lanes that the entry needs; null if it changes no file.</summary>
    public static EntryScope? ReadScope(this Entry entry) =>
        entry.Kind switch
        {
            EntryKind.Command => LogCommandCodec.ScopeOf(entry.Data.Span),
            EntryKind.Configuration => EntryScope.Cluster,
            _ => null,
        };

    /// <summary>The files that the entries after one index, up to another, may change; null for all.</summary>
    public static IReadOnlySet<string>? FindChanged(this ILogStore log, LogIndex after, LogIndex last)
    {
        HashSet<string> changed = [];
        while (after < last)
        {
            var entries = log.Read(after.Next, last, BytesAtOnce);
            foreach (var scope in entries.Select(ReadScope).OfType<EntryScope>())
            {
                if (scope.IsExclusive)
                {
                    return null;
                }

                changed.UnionWith([scope.Lane, .. scope.Others]);
            }

            after = entries[^1].Index;
        }

        return changed;
    }
}
