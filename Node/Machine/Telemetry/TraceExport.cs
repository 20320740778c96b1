using System.Globalization;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace DistDb.Node.Machine.Telemetry;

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
            .AddOtlpExporter(UseTraceVariables)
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

    /// <summary>Applies the variables that are only for traces. The library's exporter for one signal reads only those for all.</summary>
    /// <exception cref="FormatException">A value is invalid.</exception>
    private static void UseTraceVariables(OtlpExporterOptions options)
    {
        if (Read("ENDPOINT") is { } endpoint)
        {
            options.Endpoint = new(endpoint);
        }

        options.Headers = Read("HEADERS") ?? options.Headers;
        options.TimeoutMilliseconds = Read("TIMEOUT") is { } ms ? int.Parse(ms, CultureInfo.InvariantCulture) : options.TimeoutMilliseconds;
        options.Protocol = Read("PROTOCOL") switch
        {
            null => options.Protocol,
            "grpc" => OtlpExportProtocol.Grpc,
            "http/protobuf" => OtlpExportProtocol.HttpProtobuf,
            _ => throw new FormatException("The protocol must be grpc or http/protobuf."),
        };

        static string? Read(string name) =>
            Environment.GetEnvironmentVariable($"OTEL_EXPORTER_OTLP_TRACES_{name}") is { Length: > 0 } value ? value : null;
    }
}
