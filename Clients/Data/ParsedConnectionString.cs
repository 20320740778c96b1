namespace DistDb.Data;

/// <summary>The values of a connection string. Applications create a connection for each request, so each string is parsed once.</summary>
internal sealed class ParsedConnectionString
{
    private static readonly ParseCache<ParsedConnectionString> _known = new(text => new(text));

    private ParsedConnectionString(string text)
    {
        var values = new DistDbConnectionStringBuilder(text);
        values.Validate();
        (Servers, Database, Token, Ca) = (values.ServerAddresses, values.Database, values.Token, values.Ca);
        (Consistency, CommandTimeout, TransactionMode) = (values.Consistency, values.CommandTimeout, values.TransactionMode);
        (ForeignKeys, Offline, AcceptUtc) = (values.ForeignKeys, values.Offline, values.AcceptUtc);
        MustConfirmForeignKeys = values.DemandsForeignKeys;
        TrustedServers = values.TrustedAddresses;
        values.Token = null;
        TextWithoutToken = Token is null ? text : values.ConnectionString;
    }

    /// <summary>The addresses of the nodes; do not modify them.</summary>
    public Uri[] Servers { get; }

    /// <summary>The addresses in <see cref="DistDbConnectionStringBuilder.TrustedServers"/>; do not modify them.</summary>
    public Uri[] TrustedServers { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.Database"/>
    public string Database { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.Token"/>
    public string? Token { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.Ca"/>
    public string? Ca { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.Consistency"/>
    public DistDbConsistency Consistency { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.CommandTimeout"/>
    public int CommandTimeout { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.TransactionMode"/>
    public DistDbTransactionMode TransactionMode { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.ForeignKeys"/>
    public bool ForeignKeys { get; }

    /// <summary>Whether it asks for foreign keys explicitly, and no connection has found yet that its database has them.</summary>
    public bool MustConfirmForeignKeys { get; set; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.AcceptUtc"/>
    public bool AcceptUtc { get; }

    /// <inheritdoc cref="DistDbConnectionStringBuilder.Offline"/>
    public bool Offline { get; }

    /// <summary>The connection string that an open connection shows.</summary>
    public string TextWithoutToken { get; }

    /// <summary>The process's state for these servers.</summary>
    /// <exception cref="ArgumentException">The CA file cannot be read.</exception>
    public Cluster Cluster => field ??= Cluster.Of(this);

    /// <summary>Parses a connection string.</summary>
    /// <exception cref="ArgumentException">It is invalid.</exception>
    public static ParsedConnectionString Of(string? text) => _known.Get(text ?? "");
}
