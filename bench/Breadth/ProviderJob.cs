using System.Data.Common;
using System.Runtime.InteropServices;
using DistDb.Bench.Applications;
using DistDb.Bench.Provider;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Bench.Breadth;

/// <summary>How C# code reaches DistDb.</summary>
internal enum Access
{
    /// <summary>DistDb's providers, connected to the leader.</summary>
    Remote,

    /// <summary>DistDb's providers, with a follower in this process.</summary>
    Embedded,

    /// <summary>The providers for SQLite, with DistDb.Sqlite and a follower in this process.</summary>
    Bridge,
}

/// <summary>A job that runs the same C# code on each system, with one caller.</summary>
/// <param name="Access">The way to DistDb.</param>
/// <param name="RunAsync">The measured code. Its last argument is the number of rows or operations.</param>
internal sealed record ProviderJob(string Name, string Description, Access Access, Func<Trial, Target, int, Task> RunAsync)
    : BreadthJob(Name, Description)
{
    private const int PageReads = 20;
    private const int VectorDivisor = 30;
    private const int Dimensions = 768;

    public static IEnumerable<ProviderJob> All =>
        [
            Reading("ado-key", "reads by key through ADO.NET", Access.Remote, ReadByKeyAsync, divisor: 30),
            Reading("ado-rows", "a result through ADO.NET", Access.Remote, ReadAllAsync, divisor: 1),
            Writing("ado-insert", "single inserts through ADO.NET", Access.Remote, InsertAsync, divisor: 300),
            Writing("ado-transaction", "inserts in a transaction through ADO.NET", Access.Remote, InsertTogetherAsync, divisor: 30),
            Writing("ado-bulk", "`DistDbBulkCopy` against `COPY`", Access.Remote, CopyAsync, divisor: 1) with
            {
                IsFor = site => site is not FileSite,
            },
            Reading("ef-key", "EF Core finds entities", Access.Remote, FindEntitiesAsync, divisor: 100),
            Reading("ef-rows", "EF Core lists entities", Access.Remote, ListEntitiesAsync, divisor: 1),
            Writing("ef-save", "EF Core saves new entities at once", Access.Remote, SaveEntitiesAsync, divisor: 30),
            new("vectors", $"ten searches among vectors of {Dimensions} dimensions", Access.Remote, SearchVectorsAsync)
            {
                Start = Start.Empty,
                Divisor = VectorDivisor,
                PrepareAsync = StoreVectorsAsync,
                IsFor = site => site is DistDbSite,
            },
            .. InApplication("embedded", "on an embedded follower", Access.Embedded),
            .. InApplication("bridge", "through the bridge", Access.Bridge),
            Writing("bridge-ef-save", "EF Core saves new entities through the bridge", Access.Bridge, SaveEntitiesAsync, divisor: 30),
        ];

    public override bool IsEmbedded => Access != Access.Remote;

    private Func<Site, bool> IsFor { get; init; } = _ => true;

    public override bool RunsOn(Site site) => IsFor(site);

    public override async Task<Func<Task>> BeginAsync(Trial trial)
    {
        var database = Start == Start.Missing ? trial.Data.Database : trial.Work;
        var target = Access == Access.Bridge && trial.Site is DistDbSite site ? site.BridgeTo(database) : trial.Site.TargetOf(database);

        // An application has its connections open long before.
        await using var session = new Session(target);
        await session.NumberAsync("SELECT 1");
        return () => RunAsync(trial, target, trial.RowCount / Divisor);
    }

    private static ProviderJob[] InApplication(string name, string how, Access access) =>
        [
            Reading($"{name}-page", $"pages of {PageReads} reads {how}", access, ReadPagesAsync, divisor: 100),
            Reading($"{name}-prepared", $"reads with one prepared command {how}", access, ReadPreparedAsync, divisor: 10),
            Reading($"{name}-rows", $"a result {how}", access, ReadAllAsync, divisor: 1),
            Writing($"{name}-insert", $"single inserts {how}", access, InsertAsync, divisor: 300),
            Writing($"{name}-transaction", $"inserts in a transaction {how}", access, InsertTogetherAsync, divisor: 30),
        ];

    private static ProviderJob Reading(
        string name,
        string description,
        Access access,
        Func<Trial, Target, int, Task> runAsync,
        int divisor
    ) => new(name, description, access, runAsync) { Divisor = divisor };

    private static ProviderJob Writing(
        string name,
        string description,
        Access access,
        Func<Trial, Target, int, Task> runAsync,
        int divisor
    ) =>
        new(name, description, access, runAsync)
        {
            Start = Start.Table,
            Divisor = divisor,
            CheckAsync = trial => trial.ExpectRowsAsync(trial.RowCount / divisor),
        };

    private static async Task ReadByKeyAsync(Trial trial, Target target, int count)
    {
        await using var session = new Session(target);
        foreach (var item in trial.Scattered(count))
        {
            await using var command = await session.CommandAsync("SELECT * FROM items WHERE id = @p0", item.Id);
            await using var reader = await command.ExecuteReaderAsync();
            Trial.Expect("a row", await reader.ReadAsync() ? Item.Read(reader) : null, item);
        }
    }

    /// <summary>Opens a connection for each page, and makes blocking calls, as code for SQLite does.</summary>
    private static Task ReadPagesAsync(Trial trial, Target target, int count)
    {
        for (var page = 0; page < count; page++)
        {
            using var connection = target.Connect();
            connection.Open();
            for (var i = 0; i < PageReads; i++)
            {
                using var command = CreateNoteQuery(connection);
                ReadNote(trial, command, page + (i * 47));
            }
        }

        return Task.CompletedTask;
    }

    /// <summary>This is the cheapest way to read a file, because SQLite compiles nothing.</summary>
    private static Task ReadPreparedAsync(Trial trial, Target target, int count)
    {
        using var connection = target.Connect();
        connection.Open();
        using var command = CreateNoteQuery(connection);
        for (var i = 0; i < count; i++)
        {
            ReadNote(trial, command, i * 47);
        }

        return Task.CompletedTask;
    }

    private static DbCommand CreateNoteQuery(DbConnection connection)
    {
        var command = connection.CreateCommand();
        command.CommandText = "SELECT note FROM items WHERE id = @id";
        var parameter = command.CreateParameter();
        parameter.ParameterName = "@id";
        command.Parameters.Add(parameter);
        return command;
    }

    private static void ReadNote(Trial trial, DbCommand query, int number)
    {
        var item = trial.Data.Items[number % Item.FewCount];
        query.Parameters[0].Value = item.Id;
        Trial.Expect("a note", query.ExecuteScalar(), item.Note);
    }

    private static async Task ReadAllAsync(Trial trial, Target target, int count)
    {
        await using var session = new Session(target);
        await using var command = await session.CommandAsync("SELECT * FROM items");
        await using var reader = await command.ExecuteReaderAsync();
        var found = 0;
        for (; await reader.ReadAsync(); found++)
        {
            var item = Item.Read(reader);
            Trial.Expect("a row", item, trial.Data.Items[item.Id - 1]);
        }

        Trial.Expect("the number of rows", found, count);
    }

    private static async Task InsertAsync(Trial trial, Target target, int count)
    {
        await using var session = new Session(target);
        await InsertAsync(trial, session, count);
    }

    private static async Task InsertTogetherAsync(Trial trial, Target target, int count)
    {
        await using var session = new Session(target);
        await session.TransactAsync(() => InsertAsync(trial, session, count));
    }

    private static async Task InsertAsync(Trial trial, Session session, int count)
    {
        foreach (var item in trial.Data.Items.Take(count))
        {
            await session.ExecuteAsync(Dataset.Insert, Dataset.ValuesOf(item));
        }
    }

    private static async Task CopyAsync(Trial trial, Target target, int count)
    {
        await using var session = new Session(target);
        await BulkLoad.LoadAsync(session, "items", trial.Data.Table);
    }

    private static async Task FindEntitiesAsync(Trial trial, Target target, int count)
    {
        foreach (var item in trial.Scattered(count))
        {
            await using var catalog = new Catalog(target.EntityOptions);
            Trial.Expect("an entity", await catalog.Set<Item>().FindAsync(item.Id), item);
        }
    }

    private static async Task ListEntitiesAsync(Trial trial, Target target, int count)
    {
        await using var catalog = new Catalog(target.EntityOptions);
        var items = await catalog.Set<Item>().AsNoTracking().ToListAsync();
        Trial.Expect("the number of correct entities", items.Count(item => item == trial.Data.Items[item.Id - 1]), count);
    }

    private static async Task SaveEntitiesAsync(Trial trial, Target target, int count)
    {
        await using var catalog = new Catalog(target.EntityOptions);
        catalog.AddRange(trial.Data.Items.Take(count));
        await catalog.SaveChangesAsync();
    }

    private static async Task StoreVectorsAsync(Trial trial)
    {
        await using var session = new Session(trial.Site.TargetOf(trial.Work));
        await session.ExecuteAsync($"CREATE TABLE places (id INTEGER PRIMARY KEY, v F32_BLOB({Dimensions}))");
        await session.ExecuteAsync("CREATE INDEX near ON places (libsql_vector_idx(v))");
        foreach (var ids in Enumerable.Range(0, trial.RowCount / VectorDivisor).Chunk(100))
        {
            var rows = string.Join(',', ids.Select((id, i) => $"({id}, @p{i})"));
            await session.ExecuteAsync($"INSERT INTO places VALUES {rows}", [.. ids.Select(VectorOf)]);
        }
    }

    private static async Task SearchVectorsAsync(Trial trial, Target target, int count)
    {
        await using var session = new Session(target);
        foreach (var id in Enumerable.Range(0, 10).Select(i => i * count / 10))
        {
            Trial.Expect("the nearest row", await session.NumberAsync("SELECT id FROM vector_top_k('near', @p0, 10)", VectorOf(id)), id);
        }
    }

    private static byte[] VectorOf(int id)
    {
        var random = new Random(id);
        float[] numbers = [.. Enumerable.Range(0, Dimensions).Select(_ => random.NextSingle() - 0.5f)];
        return MemoryMarshal.AsBytes(numbers.AsSpan()).ToArray();
    }

    private sealed class Catalog(DbContextOptions options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<Item>().ToTable("items").Property(item => item.Id).ValueGeneratedNever();
    }
}
