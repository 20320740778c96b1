using DistDb.Node.Backups;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;

namespace DistDb.Tests.Integration.Backups;

/// <summary>Databases whose backups are short texts.</summary>
internal sealed class FakeSnapshot(IReadOnlyList<DatabaseVersion> databases) : IBackupSnapshot
{
    public IReadOnlyList<DatabaseVersion> Databases => databases;

    public TokenSet Tokens => TokenSet.Empty;

    public long? UploadIndex { get; init; }

    /// <summary>Called with a database's name before its backup is written.</summary>
    public Action<string>? OnWrite { get; init; }

    public void Skip(DatabaseVersion database) { }

    public string Write(DatabaseVersion database, string folder, CancellationToken cancellation)
    {
        OnWrite?.Invoke(database.Name);
        var path = DatabaseFile.PathIn(folder, database.Name);
        File.WriteAllText(path, $"content of {database.Name} at {database.Position}");
        return path;
    }

    public void Dispose() { }
}
