using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// A real log file that gets the same changes as a node's log in memory. A crash is a power failure: any sectors of the last write may be
/// lost. The recovered file must then equal the log in memory.
/// </summary>
internal sealed class SimulatedLogFile : IDisposable
{
    private const int SectorBytes = 512;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-simulation-");
    private readonly NodeId _node;
    private readonly Random _random;
    private bool _isPowerFailing;

    public SimulatedLogFile(NodeId node, Random random)
    {
        (_node, _random) = (node, random);
        Log = Open();
    }

    public RaftStorage Log { get; private set; }

    private string FilePath => Path.Combine(_folder.FullName, "raft.db");

    /// <summary>Cuts the power, and recovers the log.</summary>
    /// <param name="interrupted">The write in progress, if any.</param>
    /// <param name="expected">The log before that write.</param>
    /// <returns>Whether the write survived.</returns>
    /// <exception cref="SafetyViolationException">The log has neither the state before the write nor the one after it.</exception>
    public bool CutPower(Ready? interrupted, MemoryLogStore expected)
    {
        _isPowerFailing = true;
        if (interrupted is not null)
        {
            Assert.Throws<RaftStorageException>(() => Log.Append(interrupted.HardState, interrupted.Entries));
        }

        Log.Dispose();
        _isPowerFailing = false;
        Log = Open();
        if (Matches(expected))
        {
            return false;
        }

        var after = expected.Copy();
        after.Write(interrupted?.HardState, interrupted?.Entries ?? []);
        return Matches(after) ? true : throw new SafetyViolationException("Durability", $"node {_node} recovered a log that it never had");
    }

    /// <summary>Replaces the file with an empty log.</summary>
    public void Wipe()
    {
        Log.Dispose();
        File.Delete(FilePath);
        Log = Open();
    }

    public void Dispose()
    {
        Log.Dispose();
        _folder.Delete(recursive: true);
    }

    private static IEnumerable<(LogIndex, Term, EntryKind, string)> EntriesOf(ILogStore log) =>
        (log.LastIndex > log.BaseIndex ? log.Read(log.BaseIndex.Next, log.LastIndex, int.MaxValue) : []).Select(e =>
            (e.Index, e.Term, e.Kind, Convert.ToHexString(e.Data.Span))
        );

    private RaftStorage Open() => RaftStorage.Open(FilePath, _node, new() { OpenFile = _ => new TearingFile(this) });

    private bool Matches(MemoryLogStore log) =>
        (Log.HardState, Log.BaseIndex, Log.TermAt(Log.BaseIndex)) == (log.HardState, log.BaseIndex, log.BaseTerm)
        && Equals(Log.Membership, log.LatestMembership)
        && EntriesOf(Log).SequenceEqual(EntriesOf(log));

    /// <summary>While the power fails, each sector gets either all or none of its writes, and the sync fails.</summary>
    private sealed class TearingFile(SimulatedLogFile owner) : DiskFile(owner.FilePath)
    {
        private readonly Dictionary<long, bool> _reachesDisk = [];

        public override void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            while (owner._isPowerFailing && !bytes.IsEmpty)
            {
                var (sector, count) = (offset / SectorBytes, (int)Math.Min(bytes.Length, SectorBytes - (offset % SectorBytes)));
                _reachesDisk.TryAdd(sector, owner._random.Next(2) == 0);
                base.Write(offset, _reachesDisk[sector] ? bytes[..count] : []);
                offset += count;
                bytes = bytes[count..];
            }

            base.Write(offset, bytes);
        }

        public override void Sync()
        {
            if (owner._isPowerFailing)
            {
                throw new IOException("The power failed.");
            }
        }
    }
}
