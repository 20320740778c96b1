using DistDb.Node.Host;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Storage;

namespace DistDb.Tools.Launcher;

/// <summary>The data directory of <c>distdb cluster</c>: the nodes' directories and their secret, <c>logs/</c> and <c>tls/</c>.</summary>
internal sealed class ClusterFolder(string path)
{
    private const string NodePrefix = "node-";

    public string Root { get; } = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));

    public string Logs => Path.Combine(Root, "logs");

    public TemporaryCertificates Certificates => new(Path.Combine(Root, "tls"));

    public string LogOf(int id) => Path.Combine(Logs, $"{NodePrefix}{id}.log");

    /// <summary>Deletes the files of earlier runs, but no others.</summary>
    /// <exception cref="ToolException">A node is running; nothing was deleted.</exception>
    public void Clear()
    {
        if (!Directory.Exists(Root))
        {
            return;
        }

        var nodes = Directory
            .GetDirectories(Root, NodePrefix + "*")
            .Where(folder => Path.GetFileName(folder)[NodePrefix.Length..] is [_, ..] id && id.All(char.IsAsciiDigit))
            .ToList();
        foreach (var node in nodes)
        {
            try
            {
                NodeLock.Acquire(node).Dispose();
            }
            catch (NodeLockedException)
            {
                throw new ToolException($"A running node uses {node}; stop it, or use another --data directory.");
            }
        }

        nodes.ForEach(FileRemoval.DeleteFolder);
        string[] logs = Directory.Exists(Logs) ? Directory.GetFiles(Logs, $"{NodePrefix}*.log") : [];
        string[] files = [ClusterSecret.PathIn(Root), Certificates.CaPath, Certificates.CertificatePath, Certificates.KeyPath, .. logs];
        foreach (var file in files.Where(File.Exists))
        {
            File.Delete(file);
        }
    }

    /// <summary>The members according to the first node that knows them; null if they are unknown.</summary>
    public StoredMembers? ReadMembers() =>
        Enumerable
            .Range(0, NodeLocation.NodeCountMax + 1)
            .Where(id => NodeFolder.HasLog(Root, new(id)))
            .Select(id => StoredMembers.Read(Root, id))
            .FirstOrDefault(members => members is not null);

    /// <summary>Creates the directory, and an empty log for each node. Only this user can read logs.</summary>
    public void CreateLogs(IEnumerable<int> ids)
    {
        PrivateFiles.CreateFolder(Root);
        PrivateFiles.CreateFolder(Logs);
        PrivateFiles.RestrictFolder(Logs);
        foreach (var id in ids)
        {
            PrivateFiles.OpenWrite(LogOf(id)).Dispose();
        }
    }
}
