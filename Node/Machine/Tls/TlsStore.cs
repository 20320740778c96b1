namespace DistDb.Node.Machine.Tls;

/// <summary>
/// The current <see cref="TlsMaterial"/>. Checks the files every second, and loads changes once they are the same in two successive checks,
/// because a certificate and its key are rarely replaced at the same time. Invalid files are ignored. Changes apply to new connections;
/// existing ones are not affected.
/// </summary>
internal sealed partial class TlsStore : BackgroundService
{
    private static readonly TimeSpan _lookEvery = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Connections between nodes outlive their certificate, so without a warning, an expired one would be noticed only when a connection
    /// breaks.
    /// </summary>
    private static readonly TimeSpan _warnBefore = TimeSpan.FromDays(7);

    private readonly ILogger<TlsStore> _logger;
    private volatile TlsMaterial _current;
    private (PemTexts? Texts, string? Fault) _seen;
    private string? _fault;
    private DateTimeOffset _warnedAt;

    /// <param name="initial">The files as loaded at the start.</param>
    public TlsStore(TlsMaterial initial, ILogger<TlsStore> logger) => (_current, _logger) = (initial, logger);

    /// <summary>The certificate and trust for new connections. Thread safe.</summary>
    public TlsMaterial Current => _current;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (_current.Files == TlsFiles.None)
        {
            return;
        }

        using var timer = new PeriodicTimer(_lookEvery);
        try
        {
            do
            {
                Look();
                WarnIfExpiring(DateTimeOffset.UtcNow);
            } while (await timer.WaitForNextTickAsync(stoppingToken));
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The node is stopping.
        }
    }

    /// <summary>Checks the files once.</summary>
    internal void Look()
    {
        var seen = Read();
        var hasSettled = seen == _seen;
        _seen = seen;
        if (seen.Texts == _current.Texts)
        {
            _fault = null;
        }
        else if (hasSettled)
        {
            Take(seen.Texts, seen.Fault);
        }
    }

    /// <summary>Logs a warning once a day if the certificate expires soon.</summary>
    internal void WarnIfExpiring(DateTimeOffset now)
    {
        if (_current.ExpiresAt is { } end && end - now < _warnBefore && now - _warnedAt >= TimeSpan.FromDays(1))
        {
            _warnedAt = now;
            LogEnd(_current.Files.Certificate!, end.UtcDateTime);
        }
    }

    private (PemTexts? Texts, string? Fault) Read()
    {
        try
        {
            return (_current.Files.Read(), null);
        }
        catch (InvalidDataException e)
        {
            return (null, e.Message);
        }
    }

    private void Take(PemTexts? texts, string? fault)
    {
        try
        {
            _current = TlsMaterial.Load(_current.Files, texts ?? throw new InvalidDataException(fault), _current.Host);
            _fault = null;
            var description = string.Join(" and ", _current.Describe());
            LogTaken(description);
        }
        catch (InvalidDataException e) when (e.Message == _fault)
        {
            // Already logged.
        }
        catch (InvalidDataException e)
        {
            _fault = e.Message;
            LogKept(e.Message);
        }
    }

    [LoggerMessage(EventId = 701, Level = LogLevel.Information, Message = "The TLS files have changed; new connections use {Description}.")]
    private partial void LogTaken(string description);

    [LoggerMessage(
        EventId = 702,
        Level = LogLevel.Error,
        Message = "The TLS files have changed but cannot be used: {Fault} The previous certificate remains in use."
    )]
    private partial void LogKept(string fault);

    [LoggerMessage(
        EventId = 703,
        Level = LogLevel.Warning,
        Message = "The certificate in {Path} expires at {End:u}; after that, peers and clients will reject it. Replace the "
            + "certificate and its key; no restart is required."
    )]
    private partial void LogEnd(string path, DateTime end);
}
