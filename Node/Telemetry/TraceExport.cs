using System.Globalization;
using OpenTelemetry;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace DistDb.Node.Telemetry;

/// <summary>
/// Exports spans by OTLP. Configured by OpenTelemetry's environment variables (<c>OTEL_EXPORTER_OTLP_ENDPOINT</c>,
/// <c>OTEL_EXPORTER_OTLP_PROTOCOL</c>, <c>OTEL_TRACES_SAMPLER</c> and so on). OpenTelemetry's libraries are loaded only if an instance is
/// created.
/// </summary>
internal sealed class TraceExport : IDisposable
{
    private static readonly string[] _variables = ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"];

    private readonly TracerProvider _provider;

    /// <param name="version">The version of distdb.</param>
    public TraceExport(int node, string version) =>
        _provider = Sdk.CreateTracerProviderBuilder()
            .ConfigureResource(resource =>
                resource
                    .AddService("distdb", serviceVersion: version, serviceInstanceId: node.ToString(CultureInfo.InvariantCulture))
                    // The environment variables override these attributes, for example the service name.
                    .AddEnvironmentVariableDetector()
            )
            .AddSource(NodeTracing.SourceName)
            .AddOtlpExporter()
            .Build();

    /// <summary>The configured endpoint; null if spans are not exported. It may contain a password, so do not log it.</summary>
    public static string? Endpoint =>
        _variables.Select(Environment.GetEnvironmentVariable).FirstOrDefault(value => !string.IsNullOrEmpty(value));

    /// <summary>The collector's scheme, host and port; null if <see cref="Endpoint"/> is not an HTTP URL.</summary>
    public static string? Collector =>
        Uri.TryCreate(Endpoint, UriKind.Absolute, out var url) && url.Scheme is "http" or "https"
            ? $"{url.Scheme}://{url.Authority}"
            : null;

    /// <summary>Exports the remaining spans, with a short timeout.</summary>
    public void Dispose() => _provider.Dispose();
}
