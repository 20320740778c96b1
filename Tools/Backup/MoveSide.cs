using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>The source or the target of a <see cref="Move"/>. Each method throws a <see cref="NodeFailure"/> if it fails.</summary>
internal sealed class MoveSide : IDisposable
{
    private readonly ConnectionSettings _settings;
    private readonly ClusterConnection _cluster;

    // Only the copy may take long. Other requests must soon go on to the next node, because writes wait for them.
    private readonly ClusterClient _transfers;

    private MoveSide(string database, ConnectionSettings settings, ClusterConnection cluster) =>
        (Database, _settings, _cluster, _transfers) = (
            database,
            settings,
            cluster,
            cluster.Client.WithTimeout(settings.Timeout + BackupTool.TransferTimeout)
        );

    public string Database { get; }

    /// <summary>The address at which the cluster was reached last.</summary>
    public Uri Address => _cluster.Current;

    private string Path => "/moves/" + Uri.EscapeDataString(Database);

    /// <summary>Connects to a cluster.</summary>
    public static async Task<MoveSide> OpenAsync(string database, ConnectionSettings settings, CancellationToken cancellation) =>
        new(database, settings, await ClusterConnection.OpenAsync(settings, cancellation));

    /// <summary>Reads the state, with all steps that were acknowledged before this call.</summary>
    public Task<MoveAnswer> ReadAsync(CancellationToken cancellation) =>
        _cluster.ReadAsync(node => _cluster.Client.GetAsync<MoveAnswer>(node, Path, cancellation), cancellation, _settings.Timeout);

    /// <summary>Performs a step. It fails with <c>conflict</c> if the state does not allow it, also after its own first attempt.</summary>
    public Task<MoveStepAnswer> StepAsync(MoveRequest request, CancellationToken cancellation, Action? onAttempt = null) =>
        _cluster.SendAsync(
            node =>
            {
                onAttempt?.Invoke();
                return _cluster.Client.SendAsync<MoveStepAnswer>(node, HttpMethod.Post, Path, request, cancellation);
            },
            // If one of these two fails, the move finds out what has happened, and reports that instead.
            mayWrite: request.Step is not (MoveRequest.Freeze or MoveRequest.Commit),
            cancellation,
            _settings.Timeout
        );

    /// <summary>Performs a step, unless an earlier attempt or another run has changed the state. The caller reads that again.</summary>
    public async Task TryStepAsync(string step, Guid? id, CancellationToken cancellation)
    {
        try
        {
            await StepAsync(new(step, id), cancellation);
        }
        catch (NodeFailure e) when (e.Code == ErrorCodes.Conflict)
        {
            // The move with this id is no longer in the state that the step ends.
        }
    }

    /// <summary>Writes the copy of the frozen database to a file.</summary>
    public Task DownloadAsync(Guid id, Stream file, Action<long, long?> onProgress, CancellationToken cancellation)
    {
        return _cluster.ReadAsync(
            node => _transfers.SendAsync(node, new(HttpMethod.Get, new Uri(node, $"{Path}/copy?id={id}")), TakeAsync, cancellation),
            cancellation,
            _settings.Timeout
        );

        Task<long> TakeAsync(HttpResponseMessage response, Stream body, CancellationTokenSource limit)
        {
            file.SetLength(0);
            return Download.CopyAsync(response, body, file, onProgress, limit.Token);
        }
    }

    /// <summary>Loads the copy at the target's master. Never repeat it: a delayed request could outlive its move.</summary>
    /// <param name="onProgress">Called with the number of bytes sent.</param>
    public Task<ArrivalAnswer> UploadAsync(Stream file, Action<long> onProgress, CancellationToken cancellation) =>
        _cluster.SendToMasterAsync(
            node =>
                _transfers.SendAsync<ArrivalAnswer>(
                    node,
                    HttpMethod.Put,
                    $"{Path}/copy?forward=true",
                    new UploadContent(file, onProgress),
                    cancellation
                ),
            cancellation
        );

    public void Dispose()
    {
        _transfers.Dispose();
        _cluster.Dispose();
    }
}
