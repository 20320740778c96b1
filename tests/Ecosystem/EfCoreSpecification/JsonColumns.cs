using System.Text.Json;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Query;

namespace DistDb.EfCoreTests;

/// <summary>Some tests need rows with incomplete or invalid JSON, which EF cannot write itself.</summary>
public sealed class JsonColumns(JsonFixture fixture) : JsonQueryRelationalTestBase<JsonFixture>(fixture)
{
    private static readonly object _dated = new { DoB = new DateTime(2000, 1, 1), Unmapped = new { Size = 1 } };

    private static readonly object _withUnmapped = new
    {
        Name = "r1",
        Unmapped = Two(_dated),
        Number = 7,
        MyBool = true,
        NestedReference = _dated,
        NestedCollection = Two(_dated),
    };

    protected override async Task Seed21006(Context21006 context)
    {
        await base.Seed21006(context);
        await InsertWithAsync(2, root => root.Remove("Number"));
        await InsertWithAsync(3, _ => { }, hasDates: false);
        await InsertWithAsync(4, root => root["Number"] = null, hasDates: false);
        await InsertWithAsync(5, root => root.Remove("NestedRequiredReference"));
        await InsertWithAsync(6, root => root["NestedRequiredReference"] = null);

        Task InsertWithAsync(int id, Action<Dictionary<string, object?>> damage, bool hasDates = true)
        {
            return InsertAsync(
                context,
                new
                {
                    Id = id,
                    Name = $"e{id}",
                    OptionalReference = Root("or"),
                    RequiredReference = Root("rr"),
                    Collection = new[] { Root("c1"), Root("c2") },
                }
            );

            object Root(string name)
            {
                var text = $"e{id} {name}";
                var root = new Dictionary<string, object?>
                {
                    ["Number"] = 7,
                    ["Text"] = text,
                    ["NestedOptionalReference"] = Leaf($"{text} nor"),
                    ["NestedRequiredReference"] = Leaf($"{text} nrr"),
                    ["NestedCollection"] = new[] { Leaf($"{text} c1"), Leaf($"{text} c2") },
                };
                damage(root);
                return root;
            }

            object Leaf(string text) => hasDates ? new { Text = text, DoB = new DateTime(2000, 1, 1) } : new { Text = text };
        }
    }

    protected override async Task Seed29219(DbContext ctx)
    {
        await base.Seed29219(ctx);
        var incomplete = new { NonNullableScalar = 30 };
        await InsertAsync(
            ctx,
            new
            {
                Id = 3,
                Reference = incomplete,
                Collection = Two(incomplete),
            }
        );
    }

    protected override async Task Seed30028(DbContext ctx)
    {
        var branch = new { Nested = new { LeafName = "leaf" } };
        var id = 0;
        foreach (var missing in (string[])["", "Collection", "OptionalReference", "RequiredReference"])
        {
            var root = new Dictionary<string, object>
            {
                ["Collection"] = Two(branch),
                ["OptionalReference"] = branch,
                ["RequiredReference"] = branch,
            };
            root.Remove(missing);
            await InsertAsync(ctx, new { Id = ++id, Json = root });
        }
    }

    protected override Task Seed33046(DbContext ctx) =>
        InsertAsync(ctx, new { Id = 1, Rounds = Two(new { RoundNumber = 1, SubRounds = Two(new { SubRoundNumber = 2 }) }) }, "Reviews");

    protected override async Task Seed34960(Context34960 ctx)
    {
        await base.Seed34960(ctx);
        await InsertAsync(
            ctx,
            new
            {
                Id = 4,
                Reference = "null",
                Collection = "null",
            }
        );
        await InsertAsync(ctx, new { Id = 1, Collection = _dated }, "Junk");
        await InsertAsync(ctx, new { Id = 2, Reference = Two(_dated) }, "Junk");
    }

    protected override Task SeedJunkInJson(DbContext ctx) =>
        InsertAsync(
            ctx,
            new
            {
                Id = 1,
                Reference = _withUnmapped,
                ReferenceWithCtor = _withUnmapped,
                Collection = Two(_withUnmapped),
                CollectionWithCtor = Two(_withUnmapped),
            }
        );

    protected override Task SeedTrickyBuffering(DbContext ctx) => InsertAsync(ctx, new { Id = 1, Reference = _withUnmapped });

    protected override Task SeedShadowProperties(DbContext ctx) =>
        InsertAsync(
            ctx,
            new
            {
                Id = 1,
                Name = "e1",
                Reference = new { ShadowString = "Foo" },
                ReferenceWithCtor = new { ShadowInt = 143 },
                Collection = new[] { new { ShadowDouble = 5.5 }, new { ShadowDouble = 20.5 } },
                CollectionWithCtor = new object[] { new { ShadowNullableByte = 6 }, new { ShadowNullableByte = (byte?)null } },
            }
        );

    protected override async Task SeedNotICollection(DbContext ctx)
    {
        var json = new { Collection = Two(new { Foo = "text", Bar = 1 }) };
        await InsertAsync(ctx, new { Id = 1, Json = json });
        await InsertAsync(ctx, new { Id = 2, Json = json });
    }

    protected override async Task SeedBadJsonProperties(ContextBadJsonProperties ctx)
    {
        const string Text = "'Text':'a'";
        (string Name, string Members)[] scenarios =
        [
            ("baseline", Navigations(Text)),
            ("duplicated navigations", $"{Navigations(Text)},{Navigations("'Text':'a dupnav'")}"),
            ("duplicated scalars", Navigations($"{Text},'Text':'a dupprop'")),
            ("empty navigation property names", "'':{'Text':'a'},'':[{'Text':'a'}]"),
            ("empty scalar property names", Navigations("'':'a'")),
            ("null navigation property names", "null:{'Text':'a'}"),
            ("null scalar property names", Navigations("null:'a'")),
        ];
        foreach (var (id, (name, members)) in scenarios.Index())
        {
            var root = "{" + members.Replace('\'', '"') + "}";
            await InsertAsync(
                ctx,
                new
                {
                    Id = id + 1,
                    Scenario = name,
                    OptionalReference = root,
                    RequiredReference = root,
                    Collection = $"[{root},{root}]",
                }
            );
        }

        static string Navigations(string members) =>
            "'NestedOptional':{*},'NestedRequired':{*},'NestedCollection':[{*},{*}]".Replace("*", members, StringComparison.Ordinal);
    }

    private static object[] Two(object item) => [item, item];

    /// <summary>Inserts an object's properties as a row. Values other than texts and numbers become JSON.</summary>
    private static Task<int> InsertAsync(DbContext context, object row, string table = "Entities")
    {
        var columns = JsonSerializer.SerializeToElement(row).EnumerateObject().ToList();
        var names = string.Join(", ", columns.Select(column => column.Name));
        var sql = $"INSERT INTO {table} ({names}) VALUES ({string.Join(", ", columns.Select((_, i) => $"{{{i}}}"))})";
        return context.Database.ExecuteSqlRawAsync(sql, columns.Select(column => column.Value.ToString()));
    }
}
