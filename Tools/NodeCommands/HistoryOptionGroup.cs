using System.CommandLine;
using System.Globalization;
using DistDb.Node;
using DistDb.Node.Replication;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for the query history and the change feed.</summary>
internal sealed class HistoryOptionGroup
{
    private static readonly ReplicationOptions _replication = new();

    private readonly Option<string> _history = SettingOption.Create(
        "--history",
        _replication.Writes.HistoryRowsMax.ToString(CultureInfo.InvariantCulture),
        "Number of rows in the query history (database history_query); \"on\" for the default, \"off\" to "
            + "disable it. The leader's setting applies."
    );

    private readonly Option<string> _historyAge = SettingOption.Create(
        "--history-age",
        Duration.Format(_replication.Writes.HistoryAgeMax),
        "Maximum age of the rows in the query history, such as 30d or 12h."
    );

    private readonly Option<long> _changesBytes = SettingOption.Create(
        "--changes-bytes",
        _replication.Writes.ChangesBytesMax,
        "Size in bytes of the change feed of each database (GET /changes); 0 to disable it. The leader's setting applies."
    );

    private readonly Option<bool> _logReads = SettingOption.Create(
        "--log-reads",
        _replication.Writes.RecordsReads,
        "Also record this node's reads in the query history, in batches."
    );

    public IEnumerable<Option> All => [_history, _historyAge, _changesBytes, _logReads];

    /// <summary>Returns the options with the values from the command line.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public ReplicationOptions Apply(ParseResult parsed, ReplicationOptions options)
    {
        var changesBytes = parsed.GetValue(_changesBytes);
        if (changesBytes is not 0 and (< 1 << 20 or > 1L << 40))
        {
            throw new SettingsException($"--changes-bytes is {changesBytes}; it must be 0 (no change feed), or from 1 MiB to 1 TiB.");
        }

        return options with
        {
            Writes = options.Writes with
            {
                HistoryRowsMax = ReadRows(parsed.GetValue(_history)!),
                HistoryAgeMax = Duration.Parse(
                    _historyAge.Name,
                    parsed.GetValue(_historyAge)!,
                    TimeSpan.FromSeconds(1),
                    TimeSpan.FromDays(36500)
                ),
                ChangesBytesMax = changesBytes,
                RecordsReads = parsed.GetValue(_logReads),
            },
        };
    }

    private static long ReadRows(string text) =>
        text switch
        {
            "off" or "0" => 0,
            "on" => _replication.Writes.HistoryRowsMax,
            _ when long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var rows) => rows,
            _ => throw new SettingsException(
                $"--history is \"{text}\"; use a number of rows, \"on\" for {_replication.Writes.HistoryRowsMax}, or \"off\"."
            ),
        };
}
