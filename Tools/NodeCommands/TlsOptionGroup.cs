using System.CommandLine;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for this node's certificate and the CAs that it trusts.</summary>
internal sealed class TlsOptionGroup
{
    private readonly Option<string> _certificate = SettingOption.Create(
        "--cert",
        "",
        "PEM file with this node's certificate, followed by any intermediate certificates. With --cert and "
            + "--key, the node uses only https, for clients and peers."
    );

    private readonly Option<string> _key = SettingOption.Create("--key", "", "PEM file with the private key of the certificate.");

    private readonly Option<string> _ca = SettingOption.Create(
        "--ca",
        "",
        "PEM file with the CAs to trust for the other nodes' certificates. Default: the operating system's CAs."
    );

    private readonly Option<bool> _allowHttp = SettingOption.Create(
        "--allow-http",
        false,
        "Listen on an address other than loopback without TLS, so that tokens and data cross the network unencrypted."
    );

    public IEnumerable<Option> All => [_certificate, _key, _ca, _allowHttp];

    /// <exception cref="SettingsException">Other machines can reach a node without a certificate, and no option allows that.</exception>
    public void RequireEncryption(ParseResult parsed, TlsFiles files, NodeLocation location)
    {
        if (!location.IsLoopback && files.Certificate is null && !parsed.GetValue(_allowHttp))
        {
            throw new SettingsException(
                $"Listening on \"{location.Host}\" without TLS would send tokens and data over the network unencrypted. Add --cert and "
                    + "--key; or, if you trust the network, add --allow-http (DISTDB_ALLOW_HTTP=true)."
            );
        }
    }

    /// <summary>Reads the paths of the files, but not the files.</summary>
    /// <exception cref="SettingsException">Only one of certificate and key is set.</exception>
    public TlsFiles ReadFiles(ParseResult parsed)
    {
        var files = new TlsFiles(FullPath(_certificate), FullPath(_key), FullPath(_ca));
        return (files.Certificate, files.Key) switch
        {
            ({ }, null) => throw new SettingsException($"--cert is {files.Certificate}, but its private key is missing: add --key."),
            (null, { }) => throw new SettingsException($"--key is {files.Key}, but its certificate is missing: add --cert."),
            _ => files,
        };

        string? FullPath(Option<string> option) => parsed.GetValue(option) is { Length: > 0 } path ? Path.GetFullPath(path) : null;
    }

    /// <summary>The URL scheme of a node with these files.</summary>
    public static string SchemeOf(TlsFiles files) => files.Certificate is null ? Uri.UriSchemeHttp : Uri.UriSchemeHttps;

    /// <summary>Loads the files of a node.</summary>
    /// <exception cref="SettingsException">A file is invalid, or does not match the node's address.</exception>
    public static TlsMaterial Load(TlsFiles files, NodeLocation location)
    {
        // This node's address, which other nodes and clients use, must match its own protocol. Other nodes may use either one, because
        // a cluster is switched to TLS node by node.
        var own = location.Addresses[location.Id];
        var scheme = SchemeOf(files);
        if (own.Scheme != scheme)
        {
            throw new SettingsException(
                $"In --peers or --advertise, the address of this node ({location.Id}) is {own.GetLeftPart(UriPartial.Authority)}, "
                    + $"but {(files.Certificate is null ? "without --cert and --key" : "with a certificate")} it uses "
                    + $"{scheme}."
            );
        }

        try
        {
            return TlsMaterial.Load(files, own.Host);
        }
        catch (InvalidDataException e)
        {
            throw new SettingsException(e.Message);
        }
    }
}
