using System.Globalization;
using System.Text.Json.Serialization;
using DistDb.Node.Backups;
using DistDb.Node.Machine.Settings;

namespace DistDb.Tools.Backup;

/// <summary>A completed backup.</summary>
/// <param name="File">The full path of the file.</param>
/// <param name="Index">Log index of the backup: it contains exactly the entries up to this one.</param>
internal sealed record BackupResult(string File, long Bytes, long Index)
{
    /// <summary>The databases that an archive of all lacks, as text; null if it is complete.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Gaps { get; init; }

    public string Describe() =>
        string.Create(CultureInfo.InvariantCulture, $"Saved {File} ({Units.Size(Bytes)}, verified), as of log entry {Index}.");
}

/// <summary>JSON output of the backup, restore and import tools.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(BackupResult))]
[JsonSerializable(typeof(BackupCheckReport))]
internal sealed partial class BackupJsonContext : JsonSerializerContext;
