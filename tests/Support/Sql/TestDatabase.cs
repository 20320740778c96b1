using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Tests.Support.Sql;

/// <summary>
/// A database in a temporary folder with its writer and readers. Each write is a separate entry, unless a test does otherwise.
/// </summary>
internal sealed class TestDatabase : IDisposable
{
    /// <summary>2024-02-29 12:34:56.789 UTC.</summary>
    public const long StartMs = 1_709_210_096_789;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-database-");
    private readonly DatabaseOptions _options;
    private readonly Lazy<ReadPool> _readers;
    private long _sequence;

    /// <summary>Creates an empty database, or one with the content that <see cref="FileWith"/> has returned.</summary>
    public TestDatabase(DatabaseOptions? options = null, string name = "main", byte[]? content = null)
    {
        _options = options ?? new();
        Path = global::System.IO.Path.Combine(_folder.FullName, name + ".db");
        if (content is not null)
        {
            File.WriteAllBytes(Path, content);
        }

        Writer = DatabaseWriter.Open(Path, _options);
        _readers = new(() => new(Path, _options));
    }

    public string Path { get; }

    /// <summary>The size limit for recorded changes in the entries.</summary>
    public long? ChangesBytesMax { get; init; }

    public DatabaseWriter Writer { get; private set; }

    public ReadPool Readers => _readers.Value;

    /// <summary>Returns the file of a database that has executed some statements.</summary>
    public static byte[] FileWith(params string[] statements)
    {
        using var database = new TestDatabase();
        database.Do(statements);
        byte[] content = [];
        database.Restart(() => content = File.ReadAllBytes(database.Path));
        return content;
    }

    public static Statement Sql(string sql, params SqlValue[] parameters) =>
        new(sql, parameters.Length == 0 ? StatementParameters.None : StatementParameters.FromPositional(parameters));

    public static Statement Named(string sql, params (string Name, SqlValue Value)[] parameters) =>
        new(sql, StatementParameters.FromNamed(parameters.Select(p => KeyValuePair.Create(p.Name, p.Value))));

    public WriteCommand Command(Statement statement, string? key = null) =>
        new()
        {
            Id = new(0, 1, ++_sequence),
            Database = "main",
            Statements = [statement],
            IdempotencyKey = key,
        };

    public WriteCommand Transaction(params Statement[] statements) =>
        new()
        {
            Id = new(0, 1, ++_sequence),
            Database = "main",
            Statements = statements,
            IsTransaction = true,
        };

    public EntryContext NextEntry(long afterMs = 1) =>
        new(Writer.AppliedIndex + 1, Math.Max(StartMs, Writer.AppliedTimeMs + afterMs), (ulong)Writer.AppliedIndex * 77, ChangesBytesMax);

    /// <summary>Executes a write as a separate entry and commits it if successful.</summary>
    public WriteOutcome Execute(WriteCommand command, bool maySchema = true, TimeSpan? limit = null, EntryContext? entry = null)
    {
        Writer.Begin(entry ?? NextEntry());
        var outcome = Writer.Execute(command, 0, new(maySchema), limit ?? Timeout.InfiniteTimeSpan);
        if (outcome is WriteOutcome.Succeeded)
        {
            Writer.Commit();
        }
        else
        {
            Writer.Rollback();
        }

        return outcome;
    }

    public WriteOutcome Execute(string sql, params SqlValue[] parameters) => Execute(Command(Sql(sql, parameters)));

    /// <summary>Returns the writes of the next entry as a leader would log them, and changes nothing.</summary>
    public List<LoggedWrite> Log(params WriteCommand[] commands)
    {
        var entry = new LeaderEntry(Writer, NextEntry());
        Array.ForEach(commands, command => entry.Execute(command).Should().BeOfType<WriteOutcome.Succeeded>());
        Writer.Rollback();
        return entry.Writes;
    }

    /// <summary>Executes statements that must succeed.</summary>
    public void Do(params string[] statements)
    {
        foreach (var sql in statements)
        {
            Execute(sql).Should().BeOfType<WriteOutcome.Succeeded>(because: sql);
        }
    }

    public Failure Fail(WriteCommand command, bool maySchema = true, TimeSpan? limit = null) =>
        Execute(command, maySchema, limit).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;

    public Failure Fail(string sql, params SqlValue[] parameters) => Fail(Command(Sql(sql, parameters)));

    public ReadOutcome Query(string sql, params SqlValue[] parameters) => Query(Sql(sql, parameters));

    public ReadOutcome Query(Statement statement) =>
        Readers.QueryAsync(statement, new(Timeout.InfiniteTimeSpan), CancellationToken.None).GetAwaiter().GetResult();

    public RowSet Rows(string sql, params SqlValue[] parameters) =>
        Query(sql, parameters).Should().BeOfType<ReadOutcome.RowsRead>(because: sql).Subject.Rows;

    public SqlValue Value(string sql, params SqlValue[] parameters) => Rows(sql, parameters).Rows.Single().Single();

    /// <summary>Closes and reopens the writer, like a restart.</summary>
    /// <param name="whileClosed">Can replace the file.</param>
    public void Restart(Action? whileClosed = null)
    {
        Writer.Dispose();
        whileClosed?.Invoke();
        Writer = DatabaseWriter.Open(Path, _options);
    }

    public void Dispose()
    {
        if (_readers.IsValueCreated)
        {
            _readers.Value.Dispose();
        }

        Writer.Dispose();
        _folder.Delete(recursive: true);
    }
}
