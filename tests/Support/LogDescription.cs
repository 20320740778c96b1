using System.IO.Hashing;
using DistDb.Node.Storage;

namespace DistDb.Tests.Support;

internal static class LogDescription
{
    /// <summary>Everything that a log contains, as text that tests can compare.</summary>
    public static string Describe(this RaftStorage log)
    {
        var entries = log.LastIndex > log.BaseIndex ? log.Read(log.BaseIndex.Next, log.LastIndex, int.MaxValue) : [];
        return $"""
            {log.LogId} {log.ClusterId} {log.IsVotingSuspended} {log.HardState}
            {log.BaseIndex} {log.TermAt(log.BaseIndex)} {log.BaseMembership} {log.LastIndex} {log.EntryBytes}
            {string.Join(' ', log.ReadConfigurations().Select(e => e.Index))}
            {string.Join('\n', entries.Select(e => $"{e.Index}@{e.Term} {e.Kind} {XxHash3.HashToUInt64(e.Data.Span):x}"))}
            """;
    }
}
