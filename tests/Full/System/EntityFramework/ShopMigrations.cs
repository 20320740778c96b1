using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>Written by <c>dotnet ef migrations add</c> and shortened: customers without a name are allowed at first.</summary>
[DbContext(typeof(Shop))]
[Migration("20261201000000_Initial")]
internal sealed class Initial : Migration
{
    protected override void BuildTargetModel(ModelBuilder modelBuilder) => ShopSnapshot.Build(modelBuilder, areNamesRequired: false);

    protected override void Up(MigrationBuilder migrationBuilder)
    {
        migrationBuilder.CreateTable(
            "Customers",
            table => new
            {
                Id = table.Column<int>("INTEGER").Annotation("Sqlite:Autoincrement", true),
                Name = table.Column<string>("TEXT", nullable: true),
                Version = table.Column<int>("INTEGER"),
            },
            constraints: table => table.PrimaryKey("PK_Customers", c => c.Id)
        );
        migrationBuilder.CreateTable(
            "Orders",
            table => new
            {
                Id = table.Column<int>("INTEGER").Annotation("Sqlite:Autoincrement", true),
                CustomerId = table.Column<int>("INTEGER"),
                Total = table.Column<decimal>("TEXT"),
                PlacedAt = table.Column<DateTime>("TEXT"),
            },
            constraints: table =>
            {
                table.PrimaryKey("PK_Orders", o => o.Id);
                table.ForeignKey(
                    "FK_Orders_Customers_CustomerId",
                    o => o.CustomerId,
                    "Customers",
                    "Id",
                    onDelete: ReferentialAction.Cascade
                );
            }
        );
        migrationBuilder.CreateIndex("IX_Customers_Name", "Customers", "Name", unique: true);
        migrationBuilder.CreateIndex("IX_Orders_CustomerId", "Orders", "CustomerId");
    }

    protected override void Down(MigrationBuilder migrationBuilder)
    {
        migrationBuilder.DropTable("Orders");
        migrationBuilder.DropTable("Customers");
    }
}

/// <summary>Rebuilds the table of the customers, because SQLite cannot change a column.</summary>
[DbContext(typeof(Shop))]
[Migration("20261202000000_RequiredNames")]
internal sealed class RequiredNames : Migration
{
    protected override void BuildTargetModel(ModelBuilder modelBuilder) => ShopSnapshot.Build(modelBuilder, areNamesRequired: true);

    protected override void Up(MigrationBuilder migrationBuilder) =>
        migrationBuilder.AlterColumn<string>(
            "Name",
            "Customers",
            "TEXT",
            nullable: false,
            defaultValue: "",
            oldClrType: typeof(string),
            oldType: "TEXT",
            oldNullable: true
        );

    protected override void Down(MigrationBuilder migrationBuilder) =>
        migrationBuilder.AlterColumn<string>("Name", "Customers", "TEXT", nullable: true, oldClrType: typeof(string), oldType: "TEXT");
}

[DbContext(typeof(Shop))]
internal sealed class ShopSnapshot : ModelSnapshot
{
    public static void Build(ModelBuilder modelBuilder, bool areNamesRequired)
    {
        modelBuilder.Entity("DistDb.Tests.System.EntityFramework.Customer", customer =>
        {
            customer.Property<int>("Id").ValueGeneratedOnAdd().HasColumnType("INTEGER");
            customer.Property<string>("Name").IsRequired(areNamesRequired).HasColumnType("TEXT");
            customer.Property<int>("Version").IsConcurrencyToken().HasColumnType("INTEGER");
            customer.HasKey("Id");
            customer.HasIndex("Name").IsUnique();
            customer.ToTable("Customers");
        });
        modelBuilder.Entity("DistDb.Tests.System.EntityFramework.Order", order =>
        {
            order.Property<int>("Id").ValueGeneratedOnAdd().HasColumnType("INTEGER");
            order.Property<int>("CustomerId").HasColumnType("INTEGER");
            order.Property<DateTime>("PlacedAt").HasColumnType("TEXT");
            order.Property<decimal>("Total").HasColumnType("TEXT");
            order.HasKey("Id");
            order.HasIndex("CustomerId");
            order.ToTable("Orders");
            order
                .HasOne("DistDb.Tests.System.EntityFramework.Customer", null)
                .WithMany("Orders")
                .HasForeignKey("CustomerId")
                .OnDelete(DeleteBehavior.Cascade)
                .IsRequired();
        });
    }

    protected override void BuildModel(ModelBuilder modelBuilder) => Build(modelBuilder, areNamesRequired: true);
}
