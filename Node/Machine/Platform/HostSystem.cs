using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Machine.Platform;

/// <summary>
/// The operations that differ between operating systems (docs/install.md#platforms). The virtual members use only portable .NET APIs. The
/// subclass for a system overrides those that do not work there, or for which the system offers something better. Thread safe.
/// </summary>
internal abstract class HostSystem
{
    /// <summary>If this variable is set, Linux runs the code that it shares with macOS instead of its own. For tests.</summary>
    public const string PortableVariable = "DISTDB_PORTABLE";

    public static HostSystem Current { get; } =
        OperatingSystem.IsWindows() ? new Windows()
        : OperatingSystem.IsMacOS() ? new MacOS()
        : OperatingSystem.IsLinux() && Environment.GetEnvironmentVariable(PortableVariable) is null or "" ? new Linux()
        : new Unix();

    /// <summary>The extension of shared libraries, with its dot.</summary>
    public abstract string LibraryExtension { get; }

    /// <summary>Whether a file can be deleted or replaced while it is open. Its readers then keep the old content.</summary>
    public abstract bool CanRemoveOpenFiles { get; }

    /// <summary>
    /// Whether the bundled SQLite for this system and processor rounds like the one for x64. Otherwise they must not share a cluster.
    /// </summary>
    public virtual bool RoundsLikeX64 => RuntimeInformation.ProcessArchitecture == Architecture.X64;

    /// <summary>Waits until all writes to a file are on disk, not only in the drive's cache.</summary>
    /// <param name="file">A file that is open for writing.</param>
    /// <param name="onlyData">Whether the modification time may be lost, which can be faster.</param>
    /// <exception cref="IOException">It failed.</exception>
    public abstract void SyncFile(SafeFileHandle file, string path, bool onlyData);

    /// <summary>Waits until the names in a directory are on disk.</summary>
    /// <exception cref="IOException">The directory cannot be opened or synced.</exception>
    public abstract void SyncFolder(string folder);

    /// <summary>Whether an error of a write says that the disk is full, or that a quota is exceeded.</summary>
    public abstract bool IsDiskFull(IOException error);

    /// <summary>Whether an error number of the operating system says that a disk quota is exceeded.</summary>
    public abstract bool IsOverQuota(int error);

    /// <summary>Atomically gives a file a name that no other file has. If one has it, nothing happens. The old name may remain.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public abstract void Publish(string draft, string path);

    /// <summary>
    /// Whether a file or directory belongs to neither this user nor the administrator. On Unix, also if all users may change it.
    /// </summary>
    /// <exception cref="IOException">It cannot be examined.</exception>
    /// <exception cref="UnauthorizedAccessException">It cannot be read.</exception>
    public abstract bool IsControlledByOthers(string path);

    /// <summary>Whether <see cref="DescribeOtherUser"/> can tell the users of this machine apart.</summary>
    public virtual bool IdentifiesClients => false;

    /// <summary>
    /// Says who has opened a TCP connection, as a sentence. Null if it was this user or root, and on systems that do not identify clients.
    /// </summary>
    public virtual string? DescribeOtherUser(IPEndPoint client, IPEndPoint server) => null;

    /// <summary>Converts a <c>time_t</c> to a <c>struct tm</c> in the time zone of the process, as a C program does.</summary>
    /// <returns>Whether it succeeded.</returns>
    public abstract bool TrySplitLocalTime(nint time, nint parts);

    /// <summary>
    /// Returns the <c>fcntl</c> for a SQLite library that has no locks yet, so that it keeps them if other code in this process closes the
    /// same files.
    /// </summary>
    /// <param name="fcntl">The library's own function, which is returned if the system needs or allows no other.</param>
    /// <param name="fstat">The library's <c>fstat</c>.</param>
    public virtual nint WrapFileControl(nint fcntl, nint fstat) => fcntl;

    /// <summary>Runs an action that deletes or renames files.</summary>
    /// <exception cref="IOException">It failed.</exception>
    /// <exception cref="UnauthorizedAccessException">It failed.</exception>
    public virtual void Remove(Action remove) => remove();

    /// <summary>
    /// Makes the files and directories that this process creates from now on private to its user, if the system can do that.
    /// </summary>
    public virtual void RestrictNewFiles() { }

    /// <summary>Makes the standard input and output of this process UTF-8.</summary>
    public virtual void UseUtf8Console() { }

    /// <summary>Opens the terminal on the standard input. While the process is a background job, reads throw IOException.</summary>
    public virtual TextReader OpenTerminal() => Console.In;

    /// <summary>
    /// Returns a certificate, whose key was read from a file, in a form that a TLS server can use. That of Windows rejects a key that
    /// exists only in this process.
    /// </summary>
    public virtual X509Certificate2 PrepareForTls(X509Certificate2 certificate) =>
        X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null);

    /// <summary>The number of open files and sockets of this process; null if unknown.</summary>
    /// <exception cref="IOException">There is no handle left to count them with.</exception>
    public virtual long? CountOpenFiles() => null;

    /// <summary>Their limit, which .NET has already raised as far as possible; null if there is none.</summary>
    public virtual long? FindOpenFilesMax() => null;

    /// <summary>
    /// A monotonic clock that goes on while the machine sleeps, so that no lease outlasts that. The timestamps of .NET do so only on
    /// Windows.
    /// </summary>
    public virtual TimeSpan Uptime => TimeProvider.System.GetElapsedTime(0);

    /// <summary>Returns free memory of the C heap to the operating system, unless the heap does that by itself.</summary>
    public virtual void TrimHeap() { }

    /// <summary>Has the C library return large blocks to the system when they are freed. Affects the whole process.</summary>
    public virtual void ReturnLargeBlocks() { }

    /// <summary>Lowers the priority of the calling thread, and of those that it starts.</summary>
    public virtual void LowerThreadPriority() => Thread.CurrentThread.Priority = ThreadPriority.BelowNormal;

    /// <summary>Creates an event for one waiting thread.</summary>
    public virtual WakeSignal CreateWakeSignal() => new MonitorSignal();

    /// <summary>Makes a listening socket accept a connection only when its first data has arrived, or after a second.</summary>
    /// <returns>False if the system cannot do that.</returns>
    public virtual bool TryAcceptWithData(Socket listener) => false;

    /// <summary>Makes the system close a connection if the other machine is down.</summary>
    /// <param name="socket">A TCP connection.</param>
    /// <param name="interval">How often an idle connection is probed, in whole seconds.</param>
    public virtual void KeepAlive(Socket socket, TimeSpan interval)
    {
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, (int)interval.TotalSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, (int)interval.TotalSeconds);
    }

    /// <summary>The error for the system call that has just failed to sync something.</summary>
    protected static IOException SyncFailed(string path, int error) =>
        new($"{path} could not be synced to disk: {Marshal.GetPInvokeErrorMessage(error).TrimEnd('.')}.", error);
}
