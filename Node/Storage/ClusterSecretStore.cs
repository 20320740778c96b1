namespace DistDb.Node.Storage;

/// <summary>
/// The current cluster secrets. If they come from a file, checks it every second. A change is loaded once it is the same in two successive
/// checks, because the file may be half written. An invalid file is reported and ignored.
/// </summary>
/// <param name="initial">The secrets at the start.</param>
/// <param name="path">Their file; null if they have another source.</param>
internal sealed partial class ClusterSecretStore(IReadOnlyList<byte[]> initial, string? path, ILogger<ClusterSecretStore> logger)
    : BackgroundService
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private volatile IReadOnlyList<byte[]> _current = initial;
    private string? _seen;
    private string? _reportedFault;

    /// <summary>All accepted secrets; the first is this node's own. The same object until they change. Thread safe.</summary>
    public IReadOnlyList<byte[]> Current => _current;

    internal void Check()
    {
        try
        {
            var (earlier, text) = (_seen, File.ReadAllText(path!));
            _seen = text;
            if (text != earlier)
            {
                return;
            }

            var secrets = ClusterSecret.Parse(text, path!);
            _reportedFault = null;
            if (!secrets.Select(Convert.ToHexString).SequenceEqual(_current.Select(Convert.ToHexString)))
            {
                _current = secrets;
                LogChanged(path!, secrets.Count);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            if (_reportedFault != e.Message)
            {
                _reportedFault = e.Message;
                LogKept(path!, e.Message.TrimEnd('.'));
            }
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(_interval);
        try
        {
            while (path is not null && await timer.WaitForNextTickAsync(stoppingToken))
            {
                Check();
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The node is stopping.
        }
    }

    [LoggerMessage(
        EventId = 112,
        Level = LogLevel.Information,
        Message = "The cluster secret in {Path} has changed; the node uses the first of {Count} accepted secrets."
    )]
    private partial void LogChanged(string path, int count);

    [LoggerMessage(
        EventId = 113,
        Level = LogLevel.Warning,
        Message = "The cluster secret in {Path} cannot be used: {Reason}. The previous secrets remain in use."
    )]
    private partial void LogKept(string path, string reason);
}
