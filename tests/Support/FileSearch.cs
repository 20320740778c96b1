using System.Text;

namespace DistDb.Tests.Support;

/// <summary>Searches the files of nodes, which may be running.</summary>
internal static class FileSearch
{
    /// <summary>Returns the files in a folder and its subfolders that contain the text.</summary>
    public static List<string> Containing(string folder, string text) =>
        [
            .. Directory
                .GetFiles(folder, "*", SearchOption.AllDirectories)
                // Both have no content, and no other process can open the lock.
                .Where(file => Path.GetFileName(file) is not ("ballast" or "node.lock") && Contains(file, text)),
        ];

    private static bool Contains(string file, string text)
    {
        try
        {
            using var stream = File.Open(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            using var bytes = new MemoryStream();
            stream.CopyTo(bytes);
            return bytes.ToArray().AsSpan().IndexOf(Encoding.UTF8.GetBytes(text)) >= 0;
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            // A running node deletes and renames files at any time.
            return false;
        }
    }
}
