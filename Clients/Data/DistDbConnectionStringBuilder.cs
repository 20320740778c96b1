using System.Collections;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Parses and builds connection strings such as <c>Servers=http://a:8080,http://b:8081;Database=main;Token=...;Consistency=strong</c>.
/// Unknown keywords are rejected.
/// </summary>
[SuppressMessage("Naming", "CA1710:Identifiers should have correct suffix", Justification = "The framework's base class sets the name.")]
public sealed class DistDbConnectionStringBuilder : DbConnectionStringBuilder
{
    private const string ServersKey = "Servers";
    private const string DatabaseKey = "Database";
    private const string TokenKey = "Token";
    private const string ConsistencyKey = "Consistency";
    private const string CaKey = "Ca";
    private const string TimeoutKey = "Command Timeout";
    private const string ModeKey = "Transaction Mode";
    private const string ForeignKeysKey = "Foreign Keys";
    private const string OfflineKey = "Offline";
    private const string TrustedKey = "Trusted Servers";
    private const string DowngradeKey = "Allow Downgrade";
    private const string UtcKey = "Accept UTC";

    private const int TimeoutDefault = 30;

    private static readonly string[] _keys =
    [
        ServersKey,
        DatabaseKey,
        TokenKey,
        ConsistencyKey,
        CaKey,
        TimeoutKey,
        ModeKey,
        ForeignKeysKey,
        OfflineKey,
        TrustedKey,
        DowngradeKey,
        UtcKey,
    ];

    private static readonly Dictionary<string, string> _names = new(_keys.ToDictionary(key => key), StringComparer.OrdinalIgnoreCase)
    {
        ["Server"] = ServersKey,
        ["Data Source"] = ServersKey,
        ["DataSource"] = ServersKey,
        ["Initial Catalog"] = DatabaseKey,
        ["CommandTimeout"] = TimeoutKey,
        ["Default Timeout"] = TimeoutKey,
        ["TransactionMode"] = ModeKey,
        ["TrustedServers"] = TrustedKey,
        ["AllowDowngrade"] = DowngradeKey,
        ["AcceptUtc"] = UtcKey,
    };

    /// <summary>Creates a connection string with default values.</summary>
    public DistDbConnectionStringBuilder() { }

    /// <summary>Parses a connection string.</summary>
    /// <exception cref="ArgumentException">A keyword is unknown, or its value is invalid.</exception>
    public DistDbConnectionStringBuilder(string? connectionString) => ConnectionString = connectionString ?? "";

    /// <summary>
    /// Comma-separated base addresses of nodes: <c>http://a:8080,http://b:8081</c>. The first one is tried first; specify several for
    /// failover. Default: <c>http://localhost:8080</c>.
    /// </summary>
    public string Servers
    {
        get => Text(ServersKey) ?? "http://localhost:8080";
        set => this[ServersKey] = value;
    }

    /// <summary>The database. Default: <c>main</c>.</summary>
    public string Database
    {
        get => Text(DatabaseKey) ?? "main";
        set => this[DatabaseKey] = value;
    }

    /// <summary>The bearer token; null for none.</summary>
    public string? Token
    {
        get => Text(TokenKey);
        set => this[TokenKey] = value;
    }

    /// <summary>
    /// The consistency of reads, and of the snapshots of transactions. Default: <see cref="DistDbConsistency.Leased"/>, because the
    /// instances of an application expect to see each other's commits; with <see cref="Offline"/>, <see cref="DistDbConsistency.Local"/>.
    /// </summary>
    public DistDbConsistency Consistency
    {
        get =>
            Text(ConsistencyKey) is { } text ? Enum.Parse<DistDbConsistency>(text, ignoreCase: true)
            : Offline ? DistDbConsistency.Local
            : DistDbConsistency.Leased;
        set => this[ConsistencyKey] = value.ToString();
    }

    /// <summary>A PEM file with the only trusted CAs; null for the operating system's.</summary>
    public string? Ca
    {
        get => Text(CaKey);
        set => this[CaKey] = value;
    }

    /// <summary>Command timeout in seconds for all attempts on all nodes; 0 for no limit. Default: 30.</summary>
    public int CommandTimeout
    {
        get => Text(TimeoutKey) is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : TimeoutDefault;
        set => this[TimeoutKey] = value;
    }

    /// <summary>
    /// The mode of transactions that are begun without one: <see cref="DistDbTransactionMode.Immediate"/> (default) or
    /// <see cref="DistDbTransactionMode.Concurrent"/>.
    /// </summary>
    public DistDbTransactionMode TransactionMode
    {
        get => Text(ModeKey) is { } text ? Enum.Parse<DistDbTransactionMode>(text, ignoreCase: true) : DistDbTransactionMode.Immediate;
        set => this[ModeKey] = value.ToString();
    }

    /// <summary>
    /// False begins like <c>PRAGMA foreign_keys = OFF</c>. With true, opening a connection fails if the database was created without
    /// foreign keys. By default, they are enforced if the database has them.
    /// </summary>
    public bool ForeignKeys
    {
        get => Text(ForeignKeysKey) is not { } text || bool.Parse(text);
        set => this[ForeignKeysKey] = value;
    }

    /// <summary>
    /// Whether commands outside of transactions, including <c>SaveChanges</c>, work without a majority: writes then wait in the node's
    /// outbox (<see cref="DistDbOutbox"/>), and reads see them unless they are strong. Requires a single server. Default: false.
    /// </summary>
    public bool Offline
    {
        get => Text(OfflineKey) is { } text && bool.Parse(text);
        set => this[OfflineKey] = value;
    }

    /// <summary>
    /// Comma-separated base addresses of the nodes of other clusters. If a database has moved to one of them (<c>distdb move</c>), its
    /// commands and the token are sent there. Null to follow no database, so that its commands fail with the code <c>moved</c>.
    /// </summary>
    public string? TrustedServers
    {
        get => Text(TrustedKey);
        set => this[TrustedKey] = value;
    }

    /// <summary>
    /// Whether <see cref="TrustedServers"/> may have plain http although <see cref="Servers"/> have https. After a move, the token and the
    /// data are then not encrypted. Default: false.
    /// </summary>
    public bool AllowDowngrade
    {
        get => Text(DowngradeKey) is { } text && bool.Parse(text);
        set => this[DowngradeKey] = value;
    }

    /// <summary>
    /// Whether SQL may use the modifiers <c>'localtime'</c> and <c>'utc'</c> although this process is not in UTC. They convert nothing,
    /// because nodes use UTC, so by default such statements fail. That includes <c>DateTime.Now</c> in a query of EF Core. Default: false.
    /// </summary>
    public bool AcceptUtc
    {
        get => Text(UtcKey) is { } text && bool.Parse(text);
        set => this[UtcKey] = value;
    }

    /// <inheritdoc/>
    public override ICollection Keys => _keys;

    /// <inheritdoc/>
    public override ICollection Values => _keys.Select(key => this[key]).ToArray();

    /// <inheritdoc/>
    public override bool IsFixedSize => true;

    /// <inheritdoc/>
    [AllowNull]
    public override object this[string keyword]
    {
        get =>
            Name(keyword) switch
            {
                ServersKey => Servers,
                DatabaseKey => Database,
                TokenKey => Token!,
                ConsistencyKey => Consistency,
                CaKey => Ca!,
                ModeKey => TransactionMode,
                ForeignKeysKey => ForeignKeys,
                OfflineKey => Offline,
                TrustedKey => TrustedServers!,
                DowngradeKey => AllowDowngrade,
                UtcKey => AcceptUtc,
                _ => CommandTimeout,
            };
        set
        {
            var name = Name(keyword);
            var text = Convert.ToString(value, CultureInfo.InvariantCulture);
            if (string.IsNullOrWhiteSpace(text))
            {
                base.Remove(name);
                return;
            }

            Check(name, text);
            base[name] = text;
        }
    }

    /// <inheritdoc/>
    public override bool ContainsKey(string keyword) => _names.ContainsKey(keyword);

    /// <inheritdoc/>
    public override bool ShouldSerialize(string keyword) => _names.TryGetValue(keyword, out var name) && base.ShouldSerialize(name);

    /// <inheritdoc/>
    public override bool Remove(string keyword) => _names.TryGetValue(keyword, out var name) && base.Remove(name);

    /// <inheritdoc/>
    public override bool TryGetValue(string keyword, [NotNullWhen(true)] out object? value)
    {
        value = _names.ContainsKey(keyword) ? this[keyword] : null;
        return value is not null;
    }

    /// <summary>The parsed addresses, each with a scheme and a host.</summary>
    internal Uri[] ServerAddresses => ReadServers(ServersKey, Servers);

    /// <summary>Whether <see cref="ForeignKeys"/> is set to true, as opposed to being true by default.</summary>
    internal bool DemandsForeignKeys => Text(ForeignKeysKey) is not null && ForeignKeys;

    internal Uri[] TrustedAddresses => TrustedServers is { } text ? ReadServers(TrustedKey, text) : [];

    /// <summary>Checks the combination of the keywords. Another node would neither see the outbox nor know the ids of its writes.</summary>
    /// <exception cref="ArgumentException">It is invalid.</exception>
    internal void Validate()
    {
        if (Offline && ServerAddresses.Length > 1)
        {
            throw new ArgumentException(
                $"The connection string's \"{OfflineKey}\" needs a single address in \"{ServersKey}\", as each node has its own outbox."
            );
        }

        if (!AllowDowngrade && TrustedAddresses is [var trusted, ..] && NodeAddress.IsDowngrade(ServerAddresses[0], trusted))
        {
            throw new ArgumentException(
                $"The connection string's \"{ServersKey}\" use https, but its \"{TrustedKey}\" use http, so the token would be sent to "
                    + $"them in plain text. Use https, or add \"{DowngradeKey}=true\"."
            );
        }
    }

    private string? Text(string key) => base.TryGetValue(key, out var value) ? (string)value : null;

    private static string Name(string keyword) =>
        _names.TryGetValue(keyword, out var name)
            ? name
            : throw new ArgumentException(
                $"The connection string's keyword \"{keyword}\" is unknown. Supported keywords: {string.Join(", ", _keys)}.",
                nameof(keyword)
            );

    private static void Check(string name, string text)
    {
        switch (name)
        {
            case ServersKey or TrustedKey:
                _ = ReadServers(name, text);
                break;
            case ConsistencyKey when !Enum.TryParse<DistDbConsistency>(text, ignoreCase: true, out var level) || !Enum.IsDefined(level):
                throw new ArgumentException($"The connection string's \"{ConsistencyKey}\" is \"{text}\"; use local, leased or strong.");
            case ModeKey when text.ToUpperInvariant() is not ("IMMEDIATE" or "CONCURRENT"):
                throw new ArgumentException($"The connection string's \"{ModeKey}\" is \"{text}\"; use immediate or concurrent.");
            case ForeignKeysKey or OfflineKey or DowngradeKey or UtcKey when !bool.TryParse(text, out _):
                throw new ArgumentException($"The connection string's \"{name}\" is \"{text}\"; use true or false.");
            case TimeoutKey when !int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out _):
                throw new ArgumentException(
                    $"The connection string's \"{TimeoutKey}\" is \"{text}\"; use a number of seconds, or 0 for no limit."
                );
        }
    }

    private static Uri[] ReadServers(string key, string text)
    {
        try
        {
            return NodeAddress.ParseList(text);
        }
        catch (FormatException e)
        {
            throw new ArgumentException($"The connection string's \"{key}\" is invalid. {e.Message}", e);
        }
    }
}
