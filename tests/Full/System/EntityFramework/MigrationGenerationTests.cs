using DistDb.Hosting;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>The SQL of migrations.</summary>
public sealed class MigrationGenerationTests
{
    private const string RankWithoutDefault = "\"Rank\" INTEGER NOT NULL,";

    [Fact]
    public async Task The_first_migration_is_generated_before_its_transaction_begins()
    {
        await using var node = await DistDbNode.StartTemporaryAsync();
        await using var connection = node.CreateDataSource("main").CreateConnection();
        await using var blog = new Blog(new DbContextOptionsBuilder<Blog>().UseDistDb(connection).Options);
        List<bool> inTransaction = [];
        Blog.Generating.Value = () => inTransaction.Add(blog.Database.CurrentTransaction is not null);

        await blog.Database.MigrateAsync();

        inTransaction.Should().Equal([false], "the transaction would be idle meanwhile, which ends it on a busy machine");
    }

    [Fact]
    public void A_script_keeps_the_defaults_of_migrations_that_it_does_not_contain()
    {
        using var blog = Open();

        blog.GetService<IMigrator>()
            .GenerateScript("States")
            .Should()
            .Match("*CREATE TABLE \"ef_temp_Posts\"*\"Rank\" INTEGER NOT NULL DEFAULT 7,*\"Status\" TEXT NOT NULL DEFAULT 'draft',*");
    }

    [Fact]
    public void A_default_follows_its_table_and_survives_other_changes_of_its_column()
    {
        Rebuild(m =>
            {
                m.AddColumn<int>("Rank", "Old", defaultValueSql: "1 + 2");
                m.RenameTable("Old", newName: "Posts");
                m.AlterColumn<int>("Rank", "Posts", comment: "new", oldClrType: typeof(int));
            })
            .Should()
            .Contain("\"Rank\" INTEGER NOT NULL DEFAULT (1 + 2),");
    }

    [Fact]
    public void A_default_ends_if_it_is_removed_or_no_longer_fits()
    {
        Action<MigrationBuilder>[] changes =
        [
            m => m.AlterColumn<int>("Rank", "Posts", oldClrType: typeof(int), oldDefaultValue: 7),
            m => m.AlterColumn<int>("Rank", "Posts", oldClrType: typeof(string)),
            m => m.DropColumn("Rank", "Posts"),
            m => m.Sql("ALTER TABLE \"Posts\" DROP COLUMN Rank; ALTER TABLE Posts ADD Rank INTEGER NOT NULL DEFAULT 8"),
        ];

        changes
            .Should()
            .AllSatisfy(change =>
                Rebuild(m =>
                    {
                        m.AddColumn<int>("Rank", "Posts", defaultValue: 7);
                        change(m);
                    })
                    .Should()
                    .Contain(RankWithoutDefault)
            );
    }

    [Fact]
    public void A_key_gets_no_default() => Rebuild(m => m.AddColumn<int>("Id", "Posts", defaultValue: 0)).Should().NotContain("DEFAULT");

    [Fact]
    public void Migrations_and_libraries_recognize_the_provider_as_SQLite()
    {
        using var blog = Open();

        blog.Database.IsSqlite().Should().BeTrue();
        new MigrationBuilder(blog.GetService<Microsoft.EntityFrameworkCore.Storage.IDatabaseProvider>().Name).IsSqlite().Should().BeTrue();
    }

    private static Blog Open() => new(new DbContextOptionsBuilder<Blog>().UseDistDb("Database=unused").Options);

    /// <summary>The new definition of the table after some operations, and one that requires a rebuild.</summary>
    private static string Rebuild(Action<MigrationBuilder> change)
    {
        using var blog = Open();
        var migration = new MigrationBuilder(blog.Database.ProviderName);
        change(migration);
        migration.DropCheckConstraint("CK_Posts", "Posts");
        return blog.GetService<IMigrationsSqlGenerator>()
            .Generate(migration.Operations, blog.GetService<IDesignTimeModel>().Model)
            .Single(command => command.CommandText.StartsWith("CREATE TABLE", StringComparison.Ordinal))
            .CommandText;
    }
}
