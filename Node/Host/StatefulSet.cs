using System.Net.Http.Headers;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Machine.Tls;

namespace DistDb.Node.Host;

/// <summary>The StatefulSet of Kubernetes in which this node runs. The node's id is the index of its pod.</summary>
/// <param name="Api">The URL of Kubernetes' API.</param>
/// <param name="ServiceAccountFolder">The directory with the pod's <c>token</c>, <c>namespace</c> and <c>ca.crt</c>.</param>
internal sealed record StatefulSet(string Name, Uri Api, string ServiceAccountFolder)
{
    /// <summary>Requests the desired number of pods. Reads the credentials each time, because Kubernetes renews them.</summary>
    /// <exception cref="IOException">The number cannot be read; the message has the reason.</exception>
    public async Task<int> GetReplicasAsync(TimeSpan timeout)
    {
        try
        {
            var trust = CertificateTrust.Read(Path.Combine(ServiceAccountFolder, "ca.crt"));
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, SslOptions = trust.CreateClientOptions() });
            http.Timeout = timeout;
            http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", Read("token"));
            var path = $"/apis/apps/v1/namespaces/{Read("namespace")}/statefulsets/{Uri.EscapeDataString(Name)}/scale";
            var scale = JsonElement.Parse(await http.GetStringAsync(new Uri(Api, path)));

            // Kubernetes omits a zero.
            return scale.GetProperty("spec").TryGetProperty("replicas", out var replicas) ? replicas.GetInt32() : 0;
        }
        catch (Exception e)
            when (e
                    is HttpRequestException
                        or OperationCanceledException
                        or UnauthorizedAccessException
                        or InvalidDataException
                        or JsonException
                        or KeyNotFoundException
                        or InvalidOperationException
                        or FormatException
            )
        {
            throw new IOException(TlsFailure.Describe(e) ?? e.Message, e);
        }

        string Read(string file) => File.ReadAllText(Path.Combine(ServiceAccountFolder, file)).Trim();
    }
}
