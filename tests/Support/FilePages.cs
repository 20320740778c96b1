using System.Text;
using DistDb.Node.Database.Files;

namespace DistDb.Tests.Support;

/// <summary>Simulates damage to database files.</summary>
internal static class FilePages
{
    private const int PageBytes = 4096;

    /// <summary>Executes SQL in a stopped node's file, and keeps its checksums valid, as if faulty memory had caused the change.</summary>
    public static void ChangeWithChecksums(string path, string sql)
    {
        using var connection = PlainSqlite.Open(path);
        PlainSqlite.Run(connection, sql);
    }

    /// <summary>Overwrites the page that contains the given text.</summary>
    public static void Overwrite(string path, string text)
    {
        var bytes = File.ReadAllBytes(path);
        var at = bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(text));
        at.Should().BePositive($"{path} has \"{text}\"");
        using var file = File.OpenWrite(path);
        file.Seek(at / PageBytes * PageBytes, SeekOrigin.Begin);
        file.Write(Enumerable.Repeat((byte)0xa5, PageBytes).ToArray());
    }

    /// <summary>
    /// Replaces a text with another one of the same length, in one page of a database file or in all. Only the checksums can detect this.
    /// </summary>
    public static void Replace(string path, string text, string other, int? page = null)
    {
        var (from, to) = (Encoding.UTF8.GetBytes(text), Encoding.UTF8.GetBytes(other));
        to.Should().HaveSameCount(from);
        var bytes = File.ReadAllBytes(path);
        bytes.AsSpan().IndexOf(from).Should().BePositive($"{path} has \"{text}\"");
        using var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        for (int at, begin = 0; (at = bytes.AsSpan(begin).IndexOf(from)) >= 0; begin += at + from.Length)
        {
            if (page is null || page == ((begin + at) / PageBytes) + 1)
            {
                file.Seek(begin + at, SeekOrigin.Begin);
                file.Write(to);
            }
        }
    }
}
