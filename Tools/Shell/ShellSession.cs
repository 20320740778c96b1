using System.Diagnostics;
using System.Globalization;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Shell;

/// <summary>
/// The state of a shell between statements: its connection and its output. The connection is the provider's, so transactions and
/// settings behave as in an application.
/// </summary>
internal sealed class ShellSession : IAsyncDisposable
{
    private static readonly Style _quiet = new(Color.Grey);

    private readonly DistDbConnection _connection;
    private readonly IAnsiConsole _notes;
    private readonly bool _isInteractive;

    /// <param name="notes">Output for everything except results.</param>
    /// <param name="isInteractive">Whether a user types at a prompt.</param>
    public ShellSession(ClusterConnection cluster, ConnectionSettings settings, ShellOutput output, TextWriter notes, bool isInteractive)
    {
        (Cluster, Settings, Output, Errors, _isInteractive) = (cluster, settings, output, notes, isInteractive);
        _notes = ToolConsole.Create(notes);
        _connection = Cluster.Connect("main", Timeout, RetryTime);
    }

    /// <summary>How long to retry a request; long enough for an election.</summary>
    public static TimeSpan RetryTime { get; } = TimeSpan.FromSeconds(10);

    /// <summary>Enough to migrate a large table. Not more, because a write cannot be cancelled, and blocks all others.</summary>
    public static TimeSpan StatementTimeout { get; } = TimeSpan.FromMinutes(10);

    public ClusterConnection Cluster { get; }

    /// <summary>Settings for commands that need their own connection.</summary>
    public ConnectionSettings Settings { get; }

    public ShellOutput Output { get; }

    /// <summary>Output for everything except results.</summary>
    public TextWriter Errors { get; }

    /// <summary>The database. It cannot be changed within a transaction.</summary>
    public string Database
    {
        get => _connection.Database;
        set => _connection.ChangeDatabase(value);
    }

    public bool HasTimer { get; set; }

    /// <summary>The values of <see cref="Consistency"/> that users can choose.</summary>
    public static string[] ConsistencyNames { get; } = ["local", "leased", "strong"];

    /// <summary>The consistency of reads outside of transactions.</summary>
    public DistDbConsistency Consistency
    {
        get => _connection.Consistency;
        set => _connection.Consistency = value;
    }

    /// <summary>Whether a transaction is open, or is lost and not yet ended.</summary>
    public bool IsInTransaction => !_connection.Session.Sql.IsAutocommit;

    public bool IsQueryOnly => _connection.Session.Sql.Settings.HasFlag(SessionSettings.QueryOnly);

    /// <summary>Whether recent statements may have changed the schema.</summary>
    public bool HasChangedSchema { get; set; } = true;

    /// <summary>Describes the work that is lost if the shell ends now; null if there is none.</summary>
    public string? Unfinished =>
        _connection.Session.HasUnknownCommit ? "The last transaction may have been committed. Check before you run it again."
        : IsInTransaction ? "The transaction was not committed, so it has had no effect."
        : null;

    private TimeSpan Timeout => Settings.TimeoutOr(StatementTimeout);

    /// <summary>Runs statements up to the first that fails, and prints their rows.</summary>
    /// <param name="statements">One statement, or several of one transaction.</param>
    /// <param name="isScript">Whether they come from a script, and not from the prompt.</param>
    /// <param name="cancellation">Cancels the statement. That also ends its transaction.</param>
    /// <exception cref="ShellException">A statement failed; contains its line.</exception>
    public async Task ExecuteAsync(IReadOnlyList<ScriptStatement> statements, bool isScript, CancellationToken cancellation)
    {
        // A person who thinks after a plain BEGIN must not block the writes of applications. A script cannot be run again after a conflict.
        _connection.Session.LocksAtFirstWrite = isScript;
        if (statements.FirstOrDefault(statement => ParameterNames.Find(statement.Text).Count > 0) is { Line: > 0 and var line })
        {
            throw new ShellException(
                "The statement has a parameter, but the shell does not support parameters. Replace it with a literal value.",
                line
            );
        }

        // Names for completion are read outside of the transaction, so its changes appear with its commit.
        HasChangedSchema |= IsInTransaction || statements.Any(statement => new StatementShape(statement.Text).MayChangeSchema);
        var text = string.Join(
            ";\n",
            statements.SkipLast(1).Select(s => StatementSplitter.CloseComment(s.Text)).Append(statements[^1].Text)
        );
        try
        {
            await ShowAsync(text, cancellation);
        }
        catch (ShellException e) when (e.InnerException is DistDbException failure)
        {
            var failed = statements[failure.Statement ?? statements.Count - 1];
            var advice =
                failure.Code == ErrorCodes.TooLarge && statements.Count > 1 && !new StatementShape(failed.Text).IsRead
                    ? $" To load a large dump, use: distdb import {Database} FILE"
                : failure.Message.Contains("may not be modified", StringComparison.Ordinal) && isScript
                    ? $" To load a dump that contains the shadow tables of a full-text index, use: distdb import {Database} FILE"
                : _isInteractive && _connection.Session.Sql.IsLost ? " End it here with ROLLBACK."
                : _isInteractive && isScript && IsInTransaction ? " The transaction is still open, and other writers may wait for it."
                : "";
            throw new ShellException(e.Message + advice, failed.Line, failure);
        }
    }

    /// <summary>Runs SQL, and prints its rows.</summary>
    /// <param name="parameters">The values of its <c>?</c> parameters.</param>
    /// <exception cref="ShellException">It failed.</exception>
    public async Task ShowAsync(string sql, CancellationToken cancellation, params string[] parameters)
    {
        var (start, wasInTransaction) = (Stopwatch.GetTimestamp(), IsInTransaction);
        var (hasRows, changed) = await ReadAsync(
            sql,
            parameters,
            async reader =>
            {
                var hasRows = reader.FieldCount > 0;
                for (var hasResult = hasRows; hasResult; hasResult = await reader.NextResultAsync(cancellation))
                {
                    await PrintAsync(reader, cancellation);
                }

                return (hasRows, reader.RecordsAffected);
            },
            cancellation
        );
        if (changed >= 0)
        {
            Note(changed > 0 ? $"{Count(changed, "row")} changed." : "Done.");
            if (Output.Mode == OutputMode.Json && !hasRows && !wasInTransaction && !new StatementShape(sql).IsOfSession)
            {
                var (id, index) = (_connection.Session.Counters.LastInsertRowid ?? 0, _connection.Cluster.Index);
                Output.WriteLine(FormattableString.Invariant($"{{\"rows_affected\":{changed},\"last_insert_id\":{id},\"index\":{index}}}"));
            }
        }

        if (HasTimer)
        {
            await Errors.WriteLineAsync(FormattableString.Invariant($"Time: {Stopwatch.GetElapsedTime(start).TotalMilliseconds:0.0} ms."));
        }
    }

    /// <summary>Runs a query of the shell itself, and hands its rows on as they arrive.</summary>
    /// <inheritdoc cref="ShowAsync" path="/*[not(self::summary)]"/>
    public Task StreamAsync(string sql, Action<SqlValue[]> add, CancellationToken cancellation, params string[] parameters) =>
        ReadAsync(
            OwnQuery.Prefix + sql,
            parameters,
            async reader =>
            {
                while (await reader.ReadAsync(cancellation))
                {
                    add(reader.Row!);
                }

                return true;
            },
            cancellation
        );

    /// <summary>Runs a query of the shell itself, and returns its rows.</summary>
    /// <inheritdoc cref="ShowAsync" path="/*[not(self::summary)]"/>
    public async Task<List<SqlValue[]>> QueryAsync(string sql, CancellationToken cancellation, params string[] parameters)
    {
        List<SqlValue[]> rows = [];
        await StreamAsync(sql, rows.Add, cancellation, parameters);
        return rows;
    }

    /// <summary>Prints rows that do not come from a query.</summary>
    public void Show(IReadOnlyList<string> columns, IEnumerable<SqlValue[]> rows)
    {
        var printer = Output.CreatePrinter();
        printer.Begin(columns);
        foreach (var row in rows)
        {
            printer.Add(row);
        }

        printer.End();
    }

    /// <summary>Sends a read that is not SQL to the current node, or to another if that fails.</summary>
    public Task<T> ReadAsync<T>(Func<Uri, Task<T>> send, CancellationToken cancellation) =>
        Cluster.ReadAsync(send, cancellation, RetryTime);

    /// <summary>Prints a message, but only at an interactive prompt.</summary>
    public void Note(string text)
    {
        if (_isInteractive)
        {
            _notes.Line(text, _quiet);
        }
    }

    /// <summary>Prints a message, also when running a script.</summary>
    public void Warn(string text) => Errors.WriteLine($"distdb: {ToolConsole.Printable(text)}");

    /// <summary>Rolls back an open transaction.</summary>
    public ValueTask DisposeAsync() => _connection.DisposeAsync();

    private static string Count(long count, string what) =>
        string.Create(CultureInfo.InvariantCulture, $"{count:N0} {what}{(count == 1 ? "" : "s")}");

    private async Task<T> ReadAsync<T>(
        string sql,
        string[] parameters,
        Func<DistDbDataReader, Task<T>> read,
        CancellationToken cancellation
    )
    {
        if (_connection.Cluster.Current != Cluster.Current)
        {
            // A shell command has chosen another node.
            _connection.MoveTo(Cluster.CreateProviderCluster(RetryTime));
        }

        await using var command = _connection.CreateCommand(sql, parameters);
        try
        {
            await using var reader = await command.ExecuteReaderAsync(cancellation);
            return await read(reader);
        }
        catch (DistDbException e)
        {
            var message = ApiAdvice.ForTools(e);
            throw new ShellException(message.EndsWith('.') ? message : $"{message}.", inner: e);
        }
        finally
        {
            Cluster.Responded(_connection.Cluster.Current);
        }
    }

    private async Task PrintAsync(DistDbDataReader reader, CancellationToken cancellation)
    {
        var printer = Output.CreatePrinter();
        printer.Begin([.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)]);
        var differences = Output.Mode == OutputMode.Csv ? new CsvDifferences(reader) : null;
        (printer as CsvPrinter)?.Differences = differences;
        while (await reader.ReadAsync(cancellation))
        {
            printer.Add(reader.Row!);
        }

        printer.End();
        await Output.Writer.FlushAsync(cancellation);
        foreach (var difference in differences is null ? [] : await differences.DescribeAsync(cancellation))
        {
            Warn(difference);
        }

        if (reader.RecordsAffected < 0 || printer.Count > 0)
        {
            Note(Count(printer.Count, "row") + ".");
        }
    }
}
