using DistDb.Node.Storage;

namespace DistDb.Tests.Support;

/// <summary>Applies each <see cref="DiskFault"/> to a Raft log, as <c>FaultVfs</c> does for databases.</summary>
internal sealed class FaultyFile(string path) : DiskFile(path)
{
    private readonly string _path = path;

    public static RaftStorageOptions Options { get; } = new() { OpenFile = path => new FaultyFile(path) };

    public override bool TryRead(long offset, Span<byte> buffer)
    {
        Check(FaultyCall.Read);
        return base.TryRead(offset, buffer);
    }

    public override void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        Check(FaultyCall.Write);
        base.Write(offset, bytes);
    }

    public override void Sync()
    {
        Check(FaultyCall.Sync);
        base.Sync();
        DiskFault.Synced(_path);
    }

    private void Check(FaultyCall call)
    {
        if (DiskFault.AnyArmed && DiskFault.Of(_path, call) != 0)
        {
            throw new IOException("Input/output error");
        }
    }
}
