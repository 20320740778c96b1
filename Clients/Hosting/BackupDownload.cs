using DistDb.Data;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Hosting;

/// <summary>Saves the response of <c>GET /backup/{database}</c> for <see cref="DistDbNode.BackUpAsync"/>.</summary>
internal static class BackupDownload
{
    public static async Task SaveAsync(HttpMessageInvoker sender, Uri node, string database, string path, CancellationToken cancellation)
    {
        path = Path.GetFullPath(path);
        if (File.Exists(path))
        {
            throw new IOException($"The file {path} already exists. No backup was made; delete the file, or choose another name.");
        }

        var request = new ServerRequest(Timeout.InfiniteTimeSpan);
        var draft = $"{path}.{Guid.NewGuid():n}.draft";
        var file = PrivateFiles.OpenWrite(draft, FileMode.CreateNew, options: FileOptions.Asynchronous);
        try
        {
            await using (file.ConfigureAwait(false))
            {
                using var message = new HttpRequestMessage(HttpMethod.Get, new Uri(node, $"/backup/{Uri.EscapeDataString(database)}"));
                using var response = await sender.SendAsync(message, cancellation).ConfigureAwait(false);
                if (!response.IsSuccessStatusCode)
                {
                    var problem = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
                    throw Cluster.Explain(request, NodeFailure.Problem(node, response, problem, mayBeDone: false), mayBeDone: false);
                }

                // Unlike CopyToAsync of the content, this does not report errors of the file as those of the request.
                var content = await response.Content.ReadAsStreamAsync(cancellation).ConfigureAwait(false);
                await content.CopyToAsync(file, cancellation).ConfigureAwait(false);
                FileSync.Sync(file);
            }

            File.Move(draft, path);
            FolderSync.Flush(Path.GetDirectoryName(path)!);
        }
        catch (Exception e) when (e is HttpRequestException or HttpIOException)
        {
            throw Cluster.Explain(request, NodeFailure.Unreachable(node, e.Message, mayBeDone: false, e), mayBeDone: false);
        }
        finally
        {
            File.Delete(draft);
        }
    }
}
