using DistDb.Node.Commands;

namespace DistDb.Tests.Integration.Database;

/// <summary>Log entries in a file, each preceded by its length, to pass them to another process for replay. Indexes start at 1.</summary>
internal static class LogFile
{
    public static void Append(Stream file, WriteBatch batch)
    {
        var bytes = LogCommandCodec.Encode(batch);
        file.Write(BitConverter.GetBytes(bytes.Length));
        file.Write(bytes);
    }

    public static IEnumerable<(long Index, WriteBatch Batch)> Read(string path)
    {
        using var file = new BinaryReader(File.OpenRead(path));
        for (long index = 1; file.BaseStream.Position < file.BaseStream.Length; index++)
        {
            yield return (index, (WriteBatch)LogCommandCodec.Decode(file.ReadBytes(file.ReadInt32())));
        }
    }
}
