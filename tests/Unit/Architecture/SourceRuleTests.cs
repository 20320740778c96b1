using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Rules about the node's source code that references between projects cannot express.</summary>
public sealed partial class SourceRuleTests
{
    /// <summary>The beginnings of the paths whose code runs in the simulator.</summary>
    private static readonly string[] Simulated =
    [
        .. Within("Node", "Storage/ Engine/ Database/ Upgrades/ Cluster/ Lanes/ Repair/ Requests/"),
        .. Within("Node/Machine", "Disk/ Clock.cs Deadline.cs"),
        .. Within("Node/Backups", "Archive/ArchiveRoom.cs Archive/LogArchiving.cs CopyWatch.cs DatabaseBackups.cs TimelineGuard.cs"),
        .. Within("Node/Backups", "TransferFolder.cs"),
        .. Within("Master", "DatabaseLoader.cs DatabaseMoves.cs MasterRole.cs TemplateCopies.cs"),
        .. Within("Node/Host", "ClusterNode.cs LaneHost.cs NodeFiles.cs NodeMonitor.cs Peer Replica Write"),
    ];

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
    public void Only_Platform_depends_on_the_operating_system() =>
        SourceFiles()
            .Where(file => !file.IsIn("Node/Machine/Platform/") && PlatformCalls().IsMatch(File.ReadAllText(file.Path)))
            .Select(file => file.Name)
            .Should()
            .BeEmpty();

    /// <summary>
    /// Such calls would make a simulation differ from run to run (docs/testing.md). Not a list of banned symbols, because many calls are
    /// wrong only with certain arguments.
    /// </summary>
    [Fact]
    public void The_replica_gets_threads_clocks_and_random_numbers_only_from_its_runtime() =>
        SourceFiles()
            .Where(file => file.IsIn(Simulated))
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

    /// <summary>A file that grows around the account could fill the disk. See docs/design/resources.md.</summary>
    [Fact]
    public void Files_are_written_through_the_account_of_their_disk() =>
        SourceFiles()
            .Where(file => !file.IsIn("Tools/", "Node/Machine/Disk/", "Node/Machine/Platform/"))
            .Where(file => FileWrites().IsMatch(Comments().Replace(File.ReadAllText(file.Path), "")))
            .Select(file => Path.GetFileNameWithoutExtension(file.Path))
            .Should()
            .BeEquivalentTo([.. CountedWriters, .. HarmlessWriters]);

    [Fact]
    public void Types_of_the_node_are_internal() =>
        NodeAssemblies
            .All.SelectMany(assembly => assembly.GetExportedTypes())
            .Should()
            .BeEmpty("applications use the node through DistDb.Hosting");

    [Fact]
    public void The_node_does_not_need_the_AWS_SDK() =>
        NodeAssemblies
            .All.SelectMany(assembly => assembly.GetReferencedAssemblies())
            .Should()
            .NotContain(name => name.Name!.StartsWith("AWSSDK", StringComparison.Ordinal), "only applications with DistDb.S3 contain it");

    private static IEnumerable<string> Within(string folder, string names) => names.Split(' ').Select(name => $"{folder}/{name}");

    private static IEnumerable<SourceFile> SourceFiles() =>
        from top in Tops
        from path in Directory.EnumerateFiles(Path.Combine(Root, top), "*.cs", SearchOption.AllDirectories)
        where !path.Contains("node_modules", StringComparison.Ordinal)
        select new SourceFile(path, Path.GetRelativePath(Root, path).Replace('\\', '/'));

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

    /// <summary>A file with its absolute path, and its name within the repository.</summary>
    private sealed record SourceFile(string Path, string Name)
    {
        public bool IsIn(params string[] places) => places.Any(place => Name.StartsWith(place, StringComparison.Ordinal));
    }
}
