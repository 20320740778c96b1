namespace DistDb.Node.Api.Status;

/// <summary>A node's machine and configuration, as far as they can cause problems. <see cref="ClusterDiagnosis"/> checks them.</summary>
internal sealed record MachineStatus
{
    /// <summary>The node's clock when it created this status, in UTC.</summary>
    public required DateTimeOffset Time { get; init; }

    /// <summary>Seconds by which the last applied entry's time is ahead of the voters' clocks; 0 if it is not.</summary>
    public double LogAheadS { get; init; }

    /// <summary>Free bytes on the disk with the node's files, without those that checkpoints will need; null if unknown.</summary>
    public required long? DiskFreeBytes { get; init; }

    /// <summary>The free bytes that the node keeps for its log. With less, it has no room for writes that add data.</summary>
    public long DiskReserveBytes { get; init; }

    /// <summary>The free bytes that the node keeps for its next backup in addition, because its archive is on this disk.</summary>
    public long DiskKeptBytes { get; init; }

    /// <summary>Whether the node waits for room to store or apply log entries.</summary>
    public bool IsDiskStalled { get; init; }

    /// <summary>Whether the node's disk has stopped completing its operations.</summary>
    public bool IsDiskHanging { get; init; }

    /// <summary>The size of the largest write-ahead log of a database.</summary>
    public long LargestWalBytes { get; init; }

    /// <summary>Average duration of the last disk syncs of the log in milliseconds; null if there were none since the start.</summary>
    public required double? LogSyncMs { get; init; }

    /// <summary>Open files of the process; null if unknown.</summary>
    public required long? OpenFiles { get; init; }

    /// <summary>Maximum number of open files; null if unknown or unlimited.</summary>
    public required long? OpenFilesMax { get; init; }

    /// <summary>When the node's certificate or one of its issuers expires, in UTC; null without TLS.</summary>
    public required DateTimeOffset? CertificateExpiresAt { get; init; }

    /// <summary>Total size of the node's databases.</summary>
    public long DatabaseBytes { get; init; }

    /// <summary>The node's values of the options that must be equal on all nodes that report them; null if unknown.</summary>
    public IReadOnlyDictionary<string, string>? Settings { get; init; }

    /// <summary>Whether the node listens on an address that other machines can reach.</summary>
    public bool IsOnNetwork { get; init; }

    /// <summary>Whether the node encrypts its scheduled backups or its archived log.</summary>
    public bool HasBackupKey { get; init; }

    /// <summary>The paths of the node's secrets that every user of its machine can read; null if unknown.</summary>
    public IReadOnlyList<string>? ReadableSecrets { get; init; }

    /// <summary>When the next token expires, in UTC; null if none will.</summary>
    public DateTimeOffset? TokenExpiresAt { get; init; }

    /// <summary>The number of tokens that have not expired; null if it is unknown.</summary>
    public int? ValidTokenCount { get; init; }
}
