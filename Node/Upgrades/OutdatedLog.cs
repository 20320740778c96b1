using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Upgrades;

/// <summary>Recognizes a log with entries of DistDb 0.4, which no upgrade can convert.</summary>
internal static class OutdatedLog
{
    /// <summary>
    /// Refuses a log that begins with entries of an unsupported protocol. This node may have applied them already, but a new member would
    /// receive them too. At this point the operator can still remove them with the previous release, which is no longer possible after the
    /// upgrade.
    /// </summary>
    /// <exception cref="OutdatedDataException">The log contains such an entry.</exception>
    public static void RequireSupportedEntries(this ILogStore log)
    {
        for (var index = log.BaseIndex.Next; index <= log.LastIndex; index = index.Next)
        {
            var entry = log.Read(index, index, bytesMax: 0)[0];
            switch (entry.Kind == EntryKind.Command ? LogCommandCodec.Decode(entry.Data.Span) : null)
            {
                case { IsSupported: false }:
                    throw new OutdatedDataException($"Entry {index} of the Raft log");
                case WriteBatch { Protocol: >= ProtocolVersion.Oldest }:
                    return;
            }
        }
    }
}
