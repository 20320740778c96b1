namespace DistDb.Node.Api.Status;

/// <summary>The part of a node's settings that its <see cref="MachineStatus"/> reports.</summary>
/// <param name="Common">See <see cref="MachineStatus.Settings"/>.</param>
/// <param name="IsOnNetwork">See <see cref="MachineStatus.IsOnNetwork"/>.</param>
/// <param name="HasBackupKey">See <see cref="MachineStatus.HasBackupKey"/>.</param>
/// <param name="SecretFiles">The paths of the files with the node's secrets and private keys.</param>
internal sealed record MachineSettings(
    IReadOnlyDictionary<string, string> Common,
    bool IsOnNetwork,
    bool HasBackupKey,
    IReadOnlyList<string> SecretFiles
);
