using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace DistDb.Node.Machine.Telemetry;

/// <summary>A metric: its name, description, and one series for each combination of labels. Thread safe.</summary>
internal sealed class MetricFamily
{
    /// <summary>The label of metrics that belong to a database.</summary>
    public const string DatabaseLabel = "database";

    private readonly ConcurrentDictionary<Labels, MetricSeries> _series = new();
    private readonly Func<MetricSeries> _create;
    private readonly string _type;
    private readonly string _help;
    private readonly bool _isAsked;

    public MetricFamily(Instrument instrument)
    {
        var type = instrument.GetType().GetGenericTypeDefinition();
        _isAsked = instrument.IsObservable;
        _type =
            type == typeof(Histogram<>) ? "histogram"
            : type == typeof(Counter<>) || type == typeof(ObservableCounter<>) ? "counter"
            : "gauge";
        _help = (instrument.Description ?? instrument.Name)
            .Replace("\\", "\\\\", StringComparison.Ordinal)
            .Replace("\n", "\\n", StringComparison.Ordinal);
        Name = NameOf(instrument, isCounter: _type == "counter");
        var boundaries = instrument switch
        {
            Histogram<double> { Advice.HistogramBucketBoundaries: { } given } => [.. given],
            Histogram<int> { Advice.HistogramBucketBoundaries: { } given } => [.. given.Select(b => (double)b)],
            _ => Array.Empty<double>(),
        };
        _create =
            _type == "histogram" ? () => new HistogramSeries(boundaries)
            : _isAsked || _type == "gauge" && type != typeof(UpDownCounter<>) ? () => new ValueSeries()
            : () => new SumSeries();
    }

    /// <summary>The name in Prometheus.</summary>
    public string Name { get; }

    /// <summary>Creates the series without labels, with the value 0.</summary>
    public void Begin() => _series.TryAdd(new([]), _create());

    public void Record(double value, ReadOnlySpan<KeyValuePair<string, object?>> tags)
    {
        var labels = new Labels(tags);
        if (!_series.TryGetValue(labels, out var series))
        {
            series = _series.GetOrAdd(labels, _ => _create());
        }

        series.Record(value);
    }

    /// <summary>
    /// Removes the values of an observable instrument before it is observed again, so that series which no longer exist disappear.
    /// </summary>
    public void Forget()
    {
        if (_isAsked)
        {
            _series.Clear();
        }
    }

    public void Forget(string database) => _series.TryRemove(new([new(DatabaseLabel, database)]), out _);

    public void Write(TextWriter text, Func<string, bool> showsDatabase)
    {
        if (_series.IsEmpty)
        {
            return;
        }

        text.Write($"# HELP {Name} {_help}\n# TYPE {Name} {_type}\n");
        var shown = _series.Where(s => s.Key.Database is not { } database || showsDatabase(database));
        foreach (var (labels, series) in shown.OrderBy(s => s.Key.ToString(), StringComparer.Ordinal))
        {
            series.Write(text, Name, labels.ToString());
        }
    }

    /// <summary>
    /// Converts a name by OpenTelemetry's rules for Prometheus: the unit is part of the name, and counters end in <c>_total</c>. Gauges
    /// must not end in <c>_count</c>, which is reserved for histograms.
    /// </summary>
    internal static string NameOf(Instrument instrument, bool isCounter)
    {
        var unit = instrument.Unit switch
        {
            "s" => "_seconds",
            "By" => "_bytes",
            _ => "",
        };
        var name = instrument.Name.Replace('.', '_');
        if (!isCounter && name.EndsWith("_count", StringComparison.Ordinal))
        {
            name = name[..^"_count".Length];
        }

        return (name.EndsWith(unit, StringComparison.Ordinal) ? name : name + unit) + (isCounter ? "_total" : "");
    }

    /// <summary>
    /// Up to three labels, the maximum of all instruments here. A struct, so that finding a series does not allocate memory.
    /// </summary>
    private readonly struct Labels : IEquatable<Labels>
    {
        private readonly KeyValuePair<string, object?> _first;
        private readonly KeyValuePair<string, object?> _second;
        private readonly KeyValuePair<string, object?> _third;
        private readonly int _count;

        public Labels(ReadOnlySpan<KeyValuePair<string, object?>> tags)
        {
            _count =
                tags.Length <= 3
                    ? tags.Length
                    : throw new ArgumentException($"A metric has at most 3 labels, not {tags.Length}.", nameof(tags));
            _first = _count > 0 ? tags[0] : default;
            _second = _count > 1 ? tags[1] : default;
            _third = _count > 2 ? tags[2] : default;
        }

        /// <summary>The database; null if the metric does not belong to one. Series of a database have no other labels.</summary>
        public string? Database => _first.Key == DatabaseLabel ? (string)_first.Value! : null;

        public bool Equals(Labels other) =>
            _count == other._count
            && Equals(_first.Value, other._first.Value)
            && Equals(_second.Value, other._second.Value)
            && Equals(_third.Value, other._third.Value);

        public override bool Equals(object? obj) => obj is Labels other && Equals(other);

        public override int GetHashCode() => HashCode.Combine(_first.Value, _second.Value, _third.Value);

        /// <summary>For example <c>route="/query",code="200"</c>; empty if there are no labels.</summary>
        public override string ToString() =>
            string.Join(',', ((KeyValuePair<string, object?>[])[_first, _second, _third]).Take(_count).Select(Text));

        private static string Text(KeyValuePair<string, object?> label)
        {
            var value = Convert.ToString(label.Value, System.Globalization.CultureInfo.InvariantCulture)!;
            return $"{label.Key.Replace('.', '_')}=\"{value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal)}\"";
        }
    }
}
