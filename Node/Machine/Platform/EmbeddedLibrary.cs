using System.Reflection;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Shared libraries that are embedded in the executable. A native build is a single file, so it loads its libraries from memory; other
/// builds have them as files.
/// </summary>
internal static partial class EmbeddedLibrary
{
    /// <summary>Loads a library from memory.</summary>
    /// <param name="name">The name without <c>lib</c> and <c>.so</c>.</param>
    /// <returns>Its handle, for <see cref="NativeLibrary"/>; 0 if this build does not contain it.</returns>
    /// <exception cref="DllNotFoundException">The operating system does not allow it.</exception>
    public static nint Load(string name)
    {
        using var content = Assembly.GetEntryAssembly()?.GetManifestResourceStream($"lib{name}.so");
        if (content is null)
        {
            return 0;
        }

        // Child processes must not inherit the file.
        const uint CloseOnExec = 1;
        var descriptor = CreateMemoryFile(name, CloseOnExec);
        if (descriptor < 0)
        {
            throw new DllNotFoundException(
                $"The library {name} cannot be loaded from memory: memfd_create failed ({Marshal.GetLastPInvokeErrorMessage()}). "
                    + "Allow this system call, or install the .NET tool, which has the library in a file."
            );
        }

        // The descriptor stays open. If the next library got the same number, and so the same path, the loader would return this one.
        using var file = new FileStream(new SafeFileHandle(descriptor, ownsHandle: false), FileAccess.Write, bufferSize: 0);
        content.CopyTo(file);
        try
        {
            return NativeLibrary.Load($"/proc/self/fd/{descriptor}");
        }
        catch (DllNotFoundException e)
        {
            throw new DllNotFoundException(
                $"The library {name} cannot be loaded from memory, which needs /proc and permission to execute memory files. "
                    + $"Allow both, or install the .NET tool, which has the library in a file. {e.Message.Trim()}",
                e
            );
        }
    }

    [LibraryImport("libc", EntryPoint = "memfd_create", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int CreateMemoryFile(string name, uint flags);
}
