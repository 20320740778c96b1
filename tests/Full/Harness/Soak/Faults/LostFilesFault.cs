namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>
/// A node loses its log and its databases. It must not vote until it has rejoined with all data. Its outbox stays, because no other node
/// has those writes.
/// </summary>
internal sealed class LostFilesFault : DestructiveFault
{
    public override string Kind => "lose all files";

    protected override Func<Task<bool>> Destroy(Arena arena, Random random, int node)
    {
        var folder = new DirectoryInfo(arena.Cluster[node].Folder);
        Array.ForEach(folder.GetDirectories(), inner => inner.Delete(recursive: true));
        foreach (var file in folder.GetFiles().Where(file => !file.Name.StartsWith("outbox.db", StringComparison.Ordinal)))
        {
            file.Delete();
        }

        return () => arena.IsVoterAsync(node);
    }
}
