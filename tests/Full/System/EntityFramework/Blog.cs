using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>A context whose migrations add two required columns: one before the migration that rebuilds the table, one in it.</summary>
internal sealed class Blog(DbContextOptions<Blog> options) : DbContext(options)
{
    /// <summary>Called when EF builds the model of a migration, which it does to generate its SQL.</summary>
    public static AsyncLocal<Action> Generating { get; } = new();

    protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<Post>().ToTable("Posts");

    internal sealed class Post
    {
        public int Id { get; set; }

        public required string Title { get; set; }

        public required string Status { get; set; }

        public int Rank { get; set; }
    }

    [DbContext(typeof(Blog))]
    [Migration("20261201000000_Posts")]
    internal sealed class Posts : Migration
    {
        protected override void BuildTargetModel(ModelBuilder modelBuilder) => Generating.Value?.Invoke();

        protected override void Up(MigrationBuilder migrationBuilder) =>
            migrationBuilder.CreateTable(
                "Posts",
                table => new { Id = table.Column<int>("INTEGER"), Title = table.Column<string>("TEXT", nullable: true) },
                constraints: table => table.PrimaryKey("PK_Posts", p => p.Id)
            );
    }

    [DbContext(typeof(Blog))]
    [Migration("20261202000000_States")]
    internal sealed class States : Migration
    {
        protected override void Up(MigrationBuilder migrationBuilder) =>
            migrationBuilder.AddColumn<string>("State", "Posts", "TEXT", defaultValue: "draft");
    }

    [DbContext(typeof(Blog))]
    [Migration("20261203000000_Ranks")]
    internal sealed class Ranks : Migration
    {
        protected override void BuildTargetModel(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<Post>(post =>
            {
                post.ToTable("Posts").HasKey(p => p.Id);
                post.Property(p => p.Title).IsRequired();
                post.Property(p => p.Status).IsRequired();
                post.Property(p => p.Rank);
            });

        protected override void Up(MigrationBuilder migrationBuilder)
        {
            migrationBuilder.RenameColumn("State", "Posts", "Status");
            migrationBuilder.AddColumn<int>("Rank", "Posts", "INTEGER", defaultValue: 7);
            migrationBuilder.AlterColumn<string>("Title", "Posts", "TEXT", defaultValue: "", oldNullable: true);
        }
    }
}
