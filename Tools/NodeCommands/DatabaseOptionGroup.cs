using System.CommandLine;
using System.Globalization;
using DistDb.Node;
using DistDb.Node.Database;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for the limits of the databases.</summary>
internal sealed class DatabaseOptionGroup
{
    private static readonly DatabaseOptions _database = new();

    private readonly Option<int> _readers = SettingOption.Create(
        "--readers",
        _database.ReaderCount,
        "Maximum number of concurrent queries of a token or database; others wait. Default: twice the number of cores, at least 4."
    );

    private readonly Option<int> _openDatabases = SettingOption.Create(
        "--open-databases",
        _database.OpenDatabasesMax,
        "Maximum number of open databases; others are opened when they are used. Default: what fits into the memory and file handles."
    );

    private readonly Option<string> _freePercentMax = SettingOption.Create(
        "--compact-when",
        $"{_database.FreePercentMax}%",
        "Make a database file smaller if more than this percentage of it is unused. 100% disables it."
    );

    private readonly Option<long> _resultBytesMax = SettingOption.Create(
        "--max-result",
        _database.ResultBytesMax,
        "Maximum size in bytes of a query's row, and of the result of a write or of a query with \"max_rows\"."
    );

    private readonly Option<long> _databaseBytesMax = SettingOption.Create(
        "--max-database",
        _database.DatabaseBytesMax,
        "Maximum size in bytes of each database; 0 for no limit. The leader's setting applies."
    );

    private readonly Option<long> _statementMemory = SettingOption.Create(
        "--statement-memory",
        _database.StatementMemoryBytesMax,
        "Maximum bytes of memory for compiling and executing a statement."
    );

    private readonly Option<string> _extensions = SettingOption.Create(
        "--extensions",
        "",
        "Folder with SQLite extensions (*.so, *.dll or *.dylib) to load. All nodes need the same files."
    );

    public IEnumerable<Option> All =>
        [_readers, _openDatabases, _freePercentMax, _resultBytesMax, _databaseBytesMax, _statementMemory, _extensions];

    /// <param name="requestTimeout">The timeout of a request.</param>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public DatabaseOptions Read(ParseResult parsed, TimeSpan requestTimeout)
    {
        var options = new DatabaseOptions
        {
            ReaderCount = parsed.GetValue(_readers),
            OpenDatabasesMax = parsed.GetValue(_openDatabases),
            FreePercentMax = ReadPercent(parsed.GetValue(_freePercentMax)!),
            ResultBytesMax = parsed.GetValue(_resultBytesMax),
            DatabaseBytesMax = parsed.GetValue(_databaseBytesMax),
            StatementMemoryBytesMax = parsed.GetValue(_statementMemory),
            BusyTimeout = requestTimeout,
            Extensions = parsed.GetValue(_extensions) is { Length: > 0 } folder ? SqliteExtensions.Read(folder) : SqliteExtensions.None,
        };
        if (options.ReaderCount is < 1 or > 1024)
        {
            throw new SettingsException($"--readers is {options.ReaderCount}; it must be from 1 to 1024.");
        }

        if (options.OpenDatabasesMax is < 2 or > 100_000)
        {
            throw new SettingsException($"--open-databases is {options.OpenDatabasesMax}; it must be from 2 to 100,000.");
        }

        if (options.ResultBytesMax is < 1024 or > 1 << 30)
        {
            throw new SettingsException($"--max-result is {options.ResultBytesMax}; it must be from 1024 bytes to 1 GiB.");
        }

        if (options.DatabaseBytesMax is not 0 and (< 1 << 20 or > 1L << 44))
        {
            throw new SettingsException($"--max-database is {options.DatabaseBytesMax}; it must be 0 (no limit), or from 1 MiB to 16 TiB.");
        }

        // A writer's cache alone has 8 MiB.
        if (options.StatementMemoryBytesMax < 16 << 20)
        {
            throw new SettingsException(
                $"--statement-memory is {options.StatementMemoryBytesMax}; it must be at least {16 << 20} (16 MiB)."
            );
        }

        return options;
    }

    private static int ReadPercent(string text) =>
        int.TryParse(text.TrimEnd('%'), NumberStyles.None, CultureInfo.InvariantCulture, out var percent) && percent <= 100
            ? percent
            : throw new SettingsException($"--compact-when is \"{text}\"; it must be from 0% to 100%.");
}
