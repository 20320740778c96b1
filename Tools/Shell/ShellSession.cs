using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using DistDb.Data.Core;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Shell;

/// <summary>
/// The state of a shell between statements: cluster, database, output format and pending transaction. Statements after BEGIN are collected
/// here and sent together at COMMIT.
/// </summary>
/// <param name="notes">Output for all other messages.</param>
/// <param name="isInteractive">Whether a user types at a prompt.</param>
internal sealed class ShellSession(ClusterConnection cluster, TextWriter output, TextWriter notes, bool isInteractive)
{
    /// <summary>How long to retry a request; long enough for an election.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);

    /// <summary>Enough to migrate a large table. Not more, because a write cannot be cancelled, and blocks all others.</summary>
    private static readonly TimeSpan _statementTimeout = TimeSpan.FromMinutes(10);

    private static readonly Style _quiet = new(Color.Grey);

    private readonly IAnsiConsole _notes = ToolConsole.Create(notes);
    private readonly bool _isTerminal = ToolConsole.Create(output).Profile.Out.IsTerminal;
    private List<ScriptStatement>? _transaction;

    // PRAGMA foreign_keys and defer_foreign_keys, which SQLite keeps per connection, and the value of foreign_keys at BEGIN.
    private bool _hasForeignKeys = true;
    private bool _defersForeignKeys;
    private bool _transactionHasForeignKeys;
    private long _index;

    // Unknown while a write is in progress, and so after it has failed.
    private SessionCounters _counters = SessionCounters.Initial;

    public ClusterConnection Cluster => cluster;

    /// <summary>Settings for commands that need their own connection.</summary>
    public required ConnectionSettings Settings { get; init; }

    public TextWriter Output => output;

    /// <summary>Output for everything except results.</summary>
    public TextWriter Errors => notes;

    public string Database { get; set; } = "main";

    public OutputMode Mode { get; set; } = OutputMode.Table;

    public bool HasTimer { get; set; }

    /// <summary>Whether reads are linearizable.</summary>
    public bool IsStrong { get; set; }

    /// <summary>Whether a transaction is being collected.</summary>
    public bool IsCollecting => _transaction is not null;

    /// <summary>Whether recent statements may have changed the schema.</summary>
    public bool HasChangedSchema { get; set; } = true;

    /// <summary>Runs a statement.</summary>
    /// <exception cref="ShellException">The statement failed; contains the line if another statement caused the error.</exception>
    /// <exception cref="NodeException">The statement failed on the cluster.</exception>
    public async Task ExecuteAsync(ScriptStatement statement, CancellationToken cancellation)
    {
        switch (TransactionControl.Parse(statement.Text), statement.FirstWords(4))
        {
            case ({ Verb: TransactionVerb.Begin, Mode: not TransactionMode.ReadOnly }, _):
                Begin();
                break;
            case ({ Verb: TransactionVerb.Commit }, _):
                await CommitAsync(cancellation);
                break;
            case ({ Verb: TransactionVerb.Rollback }, _):
                Rollback();
                break;
            case (_, ["PRAGMA", "FOREIGN_KEYS", "=" or "(", var value]):
                SetForeignKeys(IsOn(value));
                break;
            case (_, ["PRAGMA", "DEFER_FOREIGN_KEYS", "=" or "(", var value]) when _transaction is null:
                _defersForeignKeys = IsOn(value);
                break;
            default:
                if (_transaction is not null)
                {
                    _transaction.Add(statement);
                    Note($"{_transaction.Count} pending until COMMIT.");
                }
                else
                {
                    await RunAsync(statement, cancellation);
                }

                break;
        }
    }

    /// <summary>Runs a query of the shell itself and prints its rows.</summary>
    public Task ShowAsync(string sql, CancellationToken cancellation, params SqlValue[] parameters) =>
        ExecuteAsync(NodeRequest.Query(sql, parameters), cancellation);

    /// <summary>Prints rows that do not come from a query.</summary>
    public void Show(IReadOnlyList<string> columns, IEnumerable<SqlValue[]> rows)
    {
        var printer = RowsPrinter.Create(Mode, output, _isTerminal);
        printer.Begin(columns);
        foreach (var row in rows)
        {
            printer.Add(row);
        }

        printer.End();
        output.Flush();
    }

    /// <summary>Runs a query without printing its rows.</summary>
    public Task<RowsAnswer> QueryAsync(string sql, CancellationToken cancellation, params SqlValue[] parameters)
    {
        var request = Fill(NodeRequest.Query(sql, parameters));
        return SendAsync(node => cluster.Client.QueryAsync(node, request, cancellation), cancellation);
    }

    /// <summary>
    /// Adds the session's settings to a request: the database, the consistency, the time limit, and a minimum index so that reads include
    /// the session's own writes.
    /// </summary>
    public NodeRequest Fill(NodeRequest request) =>
        request with
        {
            Database = Database,
            Consistency = IsStrong && request.Command != "exec" ? "strong" : null,
            MinIndex = request.Command != "exec" ? _index : 0,
            Timeout = Settings.TimeoutOr(_statementTimeout),
        };

    public Task<T> SendAsync<T>(Func<Uri, Task<T>> send, CancellationToken cancellation) => cluster.SendAsync(send, cancellation, _timeout);

    /// <summary>Prints a message, but only at an interactive prompt.</summary>
    public void Note(string text)
    {
        if (isInteractive)
        {
            _notes.Line(text, _quiet);
        }
    }

    /// <summary>Prints a message, also when running a script.</summary>
    public void Warn(string text) => notes.WriteLine($"distdb: {text}");

    /// <summary>Describes the work that is lost if the shell ends now; null if there is none.</summary>
    public string? Unfinished =>
        _transaction is { Count: > 0 }
            ? $"{Count(_transaction.Count, "statement")} since BEGIN {(_transaction.Count == 1 ? "was" : "were")} not "
                + "committed and had no effect."
            : null;

    private void Begin()
    {
        if (_transaction is not null)
        {
            throw new ShellException("A transaction is already open; end it with COMMIT or ROLLBACK.");
        }

        _transaction = _defersForeignKeys ? [new("PRAGMA defer_foreign_keys = ON", 0)] : [];
        _defersForeignKeys = false;
        _transactionHasForeignKeys = _hasForeignKeys;
        Note("Statements are now collected, and executed together at COMMIT, which then shows their rows. ROLLBACK discards them.");
    }

    private void SetForeignKeys(bool isOn)
    {
        if (_transaction is not null && !isOn && _transactionHasForeignKeys)
        {
            throw new ShellException("Foreign keys cannot be turned off within a transaction; move PRAGMA foreign_keys before BEGIN.");
        }

        _hasForeignKeys = isOn;
    }

    private static bool IsOn(string value) => value.ToUpperInvariant() is "ON" or "TRUE" or "YES" or "1";

    private void Rollback()
    {
        var waiting = _transaction ?? throw new ShellException("No transaction is open.");
        _transaction = null;
        Note($"{Count(waiting.Count, "statement")} discarded; nothing was sent.");
    }

    private async Task CommitAsync(CancellationToken cancellation)
    {
        var statements = _transaction ?? throw new ShellException("No transaction is open.");
        _transaction = null;
        if (statements.Count == 0)
        {
            return;
        }

        var request = Fill(NodeRequest.All([.. statements.Select(statement => statement.Text)])) with
        {
            Id = NewId(),
            ForeignKeys = _transactionHasForeignKeys,
            Counters = _counters,
        };
        _counters = SessionCounters.Unknown;
        var start = Stopwatch.GetTimestamp();
        IReadOnlyList<TransactionResult> results;
        try
        {
            results = await SendAsync(node => cluster.Client.RunTransactionAsync(node, request, cancellation), cancellation);
        }
        catch (NodeProblemException e) when (e.Statement is { } position && position < statements.Count)
        {
            throw new ShellException($"{e.Message.TrimEnd('.')}. The transaction was rolled back.", statements[position].Line);
        }
        catch (NodeProblemException e) when (e.Code == "too_large")
        {
            throw new ShellException($"{e.Message} To load a large dump, use: distdb import {Database} FILE");
        }
        finally
        {
            HasChangedSchema |= statements.Exists(IsSchema);
        }

        var elapsed = Stopwatch.GetElapsedTime(start);
        foreach (var result in results)
        {
            if (result.Columns is { } columns)
            {
                Show(columns, result.Rows);
            }

            _index = result.Index;
            _counters = result.Counters ?? _counters;
        }

        Note($"Committed {Count(results.Count, "statement")}, {Count(results.Sum(result => result.RowsAffected), "row")} changed.");
        ShowTime(elapsed, null);
    }

    private async Task RunAsync(ScriptStatement statement, CancellationToken cancellation)
    {
        try
        {
            // Send known writes as "exec". "run" first parses the statement on the contacted node, whose schema may be older than the
            // leader's.
            var request =
                statement.Verb is "INSERT" or "REPLACE" or "UPDATE" or "DELETE" or "REINDEX" or "ANALYZE" || IsSchema(statement)
                    ? NodeRequest.Exec(statement.Text) with
                    {
                        ForeignKeys = _hasForeignKeys || IsOfDatabase(statement),
                    }
                    : NodeRequest.Run(statement.Text);
            await ExecuteAsync(request with { Id = NewId() }, cancellation);
        }
        finally
        {
            HasChangedSchema |= IsSchema(statement);
        }
    }

    private async Task ExecuteAsync(NodeRequest request, CancellationToken cancellation)
    {
        var counters = _counters;
        request = Fill(request) with { Counters = counters };
        _counters = request.Command == "exec" ? SessionCounters.Unknown : counters;
        var printer = RowsPrinter.Create(Mode, output, _isTerminal);
        var start = Stopwatch.GetTimestamp();
        StatementAnswer answer;
        try
        {
            answer = await SendAsync(node => RunOnAsync(node, request, printer, cancellation), cancellation);
        }
        finally
        {
            await output.FlushAsync(CancellationToken.None);
        }

        _counters = answer.Counters ?? counters;
        var elapsed = Stopwatch.GetElapsedTime(start);
        if (answer.HasRows)
        {
            printer.End();
            await output.FlushAsync(cancellation);
            if (answer.RowsAffected is null || printer.Count > 0)
            {
                Note(Count(printer.Count, "row") + ".");
            }
        }

        if (answer.RowsAffected is { } changed)
        {
            _index = Math.Max(_index, answer.Index);
            Note(changed > 0 ? $"{Count(changed, "row")} changed." : "Done.");
            if (Mode == OutputMode.Json && !answer.HasRows)
            {
                await output.WriteLineAsync(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{{\"rows_affected\":{changed},\"last_insert_id\":{answer.LastInsertId},\"index\":{answer.Index}}}"
                    )
                );
                await output.FlushAsync(cancellation);
            }
        }

        ShowTime(elapsed, answer);
    }

    private async Task<StatementAnswer> RunOnAsync(Uri node, NodeRequest request, RowsPrinter printer, CancellationToken cancellation)
    {
        try
        {
            return await cluster.Client.RunAsync(node, request, printer, cancellation);
        }
        catch (NodeUnreachableException e) when (printer.HasShown)
        {
            // Some rows have been printed, so repeating the query would print them twice.
            throw new ShellException(
                $"The connection was lost after {Count(printer.Count, "row")}: {e.Reason}. The result is "
                    + "incomplete. Run the query again; if it timed out, limit the number of rows."
            );
        }
    }

    private void ShowTime(TimeSpan elapsed, StatementAnswer? answer)
    {
        if (HasTimer)
        {
            var atNode = answer is null
                ? ""
                : string.Create(CultureInfo.InvariantCulture, $", {answer.ElapsedMs:0.0} ms on node {answer.Node}");
            notes.WriteLine(string.Create(CultureInfo.InvariantCulture, $"Time: {elapsed.TotalMilliseconds:0.0} ms{atNode}."));
        }
    }

    private static bool IsSchema(ScriptStatement statement) => statement.Verb is "CREATE" or "ALTER" or "DROP";

    private static bool IsOfDatabase(ScriptStatement statement) => statement.FirstWords(2) is [_, "DATABASE"];

    private static string Count(long count, string what) =>
        string.Create(CultureInfo.InvariantCulture, $"{count:N0} {what}{(count == 1 ? "" : "s")}");

    private static string NewId() => RandomNumberGenerator.GetHexString(24, lowercase: true);
}
