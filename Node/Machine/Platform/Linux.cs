using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Machine.Platform;

/// <summary>Linux. Its socket options are described in tcp(7).</summary>
internal sealed class Linux : Unix
{
    private const int TcpLevel = 6;

    /// <summary>Reads <c>CLOCK_BOOTTIME</c>.</summary>
    public override TimeSpan Uptime => LibC.ReadClock(7);

    public override bool IdentifiesClients => true;

    public override string? DescribeOtherUser(IPEndPoint client, IPEndPoint server)
    {
        try
        {
            return SocketOwners.Find(client, server) switch
            {
                null => "The user of this connection is unknown to the node.",
                var user when user == 0 || user == LibC.GetEffectiveUser() => null,
                var user => $"This connection belongs to the user with the id {user}.",
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"The user of this connection cannot be determined: {e.Message.TrimEnd('.')}.";
        }
    }

    /// <summary>OpenSSL can use the key as it is.</summary>
    public override X509Certificate2 PrepareForTls(X509Certificate2 certificate) => certificate;

    public override nint WrapFileControl(nint fcntl, nint fstat) =>
        RuntimeInformation.ProcessArchitecture is Architecture.X64 or Architecture.Arm64 ? OpenFileLocks.Wrap(fcntl, fstat) : fcntl;

    public override unsafe void TrimHeap()
    {
        // Only glibc has and needs this function.
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var trim))
        {
            _ = ((delegate* unmanaged<nuint, int>)trim)(0);
        }
    }

    /// <summary>By default, glibc raises both thresholds with each large block, until each of its many heaps keeps up to 64 MiB.</summary>
    public override unsafe void ReturnLargeBlocks()
    {
        const int TrimThreshold = -1;
        const int MapThreshold = -3;
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "mallopt", out var set))
        {
            _ = ((delegate* unmanaged<int, int, int>)set)(MapThreshold, 2 << 20);
            _ = ((delegate* unmanaged<int, int, int>)set)(TrimThreshold, 4 << 20);
        }
    }

    /// <summary>.NET ignores the priority here, but each thread has a niceness. A failure only leaves it as it was.</summary>
    public override void LowerThreadPriority()
    {
        // About a quarter of a busy core. With less, read snapshots would stay open for too long.
        const int Niceness = 5;
        _ = LibC.Nice(Niceness);
    }

    public override WakeSignal CreateWakeSignal() => FutexSignal.IsSupported ? new FutexSignal() : base.CreateWakeSignal();

    public override bool TryAcceptWithData(Socket listener)
    {
        const int DeferAccept = 9;
        listener.SetRawSocketOption(TcpLevel, DeferAccept, BitConverter.GetBytes(1));
        return true;
    }

    public override void KeepAlive(Socket socket, TimeSpan interval)
    {
        // Otherwise it takes a quarter of an hour if sent data is not acknowledged.
        const int UserTimeout = 18;
        base.KeepAlive(socket, interval);
        socket.SetRawSocketOption(TcpLevel, UserTimeout, BitConverter.GetBytes(3 * (int)interval.TotalMilliseconds));
    }

    protected override int CallSync(SafeFileHandle file, bool onlyData) => onlyData ? LibC.SyncData(file) : LibC.Sync(file);
}
