using System.Runtime.Versioning;

namespace DistDb.Tests.Support;

/// <summary>
/// The memory limit of a container for one process: a child of this process's cgroup, if the machine allows one. Otherwise the process
/// gets the limit that .NET would derive from that cgroup. Dispose it after the process has ended.
/// </summary>
[SupportedOSPlatform("linux")]
internal sealed class MemoryLimit(long bytes) : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-memory-");
    private readonly string? _group = TryCreateGroup(bytes);

    /// <summary>Whether the kernel enforces the limit, so that it also covers SQLite's memory.</summary>
    public bool IsEnforced => _group is not null;

    /// <summary>Returns a script that runs a program within the limit.</summary>
    public string Wrap(string program)
    {
        var script = Path.Combine(_folder.FullName, "run");
        var enter = IsEnforced ? $"echo $$ >'{_group}/cgroup.procs'" : $"export DOTNET_GCHeapHardLimit={bytes * 3 / 4:x}";
        File.WriteAllText(script, $"#!/bin/sh -e\n{enter}\nexec '{program}' \"$@\"\n");
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return script;
    }

    public void Dispose()
    {
        _folder.Delete(recursive: true);
        if (_group is not null)
        {
            Directory.Delete(_group);
        }
    }

    /// <summary>Supports only cgroup v1. In v2, a group that contains processes cannot limit the memory of its children.</summary>
    private static string? TryCreateGroup(long bytes)
    {
        if (
            File.ReadLines("/proc/self/cgroup").Select(line => line.Split(':', 3)).FirstOrDefault(parts => parts[1] == "memory")
            is not { } own
        )
        {
            return null;
        }

        var group = $"/sys/fs/cgroup/memory{own[2].TrimEnd('/')}/distdb-{Guid.NewGuid():n}";
        try
        {
            Directory.CreateDirectory(group);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        File.WriteAllText(Path.Combine(group, "memory.limit_in_bytes"), $"{bytes}");
        return group;
    }
}
