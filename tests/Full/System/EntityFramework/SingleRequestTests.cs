using System.ComponentModel.DataAnnotations;
using Dapper;
using DistDb.Data.Calls;
using DistDb.Tests.Support;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>SaveChanges is one request. EF's SQLite provider is the reference for the saved rows and the errors.</summary>
public sealed class SingleRequestTests(SharedNode shared) : IClassFixture<SharedNode>
{
    private readonly RecordingTransport _requests = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Suite", "large"])]
    public async Task Graphs_updates_and_deletes_are_one_request(bool isAsync)
    {
        await using var ours = await CreateAsync($"graph_{isAsync}");
        await using var theirs = await CreateReferenceAsync();
        Action<Library>[] changes =
        [
            library => library.AddRange(NewAuthor("a"), NewAuthor("b", NewAuthor("c"))),
            library =>
            {
                var (a, b) = (Find(library, "a"), Find(library, "b"));
                a.Version++;
                a.Teacher = NewAuthor("d");
                a.Teacher.Books.Add(b.Books[0]);
                b.Books.RemoveAt(0);
                library.Remove(a.Books[1]);
            },
            library => library.AddRange(Enumerable.Range(0, 200).Select(i => NewAuthor($"many {i}"))),
        ];

        foreach (var change in changes)
        {
            change(ours);
            change(theirs);
            _requests.Take();

            (isAsync ? await ours.SaveChangesAsync() : ours.SaveChanges()).Should().Be(await theirs.SaveChangesAsync());

            _requests.Take().Select(request => request.Call.Kind).Should().Equal(CallKind.Batch);
            Dump(ours).Should().Equal(Dump(theirs));
            ours.ChangeTracker.DebugView.LongView.Should().Be(theirs.ChangeTracker.DebugView.LongView);
        }
    }

    [Theory]
    [InlineData("conflict", "UPDATE Author SET Version = 7 WHERE Name = 'b'")]
    [InlineData("unique", "INSERT INTO Author (Name, Version) VALUES ('new', 0)")]
    public async Task Errors_name_the_same_entries_as_with_SQLite(string cause, string interference)
    {
        await using var ours = await CreateAsync(cause);
        await using var theirs = await CreateReferenceAsync();

        (await FailAsync(ours)).Should().Be(await FailAsync(theirs));
        Dump(ours).Should().Equal(Dump(theirs));

        async Task<string> FailAsync(Library library)
        {
            library.AddRange(NewAuthor("a"), NewAuthor("b"));
            await library.SaveChangesAsync();
            await library.Database.GetDbConnection().ExecuteAsync(interference);
            Find(library, "a").Version++;
            Find(library, "b").Version++;
            library.Add(NewAuthor("new"));
            var error = (await library.Awaiting(l => l.SaveChangesAsync()).Should().ThrowAsync<DbUpdateException>()).Which;
            return $"{error.GetType()} {error.Message} {string.Join(' ', error.Entries.Select(e => (e.Entity as Author)?.Name))}";
        }
    }

    [Fact]
    public async Task Rows_are_saved_once_if_the_response_is_lost()
    {
        await using var library = await CreateAsync("lost");
        var author = library.Add(NewAuthor("a")).Entity;
        _requests.Take();
        _requests.LoseNextAnswer();

        await library.SaveChangesAsync();

        _requests.Take().Should().HaveCount(2);
        (await library.Set<Book>().Select(book => book.AuthorId).ToListAsync()).Should().Equal(author.Id, author.Id);
    }

    [Fact]
    public async Task Error_after_the_commit_says_that_the_rows_were_saved()
    {
        await using var library = await CreateAsync("unreadable");
        await library
            .Database.GetDbConnection()
            .ExecuteAsync("DROP TABLE Stamp; CREATE TABLE Stamp (Id INTEGER PRIMARY KEY, At DEFAULT 'x')");
        library.AddRange(new Stamp(), new Stamp());

        await library.Awaiting(l => l.SaveChangesAsync()).Should().ThrowAsync<DbUpdateException>().WithMessage("All changes were saved*");

        (await library.Set<Stamp>().CountAsync()).Should().Be(2);
    }

    private static Author NewAuthor(string name, Author? teacher = null) =>
        new()
        {
            Name = name,
            Teacher = teacher,
            Home = new() { City = name },
            Books =
            {
                new Novel { Pages = 3, Tags = { new() } },
                new Book(),
            },
        };

    private static Author Find(Library library, string name) => library.Set<Author>().Local.Single(author => author.Name == name);

    private static List<string> Dump(Library library) =>
        [
            .. ((string[])["Author", "Book", "Novel", "Tag", "BookTag", "Home"]).SelectMany(table =>
                library.Database.GetDbConnection().Query($"SELECT * FROM {table} ORDER BY 1, rowid").Select(row => $"{table} {(object)row}")
            ),
        ];

    private static async Task<Library> CreateReferenceAsync()
    {
        var library = new Library(new DbContextOptionsBuilder<Library>().UseSqlite("Data Source=:memory:").Options);
        await library.Database.OpenConnectionAsync();
        await library.Database.EnsureCreatedAsync();
        return library;
    }

    private async Task<Library> CreateAsync(string database)
    {
        var settings = $"Servers={shared.Cluster.Master.Address};Database={database}";
        await using (var creator = new Library(new DbContextOptionsBuilder<Library>().UseDistDb(settings).Options))
        {
            await creator.Database.EnsureCreatedAsync();
        }

        await using var source = _requests.CreateSource(settings);
        return new(new DbContextOptionsBuilder<Library>().UseDistDb(await source.OpenConnectionAsync()).Options);
    }

    /// <summary>Has each way in which a generated key reaches another table, and a table without RETURNING.</summary>
    private sealed class Library(DbContextOptions<Library> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Author>().OwnsOne(author => author.Home).ToTable("Home");
            modelBuilder.Entity<Author>().HasOne(author => author.Teacher).WithMany();
            modelBuilder.Entity<Author>().HasIndex(author => author.Name).IsUnique();
            modelBuilder.Entity<Book>().ToTable("Book", table => table.UseSqlReturningClause(false)).HasMany(book => book.Tags).WithMany();
            modelBuilder.Entity<Novel>().ToTable("Novel");
            modelBuilder.Entity<Stamp>().Property(stamp => stamp.At).HasDefaultValueSql("CURRENT_TIMESTAMP");
        }
    }

    private sealed class Author
    {
        public int Id { get; set; }

        public required string Name { get; set; }

        [ConcurrencyCheck]
        public int Version { get; set; }

        public Author? Teacher { get; set; }

        public Home? Home { get; set; }

        public List<Book> Books { get; } = [];
    }

    private sealed class Home
    {
        public required string City { get; set; }
    }

    private class Book
    {
        public long Id { get; set; }

        public int AuthorId { get; set; }

        public List<Tag> Tags { get; } = [];
    }

    private sealed class Novel : Book
    {
        public int Pages { get; set; }
    }

    private sealed class Tag
    {
        public short Id { get; set; }
    }

    private sealed class Stamp
    {
        public int Id { get; set; }

        public DateTime At { get; set; }
    }
}
