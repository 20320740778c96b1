using System.Globalization;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Storage;

namespace DistDb.Tests.Unit.Storage;

public sealed class NodeLockTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-lock-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Only_one_process_can_lock_a_folder()
    {
        using (NodeLock.Acquire(_folder.FullName))
        {
            FluentActions
                .Invoking(() => NodeLock.Acquire(_folder.FullName))
                .Should()
                .Throw<NodeLockedException>()
                .WithMessage($"*{_folder.FullName}*in use*Nothing was changed*");
        }

        NodeLock.Acquire(_folder.FullName).Dispose();
    }

    [Fact]
    public void Lock_files_of_terminated_processes_are_ignored()
    {
        var path = Path.Combine(_folder.FullName, "node.lock");
        File.WriteAllText(path, "a much longer text than a process id\n");
        NodeLock.Acquire(_folder.FullName).Dispose();
        File.ReadAllText(path).Should().Be(Environment.ProcessId.ToString(CultureInfo.InvariantCulture) + "\n");
    }

    [Fact]
    public void Deleted_and_replaced_lock_files_are_detected_unless_the_system_prevents_them()
    {
        var path = Path.Combine(_folder.FullName, "node.lock");
        using var deleted = NodeLock.Acquire(_folder.FullName);
        if (!HostSystem.Current.CanRemoveOpenFiles)
        {
            FluentActions.Invoking(() => File.Delete(path)).Should().Throw<IOException>();
            return;
        }

        File.SetLastWriteTimeUtc(path, DateTime.UtcNow.AddMinutes(-1));
        deleted.IsInPlace.Should().BeTrue();
        File.Delete(path);
        deleted.IsInPlace.Should().BeFalse();
        using var next = NodeLock.Acquire(_folder.FullName);
        (deleted.IsInPlace, next.IsInPlace).Should().Be((false, true));
    }
}
