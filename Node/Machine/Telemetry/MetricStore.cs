using System.Diagnostics.Metrics;
using System.Globalization;

namespace DistDb.Node.Machine.Telemetry;

/// <summary>
/// Stores the metrics of a node since its start, and writes them in Prometheus text format. Only events are recorded continuously, without
/// allocating memory; gauges are observed when the text is requested, so they cost nothing otherwise. Also includes .NET's garbage
/// collection metrics, which are observed in the same way. Thread safe.
/// </summary>
internal sealed class MetricStore : IDisposable
{
    /// <summary>The prefix of .NET's own metrics that are included.</summary>
    private const string GarbageCollection = "dotnet.gc.";

    private readonly Lock _lock = new();
    private readonly MeterListener _listener = new();
    private readonly SortedDictionary<string, MetricFamily> _families = new(StringComparer.Ordinal);

    /// <param name="instruments">The node's instruments. All values are recorded from now on.</param>
    public MetricStore(NodeInstruments instruments)
    {
        Instruments = instruments;
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (
                instrument.Meter == instruments.Meter
                || (instrument.IsObservable && instrument.Name.StartsWith(GarbageCollection, StringComparison.Ordinal))
            )
            {
                var family = Add(instrument);
                if (!instrument.IsObservable && instruments.Labelled.Contains(instrument))
                {
                    instruments.DatabaseForgotten += family.Forget;
                }

                if (!instrument.IsObservable && !instruments.Labelled.Contains(instrument))
                {
                    // Start at 0, so that Prometheus can compute a rate from the first event on.
                    family.Begin();
                }

                listener.EnableMeasurementEvents(instrument, family);
            }
        };
        _listener.SetMeasurementEventCallback<double>((_, value, tags, family) => ((MetricFamily)family!).Record(value, tags));
        _listener.SetMeasurementEventCallback<long>((_, value, tags, family) => ((MetricFamily)family!).Record(value, tags));
        _listener.SetMeasurementEventCallback<int>((_, value, tags, family) => ((MetricFamily)family!).Record(value, tags));
        _listener.Start();
    }

    public NodeInstruments Instruments { get; }

    /// <summary>Writes all metrics in text format 0.0.4, sorted by name.</summary>
    /// <param name="showsDatabase">Whether to include the series of a database.</param>
    /// <param name="showsMachine">Whether to include the metrics of the process and its runtime.</param>
    public string Write(Func<string, bool> showsDatabase, bool showsMachine = true)
    {
        var text = new StringWriter(CultureInfo.InvariantCulture);
        lock (_lock)
        {
            foreach (var family in _families.Values)
            {
                family.Forget();
            }

            _listener.RecordObservableInstruments();
            foreach (var family in _families.Values.Where(f => showsMachine || f.Name.StartsWith("distdb_", StringComparison.Ordinal)))
            {
                family.Write(text, showsDatabase);
            }
        }

        return text.ToString();
    }

    public void Dispose() => _listener.Dispose();

    private MetricFamily Add(Instrument instrument)
    {
        var family = new MetricFamily(instrument);
        lock (_lock)
        {
            // Throws if two instruments have the same name, because they would become one metric with two types.
            _families.Add(family.Name, family);
        }

        return family;
    }
}
