using System.CommandLine;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Storage;

namespace DistDb.Tools.NodeCommands;

/// <summary>
/// The options for the cluster secret and the first token. Both are read from files, because other users can see a command line.
/// </summary>
internal sealed class SecretOptionGroup
{
    private const string SecretVariable = "DISTDB_CLUSTER_SECRET";
    private const string TokenVariable = "DISTDB_TOKEN";

    private readonly Option<string> _secretFile = SettingOption.Create(
        "--cluster-secret-file",
        "",
        "File with the secret shared by all nodes. Default: DISTDB_CLUSTER_SECRET, else <data>/cluster.secret, "
            + "created at the first start."
    );

    private readonly Option<string> _tokenFile = SettingOption.Create(
        "--token-file",
        "",
        "File with the initial admin token, used if the cluster has no tokens. Default: DISTDB_TOKEN. If neither is set, a single node "
            + "that other machines can reach generates a token and prints it."
    );

    public IEnumerable<Option> All => [_secretFile, _tokenFile];

    /// <summary>
    /// Reads both secrets. Creates the cluster secret if there is none, so this must be called after all other settings were checked.
    /// </summary>
    /// <exception cref="SettingsException">A secret is invalid, or missing although other machines can access the node.</exception>
    public NodeSecrets Read(ParseResult parsed, NodeLocation location, bool isJoining)
    {
        var secretFile = parsed.GetValue(_secretFile)!;
        var (token, tokenSource) = ReadToken(parsed.GetValue(_tokenFile)!);
        var isAlone = location.IsAlone && !isJoining;
        if (!location.IsLoopback && !isAlone)
        {
            RequireSecrets(
                location.Host,
                secretFile.Length > 0 || Environment.GetEnvironmentVariable(SecretVariable) is { Length: > 0 },
                token is not null || isJoining || NodeFolder.HasLog(location.DataFolder, location.Id)
            );
        }

        var ownPath = ClusterSecret.PathIn(location.DataFolder);
        var hadOwn = File.Exists(ownPath);
        var (secrets, path) = ReadSecret(secretFile, location.DataFolder);
        var generates = !location.IsLoopback && isAlone && token is null;
        return new(secrets, path ?? SecretVariable, generates ? BearerToken.Create() : token, tokenSource)
        {
            ClusterSecretFile = path,
            IsClusterSecretNew = path == ownPath && !hadOwn,
            IsTokenGenerated = generates,
        };
    }

    /// <summary>Requires a secret and a token, because all nodes need the same ones (docs/design/security.md).</summary>
    private static void RequireSecrets(string host, bool hasSecret, bool mayHaveToken)
    {
        if (!hasSecret || !mayHaveToken)
        {
            string?[] missing =
            [
                hasSecret ? null : "a cluster secret (--cluster-secret-file, or DISTDB_CLUSTER_SECRET)",
                mayHaveToken ? null : "an initial token (--token-file, or DISTDB_TOKEN)",
            ];
            throw new SettingsException(
                $"Listening on \"{host}\", which is accessible from other machines, requires "
                    + $"{string.Join(" and ", missing.OfType<string>())}. To generate one: openssl rand -hex 32"
            );
        }
    }

    private static (string? Token, string? Source) ReadToken(string file)
    {
        try
        {
            return file.Length > 0 ? (BearerToken.Parse(File.ReadAllText(file), file), Path.GetFullPath(file))
                : Environment.GetEnvironmentVariable(TokenVariable) is { Length: > 0 } given
                    ? (BearerToken.Parse(given, TokenVariable), TokenVariable)
                : (null, null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new SettingsException(e.Message);
        }
    }

    private static (IReadOnlyList<byte[]> Secrets, string? File) ReadSecret(string file, string dataFolder)
    {
        try
        {
            if (file.Length > 0)
            {
                return (ClusterSecret.ReadFile(file), Path.GetFullPath(file));
            }

            return Environment.GetEnvironmentVariable(SecretVariable) is { Length: > 0 } given
                ? (ClusterSecret.Parse(given, SecretVariable), null)
                : (ClusterSecret.ReadOrCreate(dataFolder), ClusterSecret.PathIn(dataFolder));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new SettingsException($"The cluster secret cannot be read: {e.Message}");
        }
    }
}
