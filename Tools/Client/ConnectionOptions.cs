using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tools.Client;

/// <summary>
/// Options common to all tools: how to reach the cluster and the output format. Each has an environment variable, which the command line
/// overrides.
/// </summary>
internal sealed partial class ConnectionOptions
{
    /// <summary>Highest valid port number.</summary>
    private const int PortMax = 65_535;

    private const int DefaultPort = 8080;

    private readonly Option<string?> _url = new("--url")
    {
        Description =
            "Address of any node, such as 127.0.0.1:8081 or https://db0.example.org:8080, or several separated by commas; the tool "
            + "finds the others [DISTDB_URL; default: --host and --base-port]",
        HelpName = "url",
        DefaultValueFactory = _ => Environment("DISTDB_URL"),
        Validators = { CheckUrls },
    };

    private readonly Option<string> _host = new("--host")
    {
        Description = "Host of the nodes, if --url is not given [DISTDB_HOST]",
        HelpName = "host",
        DefaultValueFactory = _ => Environment("DISTDB_HOST") ?? "127.0.0.1",
    };

    private readonly Option<int> _basePort = IntegerOption.Create(
        "--base-port",
        "Port of node 0, unless --url has a scheme or a port [DISTDB_BASE_PORT]",
        "port",
        DefaultPort,
        1,
        PortMax,
        "DISTDB_BASE_PORT"
    );

    private readonly Option<int> _timeout = IntegerOption.Create("--timeout", "Request timeout in seconds", "seconds", 30, 1, 86_400);

    private readonly Option<string?> _tokenFile = new("--token-file")
    {
        Description = "File with the access token, if the cluster requires one [DISTDB_TOKEN_FILE, or the token itself in DISTDB_TOKEN]",
        HelpName = "file",
        DefaultValueFactory = _ => Environment("DISTDB_TOKEN_FILE"),
    };

    private readonly Option<string?> _ca = new("--ca")
    {
        Description =
            "PEM file with the CAs to trust, instead of the operating system's; selects https, unless --url has http:// [DISTDB_CA]",
        HelpName = "file",
        DefaultValueFactory = _ => Environment("DISTDB_CA"),
    };

    private readonly Option<bool> _json = new("--json") { Description = "Print JSON" };

    private readonly Option<bool> _csv = new("--csv") { Description = "Print CSV with a header line" };

    /// <param name="hasTable">Whether the output is a single table, so that <c>--csv</c> is available.</param>
    public void AddTo(Command command, bool hasTable = false)
    {
        AddWithoutFormatTo(command);
        command.Add(_json);
        if (hasTable)
        {
            command.Add(_csv);
            command.Validators.Add(result =>
            {
                if (result.GetValue(_json) && result.GetValue(_csv))
                {
                    result.AddError("Use either --json or --csv.");
                }
            });
        }
    }

    /// <summary>Adds the options to a command that has no output of its own.</summary>
    public void AddWithoutFormatTo(Command command) => command.Add("Connection", [_url, _host, _basePort, _ca, _tokenFile, _timeout]);

    /// <summary>The full path of the file with the CAs; null without one.</summary>
    public string? ReadCaPath(ParseResult parsed) => parsed.GetValue(_ca) is { Length: > 0 } file ? Path.GetFullPath(file) : null;

    public ConnectionSettings Read(ParseResult parsed) =>
        new(
            // With DISTDB_URL of a production cluster, "--base-port 9000" must still mean this machine.
            !IsGiven(parsed, _url) && (IsGiven(parsed, _host) || IsGiven(parsed, _basePort))
                ? []
                : ReadUrls(parsed.GetValue(_url), usesTls: ReadCaPath(parsed) is not null, parsed.GetValue(_basePort)),
            Reachable(parsed.GetValue(_host)!),
            parsed.GetValue(_basePort),
            TimeSpan.FromSeconds(parsed.GetValue(_timeout)),
            parsed.GetValue(_json),
            ReadToken(parsed.GetValue(_tokenFile)),
            ReadTrust(parsed.GetValue(_ca))
        )
        {
            Csv = parsed.GetValue(_csv),
            IsTimeoutGiven = IsGiven(parsed, _timeout),
            Notes = parsed.InvocationConfiguration.Error,
        };

    /// <summary>Parses a node's address; reports an error if it is invalid.</summary>
    internal static Uri? ParseUrl(ArgumentResult result, string text) => Parse(result, text, NodeAddress.Parse);

    internal static CertificateTrust? ReadTrust(string? file)
    {
        try
        {
            return file is { Length: > 0 } ? CertificateTrust.Read(file) : null;
        }
        catch (InvalidDataException e)
        {
            throw new ToolException(e.Message, ExitCode.WrongUsage);
        }
    }

    /// <summary>
    /// Reads the token from a file or the environment. There is no option for the token itself, because every user of the machine can see
    /// command lines (docs/design/security.md).
    /// </summary>
    internal static string? ReadToken(string? file, string variable = "DISTDB_TOKEN")
    {
        try
        {
            return file is { Length: > 0 } ? BearerToken.Parse(File.ReadAllText(file), file)
                : Environment(variable) is { } token ? BearerToken.Parse(token, variable)
                : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new ToolException(e.Message, ExitCode.WrongUsage);
        }
    }

    /// <summary>Parses addresses that are separated by commas, and may have the short forms <c>db0:8080</c> and <c>db0</c>.</summary>
    /// <param name="list">The value of an option, or null if the option was not given.</param>
    /// <param name="usesTls">Whether the short forms mean https.</param>
    /// <param name="port">The port for a host that has neither a scheme nor a port.</param>
    /// <exception cref="ToolException">An address is invalid.</exception>
    internal static Uri[] ReadUrls(string? list, bool usesTls, int port = DefaultPort)
    {
        if (list is null)
        {
            return [];
        }

        var scheme = usesTls ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;
        var addresses = NodeAddress.Split(list).Select(text => Complete(text, scheme, port));
        try
        {
            return NodeAddress.ParseList(string.Join(',', addresses));
        }
        catch (FormatException e)
        {
            throw new ToolException(e.Message, ExitCode.WrongUsage);
        }
    }

    /// <summary>Reports invalid addresses like other usage errors. Their scheme is not known yet, but does not affect that.</summary>
    internal static void CheckUrls(OptionResult result)
    {
        foreach (var text in result.Tokens.SelectMany(token => NodeAddress.Split(token.Value)))
        {
            _ = Parse(result, Complete(text, Uri.UriSchemeHttp, DefaultPort), NodeAddress.Parse);
        }
    }

    private static string Complete(string address, string scheme, int port) =>
        HostAndPort().IsMatch(address) ? $"{scheme}://{address}"
        // A number is probably a port, but would be read as an IP address: 8080 as 0.0.31.144.
        : Uri.CheckHostName(address) != UriHostNameType.Unknown && !address.All(char.IsAsciiDigit) ? $"{scheme}://{address}:{port}"
        : address;

    [GeneratedRegex("^[^/]+:[0-9]+(/|$)")]
    private static partial Regex HostAndPort();

    private static T? Parse<T>(SymbolResult result, string text, Func<string, T> parse)
        where T : class
    {
        try
        {
            return parse(text);
        }
        catch (FormatException e)
        {
            result.AddError(e.Message);
            return null;
        }
    }

    private static bool IsGiven(ParseResult parsed, Option option) => parsed.GetResult(option) is { Implicit: false };

    private static string? Environment(string name) =>
        System.Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    /// <summary>Replaces a wildcard address with this machine's.</summary>
    private static string Reachable(string host) =>
        host switch
        {
            "*" or "+" or "0.0.0.0" => "127.0.0.1",
            "::" or "[::]" => "[::1]",
            _ when host.Contains(':', StringComparison.Ordinal) && host[0] != '[' => $"[{host}]",
            _ => host,
        };
}

/// <summary>The values of <see cref="ConnectionOptions"/>.</summary>
/// <param name="Urls">Node addresses given by the user; empty for the default ports.</param>
/// <param name="Host">Host of nodes that are addressed by port.</param>
/// <param name="BasePort">The port of node 0.</param>
internal sealed record ConnectionSettings(
    IReadOnlyList<Uri> Urls,
    string Host,
    int BasePort,
    TimeSpan Timeout,
    bool Json,
    string? Token,
    CertificateTrust? Trust
)
{
    /// <summary>Number of ports to try: if node 0 is down, any other node can describe the cluster.</summary>
    private const int PortsTried = 5;

    public bool Csv { get; init; }

    public bool IsTimeoutGiven { get; init; }

    /// <summary>Receives remarks for the user.</summary>
    public TextWriter Notes { get; init; } = TextWriter.Null;

    /// <summary>The time limit to ask for if statements can take long: the user's, or else the given one.</summary>
    public TimeSpan TimeoutOr(TimeSpan byDefault) => IsTimeoutGiven ? Timeout : byDefault;

    /// <summary>
    /// The default address of a node on a single machine: base port plus ID. Uses https if the user specified a CA, because falling back to
    /// http would not be safe.
    /// </summary>
    public Uri NodeAt(int id) => new UriBuilder(Trust is null ? Uri.UriSchemeHttp : Uri.UriSchemeHttps, Host, BasePort + id).Uri;

    /// <param name="atLeast">Minimum timeout, for slow requests.</param>
    public ClusterClient Connect(TimeSpan atLeast = default) => new(Timeout > atLeast ? Timeout : atLeast, Token, Trust, Urls);

    /// <summary>
    /// Returns the first node that responds, from the addresses given by the user or, without any, the default ports. A node that is in no
    /// cluster yet is skipped unless all are, because it knows neither the data nor the tokens.
    /// </summary>
    /// <exception cref="NodeFailure">No node responded; this is the first node's error.</exception>
    public async Task<Uri> FindNodeAsync(CancellationToken cancellation)
    {
        using var client = Connect();
        List<Uri> candidates = Urls.Count > 0 ? [.. Urls] : [.. Enumerable.Range(0, PortsTried).Select(NodeAt)];
        List<Uri> waiting = [];
        try
        {
            do
            {
                var (node, isFormed) = await client.FailOverAsync(
                    [.. candidates],
                    TimeSpan.Zero,
                    n => client.IsInClusterAsync(n, cancellation),
                    mayWrite: false,
                    cancellation
                );
                if (isFormed)
                {
                    waiting.ForEach(skipped =>
                        Notes.WriteLine($"distdb: Skipped {skipped.Authority}, which is not part of a cluster yet.")
                    );
                    return node;
                }

                waiting.Add(node);
                candidates.RemoveRange(0, candidates.IndexOf(node) is >= 0 and var position ? position + 1 : candidates.Count);
            } while (candidates.Count > 0);
        }
        catch (NodeFailure) when (waiting.Count > 0)
        {
            // No other node responds, and the one that waits can at least say why it does.
        }

        return waiting[0];
    }
}
