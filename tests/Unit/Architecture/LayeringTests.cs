using System.Text.RegularExpressions;
using DistDb.Node.Host;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>
/// Checks the dependencies between folders, which a single assembly does not enforce. Scans the source code for namespaces in `using` lines
/// and qualified names. Partly qualified names, such as `Storage.X` within `DistDb.Node`, are not detected.
/// </summary>
public sealed partial class LayeringTests
{
    /// <summary>The parts of a node that are configured and connected.</summary>
    private static readonly string[] Parts =
    [
        "Node/Raft",
        "Node/Commands",
        "Node/Disk",
        "Node/Storage",
        "Node/Telemetry",
        "Node/Tls",
        "Node/Transport",
        "Node/Database",
        "Node/Replication",
        "Node/Recovery",
        "Node/Archive",
        "Node/Backups",
        "Node/Encryption",
        "Node/ObjectStorage",
        "Node/Api",
        "Node/Settings",
    ];

    /// <summary>The other folders that each folder may use. New folders must be added here.</summary>
    private static readonly Dictionary<string, string[]> MayUse = new()
    {
        // Settings, and the wiring of the parts.
        ["Node"] = [.. Parts, "Node/Platform", "Master"],
        ["Tools/NodeCommands"] = [.. Parts, "Node/Platform", "Master", "Tools"],
        ["Node/Platform"] = [],
        ["Node/Disk"] = ["Node/Platform"],
        ["Node/Raft"] = [],
        ["Node/Settings"] = [],
        ["Node/Commands"] = [],

        // From Database only the helpers for files.
        ["Node/Storage"] = ["Node/Platform", "Node/Disk", "Node/Raft", "Node/Telemetry"],
        ["Node/Telemetry"] = [],
        ["Node/Tls"] = ["Node/Platform"],
        ["Node/Transport"] = ["Node/Platform", "Node/Disk", "Node/Raft", "Node/Commands", "Node/Telemetry", "Node/Tls"],
        ["Node/Database"] = ["Node/Settings", "Node/Platform", "Node/Disk", "Node/Commands"],
        ["Node/Archive"] =
        [
            "Node/Settings",
            "Node/Platform",
            "Node/Disk",
            "Node/Raft",
            "Node/Commands",
            "Node/Storage",
            "Node/Database",
            "Node/Encryption",
            "Node/ObjectStorage",
        ],
        ["Node/Replication"] =
        [
            "Node/Settings",
            "Node/Platform",
            "Node/Disk",
            "Node/Raft",
            "Node/Commands",
            "Node/Storage",
            "Node/Transport",
            "Node/Database",
            "Node/Archive",
            "Node/Telemetry",
        ],
        ["Node/Recovery"] =
        [
            "Node/Platform",
            "Node/Disk",
            "Node/Raft",
            "Node/Commands",
            "Node/Storage",
            "Node/Database",
            "Node/Replication",
        ],
        ["Node/Backups"] =
        [
            "Node/Settings",
            "Node/Platform",
            "Node/Disk",
            "Node/Archive",
            "Node/Commands",
            "Node/Database",
            "Node/Encryption",
            "Node/ObjectStorage",
            "Node/Replication",
        ],
        ["Node/Encryption"] = ["Node/Disk"],
        ["Node/ObjectStorage"] = ["Node/Disk"],
        // From Raft only NodeId, LogIndex and Role, which become plain numbers on the wire.
        ["Node/Api"] =
        [
            "Node/Settings",
            "Master",
            "Node/Platform",
            "Node/Disk",
            "Node/Replication",
            "Node/Backups",
            "Node/Database",
            "Node/Commands",
            "Node/Raft",
            "Node/Telemetry",
            "Node/Tls",
        ],
        ["Master"] =
        [
            "Node/Archive",
            "Node/Platform",
            "Node/Replication",
            "Node/Backups",
            "Node/Commands",
            "Node/Database",
            "Node/Encryption",
            "Node/ObjectStorage",
        ],
        // From Storage only the cluster secret's file, from Archive the parts that
        // work without a node, from Database the functions that open separate files, from Backups only the readers,
        // from Telemetry only the histogram, from Disk only the syncs.
        ["Tools"] =
        [
            "Node/Api",
            "Node/Platform",
            "Node/Disk",
            "Node/Commands",
            "Node/Storage",
            "Node/Telemetry",
            "Node/Tls",
            "Node/Archive",
            "Node/Backups",
            "Node/Database",
            "Node/Encryption",
            "Node/ObjectStorage",
        ],
    };

    /// <summary>
    /// The neighbours that each subfolder of a layered folder may use. The folder itself connects them, so it may use all, and they may use
    /// its types. New subfolders must be added here.
    /// </summary>
    private static readonly Dictionary<string, string[]> MayUseBeside = new()
    {
        ["Node/Database/Numerics"] = [],
        ["Node/Database/Native"] = ["Numerics"],
        ["Node/Database/Vectors"] = ["Native"],
        ["Node/Database/Statements"] = ["Native", "Vectors"],
        ["Node/Database/Recomputing"] = ["Statements"],
        ["Node/Database/Files"] = ["Native", "Vectors", "Statements", "Recomputing"],
        ["Node/Database/Changes"] = ["Native", "Statements"],
        ["Node/Database/Comparison"] = ["Native", "Statements", "Recomputing", "Files"],
        ["Node/Database/Writes"] = ["Native", "Vectors", "Statements", "Recomputing", "Files", "Changes"],
        ["Node/Database/Reads"] = ["Native", "Statements", "Changes"],
        ["Node/Replication/Monitoring"] = [],
        ["Node/Replication/Snapshots"] = [],
        ["Node/Replication/Consensus"] = ["Snapshots"],
        ["Node/Replication/Members"] = ["Consensus"],
        ["Node/Replication/Integrity"] = ["Snapshots", "Consensus", "Members"],
        ["Node/Replication/Writes"] = ["Monitoring", "Snapshots", "Consensus", "Members", "Integrity"],
        ["Node/Replication/Offline"] = ["Writes"],
        ["Node/Replication/Reads"] = ["Monitoring", "Consensus", "Members", "Integrity", "Writes", "Offline"],
        ["Node/Replication/Transactions"] = ["Monitoring", "Consensus", "Members", "Integrity", "Writes", "Reads"],
        ["Node/Replication/Status"] = ["Monitoring", "Snapshots", "Consensus", "Members", "Integrity", "Writes", "Offline", "Transactions"],
        ["Node/Replication/Maintenance"] = ["Consensus", "Members", "Integrity", "Writes", "Reads", "Status"],
        ["Node/Replication/Transfers"] = ["Integrity", "Writes", "Reads", "Transactions", "Maintenance"],
    };

    /// <summary>Existing dependencies against this order, each with its reason.</summary>
    private static readonly Dictionary<(string Folder, string Used), string> Exceptions = new()
    {
        [("Node/Database/Files", "Writes")] = "imported and staged files are completed by a DatabaseWriter",
        [("Node/Database/Changes", "Writes")] = "ChangeLog stores changes with the EntryContext of their write",
        [("Node/Replication/Snapshots", "Integrity")] = "an installed snapshot ends a repair (DatabaseQuarantine)",
        [("Node/Replication/Consensus", "Members")] = "LeaderPreference compares the members' reports",
        [("Node/Replication/Consensus", "Integrity")] = "LeaderPreference prefers nodes with trusted content",
        [("Node/Replication/Integrity", "Writes")] = "a repair replaces the databases of the write workers, and a comparison is a write",
        [("Node/Replication/Writes", "Reads")] = "a node catches up before it names the master (ReadBarrier)",
        [("Node/Replication/Writes", "Transactions")] = "the write workers execute interactive transactions in their lanes",
    };

    /// <summary>The files that call <c>CountedFile.Write</c>, or open a database with a <c>CountedVfs</c>.</summary>
    private static readonly string[] CountedWriters =
    [
        "DurableFile",
        "StagedFile",
        "FileChecksums",
        "DiskFile",
        "PlainSqlite",
        "DatabaseFile",
        "Connection",
    ];

    /// <summary>The files that create only empty files, headers, locks, or databases in memory.</summary>
    private static readonly string[] HarmlessWriters =
    [
        "LogEnd",
        "LogFile",
        "NodeLock",
        "CopyMark",
        "BackupFolder",
        "SqliteExtensions",
        "GeopolyFunctions",
        "ColumnDefault",
        "PageSink",
        "ExtensionLoader",
    ];

    private static readonly string[] Tops = ["Node", "Master", "Tools"];
    private static readonly string Root = Repository.Root;

    [Fact]
    public void Folders_use_only_their_allowed_dependencies()
    {
        var breaches = new List<string>();
        foreach (var (path, folder) in SourceFiles())
        {
            breaches.AddRange(Breaches(folder, File.ReadAllText(path)).Select(b => $"{Path.GetRelativePath(Root, path)}: {b}"));
        }

        breaches.Should().BeEmpty("arrows between folders are decided in one place");
    }

    [Fact]
    public void Only_Platform_depends_on_the_operating_system() =>
        SourceFiles()
            .Where(file => file.Folder != "Node/Platform" && PlatformCalls().IsMatch(File.ReadAllText(file.Path)))
            .Select(file => Path.GetRelativePath(Root, file.Path))
            .Should()
            .BeEmpty();

    /// <summary>
    /// Such calls would make a simulation differ from run to run (ADR 43). Not a list of banned symbols, because that would apply to the
    /// whole assembly.
    /// </summary>
    [Fact]
    public void The_replica_gets_threads_clocks_and_random_numbers_only_from_its_runtime() =>
        SourceFiles()
            .Where(file => LayerOf(file.Folder) is "Node/Replication" or "Node/Database" or "Node/Storage" or "Node/Disk")
            // The cluster secret belongs to the transport.
            .Where(file => !Path.GetFileName(file.Path).StartsWith("ClusterSecret", StringComparison.Ordinal))
            .SelectMany(file =>
                CallsAroundRuntime()
                    .Matches(Comments().Replace(File.ReadAllText(file.Path), ""))
                    .Select(m => $"{Path.GetFileName(file.Path)}: {m}")
            )
            .Distinct()
            .Should()
            .BeEquivalentTo(
                [
                    "DatabaseOptions.cs: Environment.ProcessorCount",
                    "ReplicationOptions.cs: NodeRuntime.Machine",
                    "DiskAccount.cs: NodeRuntime.Machine",
                ],
                "only a default may depend on the machine"
            );

    /// <summary>A file that grows around the account could fill the disk. See ADR 40.</summary>
    [Fact]
    public void Files_are_written_through_the_account_of_their_disk() =>
        SourceFiles()
            .Where(file =>
                !file.Folder.StartsWith("Tools", StringComparison.Ordinal) && file.Folder is not ("Node/Disk" or "Node/Platform")
            )
            .Where(file => FileWrites().IsMatch(Comments().Replace(File.ReadAllText(file.Path), "")))
            .Select(file => Path.GetFileNameWithoutExtension(file.Path))
            .Should()
            .BeEquivalentTo([.. CountedWriters, .. HarmlessWriters]);

    /// <summary>
    /// With the whole node, an endpoint could use anything, and a reader could not tell from its parameters what it does.
    /// </summary>
    [Fact]
    public void Endpoints_get_parts_of_the_node_and_never_all_of_it() =>
        SourceFiles()
            .Where(file => file.Folder is "Node/Api" or "Node/Backups" or "Master")
            .Where(file => Comments().Replace(File.ReadAllText(file.Path), "").Contains("ClusterNode", StringComparison.Ordinal))
            .Select(file => Path.GetRelativePath(Root, file.Path))
            .Should()
            .BeEmpty();

    [Fact]
    public void Types_of_the_node_are_internal() =>
        typeof(NodeProcess).Assembly.GetExportedTypes().Should().BeEmpty("applications use the node through DistDb.Hosting");

    [Fact]
    public void The_node_does_not_need_the_AWS_SDK() =>
        typeof(NodeProcess)
            .Assembly.GetReferencedAssemblies()
            .Should()
            .NotContain(name => name.Name!.StartsWith("AWSSDK", StringComparison.Ordinal), "only applications with DistDb.S3 contain it");

    [Fact]
    public void Exceptions_are_needed()
    {
        var used =
            from file in SourceFiles()
            from other in Uses(file.Folder, File.ReadAllText(file.Path))
            where LayerOf(other) == LayerOf(file.Folder)
            select (file.Folder, Path.GetFileName(other));
        Exceptions.Keys.Except(used).Should().BeEmpty("an exception must be removed together with its dependency");
    }

    [Theory]
    [InlineData("Node/Raft", "using DistDb.Node.Raft;", true)]
    [InlineData("Node/Raft", "using DistDb.Node.Commands;", false)]
    [InlineData("Node/Raft", "global using DistDb.Node.Commands;", false)]
    [InlineData("Node/Commands", "using static DistDb.Node.Raft.Quorum;", false)]
    [InlineData("Node/Commands", "using Core = DistDb.Node.Raft.RaftNode;", false)]
    [InlineData("Node/Commands", "var x = DistDb.Node.Raft.Term.Zero;", false)]
    [InlineData("Node/Commands", "var x = global::DistDb.Node.Raft.Term.Zero;", false)]
    [InlineData("Node/Commands", "var x = Node.Raft.Term.Zero;", false)]
    [InlineData("Node/Commands", "// var x = DistDb.Node.Raft.Term.Zero;", true)]
    [InlineData("Node/Commands", "/* DistDb.Node.Raft */ /// <see cref=\"DistDb.Node.Raft.Term\"/>", true)]
    [InlineData("Node/Transport", "using DistDb.Node.Raft; using DistDb.Node.Commands;", true)]
    [InlineData("Node/Storage", "using DistDb.Node.Commands;", false)]
    [InlineData("Tools", "using DistDb.Node.Api.Wire;", true)]
    [InlineData("Tools", "using DistDb.Node.Replication;", false)]
    [InlineData("Node/Replication", "using DistDb.Master;", false)]
    [InlineData("Master", "using DistDb.Node.Replication;", true)]
    [InlineData("Node/NotThere", "", false)]
    [InlineData("Node/Database", "using DistDb.Node.Database.Writes;", true)]
    [InlineData("Node/Database/Writes", "using DistDb.Node.Database.Statements;", true)]
    [InlineData("Node/Database/Writes", "using DistDb.Node.Database.Reads;", false)]
    [InlineData("Node/Database/Writes", "using DistDb.Node.Replication;", false)]
    [InlineData("Node/Database/Writes", "using DistDb.Node.Replication.Writes;", false)]
    [InlineData("Node/Database/NotThere", "", false)]
    [InlineData("Node/Replication/Consensus", "using DistDb.Node.Replication.Writes;", false)]
    [InlineData("Node/Replication/Consensus", "var x = DistDb.Node.Replication.Writes.WriteSize.Max;", false)]
    [InlineData("Node/Replication/Consensus", "var x = DistDb.Node.Replication.Clock.GetTickMs;", true)]
    [InlineData("Node/Replication/Consensus", "using DistDb.Node.Database.Writes;", true)]
    [InlineData("Node/Replication/Writes", "using DistDb.Node.Replication.Consensus;", true)]
    public void Forbidden_dependencies_are_detected(string folder, string code, bool isAllowed)
    {
        Breaches(folder, code).Any().Should().Be(!isAllowed);
    }

    private static IEnumerable<string> Breaches(string folder, string code) =>
        MayUse.ContainsKey(folder) || MayUseBeside.ContainsKey(folder)
            ? Uses(folder, code).Where(used => !IsAllowed(folder, used)).Select(used => $"{folder} may not use {used}")
            : [$"{folder} is not in the tables of {nameof(LayeringTests)}: say what it may use"];

    private static bool IsAllowed(string folder, string used)
    {
        var (layer, usedLayer) = (LayerOf(folder), LayerOf(used));
        if (layer != usedLayer)
        {
            return MayUse[layer].Contains(usedLayer);
        }

        var neighbour = Path.GetFileName(used);
        return folder == layer || used == layer || MayUseBeside[folder].Contains(neighbour) || Exceptions.ContainsKey((folder, neighbour));
    }

    /// <summary>The other folders that a file of a folder uses.</summary>
    private static IEnumerable<string> Uses(string folder, string code) =>
        Names()
            .Matches(Comments().Replace(code, ""))
            .Select(m => m.Groups["folder"].Value.Replace('.', '/'))
            .Select(name => MayUseBeside.ContainsKey(name) ? name : LayerOf(name))
            .Where(used => used != folder)
            .Distinct();

    /// <summary>The folder in <see cref="MayUse"/> to which a folder or a type belongs.</summary>
    private static string LayerOf(string name) => string.Join('/', name.Split('/').Take(2));

    private static IEnumerable<(string Path, string Folder)> SourceFiles() =>
        from top in Tops
        let directory = Path.Combine(Root, top)
        where Directory.Exists(directory)
        from path in Directory.EnumerateFiles(directory, "*.cs", SearchOption.AllDirectories)
        let parts = Path.GetRelativePath(Root, path).Split(Path.DirectorySeparatorChar)
        where !parts.Contains("node_modules")
        let folder = string.Join('/', parts[..^1])
        select (
            path,
            top != "Node" ? (MayUse.ContainsKey(folder) ? folder : top)
            : IsLayered(LayerOf(folder)) ? folder
            : LayerOf(folder)
        );

    /// <summary>Whether the subfolders of a folder have their own rules.</summary>
    private static bool IsLayered(string folder) => MayUseBeside.Keys.Any(k => LayerOf(k) == folder);

    [GeneratedRegex(@"\[(Library|Dll)Import|OperatingSystem\.Is|""/proc/")]
    private static partial Regex PlatformCalls();

    [GeneratedRegex(
        @"Environment\.(TickCount|ProcessorCount)|Stopwatch|DateTime(Offset)?\.(Utc)?Now|TimeProvider\.System|new Timer\b"
            + @"|(Task\.Delay|new PeriodicTimer|new CancellationTokenSource)\((?!\)|.*\b(_?time|Time)\b)"
            + @"|Guid\.(NewGuid|CreateVersion7)|Random\.Shared|new Random\(\)|RandomNumberGenerator"
            + @"|new Thread\b|Thread\.Sleep|ThreadPool|Task\.(Run|Factory|WaitA(ll|ny))|Parallel\.|ContinueWith|CancelAsync\(\)"
            + @"|CreateWakeSignal|NodeRuntime\.Machine|\.WaitAsync\([^(),]*,[^(),]*\)|(?<![rR]untime|signal)\.Wait\("
            + @"|Read(Exactly|AtLeast)Async|(?<!(?i:deadline|until)\w*|\))\.CancelAfter\("
            + @"|ConfigureAwait|RunContinuationsAsynchronously|new TaskCompletionSource|GetAwaiter|\.Wait\(\)|WaitOne|Monitor\.Wait"
            + @"|(RandomAccess|File)\.\w+Async|FileOptions\.Asynchronous|\.Sync(File|Folder)\((?<!(Disk|DiskAccount\.Of\(\w+\))\.Sync\(.*)"
    )]
    private static partial Regex CallsAroundRuntime();

    [GeneratedRegex(
        @"FileMode\.(Create|OpenOrCreate|Append)(?<!CountedFile\(.*)|\bFile\.(Create|Copy|OpenWrite|Write|Append)"
            + @"|RandomAccess\.Write|new SqliteConnection\(|[sS]qlite\.Open\((?=.*out )"
    )]
    private static partial Regex FileWrites();

    [GeneratedRegex(@"//[^\n]*|/\*.*?\*/", RegexOptions.Singleline)]
    private static partial Regex Comments();

    [GeneratedRegex(
        @"(?<![\w.])(?:global::)?(?:DistDb\.)?(?<folder>Node\.[A-Z]\w*(?:\.[A-Z]\w*)?)"
            + @"|(?<![\w.])(?:global::)?DistDb\.(?<folder>Master|Tools)\b"
    )]
    private static partial Regex Names();
}
