using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>Tokens in the cluster's file, and the roles that statements require according to SQLite's classification.</summary>
public sealed class TokenTests : IDisposable
{
    private readonly TestDatabase _db = new(name: DatabaseName.Cluster);

    private TokenSet Tokens => _db.Writer.Cluster!.Tokens.Committed;

    public void Dispose() => _db.Dispose();

    /// <summary>Statements that look like another type, with the role that they require.</summary>
    public static IEnumerable<ITheoryDataRow> Statements =>
        new TheoryData<string, TokenRole>
        {
            { "INSERT INTO t (a) VALUES (7)", TokenRole.Write },
            { "INSERT INTO t (a) VALUES (7) RETURNING a", TokenRole.Write },
            { "WITH x AS (SELECT 7) INSERT INTO t (a) SELECT * FROM x", TokenRole.Write },
            { "WITH x AS (SELECT 1) DELETE FROM t WHERE a IN x RETURNING *", TokenRole.Write },
            { "/* SELECT */ UPDATE t SET b = 1", TokenRole.Write },
            { "-- SELECT 1\n DELETE FROM t", TokenRole.Write },
            { ";; ;REPLACE INTO t (a) VALUES (7)", TokenRole.Write },
            { "INSERT INTO v VALUES (1)", TokenRole.Write },
            { "INSERT INTO f (f) VALUES ('optimize')", TokenRole.Write },
            { "CREATE TABLE u (a)", TokenRole.Schema },
            { "/* INSERT */ CREATE TABLE u AS SELECT * FROM t", TokenRole.Schema },
            { "CREATE TABLE IF NOT EXISTS t (a)", TokenRole.Schema },
            { "CREATE TRIGGER r2 AFTER INSERT ON t BEGIN DELETE FROM t; END", TokenRole.Schema },
            { "CREATE VIEW w AS SELECT 1", TokenRole.Schema },
            { "CREATE VIRTUAL TABLE g USING fts5(a)", TokenRole.Schema },
            { "ALTER TABLE t RENAME COLUMN b TO c", TokenRole.Schema },
            { "DROP TABLE t", TokenRole.Schema },
            { "DROP TABLE IF EXISTS missing", TokenRole.Schema },
            { "ANALYZE", TokenRole.Schema },
            { "REINDEX", TokenRole.Schema },
        };

    [Theory]
    [MemberData(nameof(Statements))]
    internal void Statements_require_the_role_for_their_effect(string sql, TokenRole needed)
    {
        using var db = new TestDatabase();
        db.Do(
            "CREATE TABLE t (a, b)",
            "INSERT INTO t VALUES (1, 2)",
            "CREATE VIEW v AS SELECT a FROM t",
            "CREATE TRIGGER r INSTEAD OF INSERT ON v BEGIN INSERT INTO t (a) VALUES (new.a); END",
            "CREATE VIRTUAL TABLE f USING fts5(a)"
        );
        foreach (var role in TokenRoles.All)
        {
            foreach (
                var command in (WriteCommand[])
                    [db.Command(TestDatabase.Sql(sql)), db.Transaction(TestDatabase.Sql("SELECT 1"), TestDatabase.Sql(sql))]
            )
            {
                db.Writer.Begin(db.NextEntry());
                var outcome = db.Writer.Execute(command, 0, new(MayChangeSchema: true, role), Timeout.InfiniteTimeSpan);
                db.Writer.Rollback();
                if (role >= needed)
                {
                    outcome.Should().BeOfType<WriteOutcome.Succeeded>();
                }
                else
                {
                    var failure = outcome.Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;
                    failure.Code.Should().Be(FailureCode.Forbidden);
                    failure.Detail.Should().Contain($"\"{TokenRoles.NameOf(needed)}\"").And.Contain($"\"{TokenRoles.NameOf(role)}\"");
                }
            }
        }
    }

    [Fact]
    public void Operations_require_their_role()
    {
        Operation[] operations =
        [
            new PromoteOperation(1),
            new CompareOperation([], ChecksIndexes: false),
            new CreateDatabaseOperation("x", false),
            new DropDatabaseOperation("x", true),
            Create("other", TokenRole.Admin),
            new RevokeTokenOperation("admin"),
        ];
        foreach (var operation in operations)
        {
            Fail(operation, TokenRole.Schema).Code.Should().Be(FailureCode.Forbidden);
        }

        Fail(new DeleteQueryOperation("main", "a"), TokenRole.Read).Code.Should().Be(FailureCode.Forbidden);
        Tokens.All.Should().BeEmpty();
    }

    [Fact]
    public void Token_is_found_by_its_hash_until_it_is_revoked()
    {
        Do(Create("admin", TokenRole.Admin));
        Do(Create("app", TokenRole.Write, ["a", "b"], lifetimeMs: 5000));
        var app = Tokens.Find(Hash("app"))!;
        (app.Name, app.Role, string.Join(' ', app.Databases)).Should().Be(("app", TokenRole.Write, "a b"));
        app.ExpiresMs.Should().Be(app.CreatedMs + 5000);
        app.HasExpired(DateTimeOffset.FromUnixTimeMilliseconds(app.CreatedMs + 4999)).Should().BeFalse();
        app.HasExpired(DateTimeOffset.FromUnixTimeMilliseconds(app.CreatedMs + 5000)).Should().BeTrue();
        var admin = Tokens.Find(Hash("admin"))!;
        (admin.ExpiresMs, admin.Databases.Count, admin.HasExpired(DateTimeOffset.MaxValue)).Should().Be((null, 0, false));
        Tokens.Find(Hash("wrong")).Should().BeNull();
        byte[] almost = [.. Hash("app")];
        almost[^1] ^= 1;
        Tokens.Find(almost).Should().BeNull("the whole hash counts");

        Do(new RevokeTokenOperation("app"));
        Tokens.Find(Hash("app")).Should().BeNull();
        _db.Restart();
        Tokens.All.Select(t => t.Name).Should().Equal("admin");
        Tokens.Find(Hash("admin")).Should().NotBeNull("it is content of the file");
    }

    [Fact]
    public void Rolled_back_token_is_not_stored()
    {
        Do(Create("admin", TokenRole.Admin));
        _db.Writer.Begin(_db.NextEntry());
        Execute(Create("app", TokenRole.Read)).Should().BeOfType<WriteOutcome.Succeeded>();
        Tokens.Find(Hash("app")).Should().BeNull("it is not committed");
        _db.Writer.Rollback();
        Do(new PromoteOperation(1));
        Tokens.All.Should().ContainSingle();
    }

    [Theory]
    [InlineData(TokenRole.Read, null)]
    [InlineData(TokenRole.Schema, null)]
    [InlineData(TokenRole.Admin, 1000L)]
    internal void First_token_must_be_an_admin_without_expiry(TokenRole role, long? lifetimeMs)
    {
        Fail(Create("first", role, [], lifetimeMs)).Code.Should().Be(FailureCode.Conflict);
        Tokens.All.Should().BeEmpty();
    }

    [Fact]
    public void Last_admin_token_cannot_be_revoked()
    {
        Do(Create("one", TokenRole.Admin));
        Do(Create("passing", TokenRole.Admin, [], lifetimeMs: 1000));
        Do(Create("reader", TokenRole.Read));
        Fail(new RevokeTokenOperation("one")).Code.Should().Be(FailureCode.Conflict);
        Do(Create("two", TokenRole.Admin));
        Do(new RevokeTokenOperation("one"));
        Do(new RevokeTokenOperation("passing"));
        Do(new RevokeTokenOperation("reader"));
        Fail(new RevokeTokenOperation("two")).Code.Should().Be(FailureCode.Conflict);
    }

    [Fact]
    public void Token_names_are_unique_and_only_one_token_can_be_the_first()
    {
        Do(Create("admin", TokenRole.Admin, mustBeFirst: true));
        Fail(Create("admin", TokenRole.Read)).Detail.Should().Contain("\"admin\"");
        Fail(Create("second", TokenRole.Admin, mustBeFirst: true)).Code.Should().Be(FailureCode.Conflict);
        Fail(new RevokeTokenOperation("missing")).Code.Should().Be(FailureCode.NoSuchToken);
        Tokens.All.Should().ContainSingle();
    }

    private static byte[] Hash(string token) => SHA256.HashData(Encoding.UTF8.GetBytes(token));

    [Theory]
    [InlineData(23, "admin new old")]
    [InlineData(25, "admin new")]
    public void A_new_token_deletes_those_that_have_expired_a_day_before(int hours, string names)
    {
        Do(Create("admin", TokenRole.Admin));
        Do(Create("old", TokenRole.Read, ["a"], lifetimeMs: 1));

        _db.Writer.Begin(_db.NextEntry() with { TimeMs = Tokens.All[1].CreatedMs + (hours * 3_600_000) });
        Execute(Create("new", TokenRole.Read)).Should().BeOfType<WriteOutcome.Succeeded>();
        _db.Writer.Commit();

        string.Join(' ', Tokens.All.Select(token => token.Name)).Should().Be(names);
        Tokens.For("a").Should().HaveCount(names.Contains("old") ? 1 : 0);
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void At_the_limit_a_new_token_replaces_an_expired_one_and_an_admin_still_gets_one()
    {
        Do(Create("admin", TokenRole.Admin));
        Do(new CreateDatabaseOperation("marker", IfNotExists: false));
        var expiredMs = Tokens.All[0].CreatedMs - 2;
        var tokens = Enumerable
            .Range(1, TokenTable.CountMax - 1)
            .Select(i => new Arrival.Token(Create($"t{i}", TokenRole.Read, ["a", "b"], lifetimeMs: i == 1 ? 1 : null), expiredMs));
        Do(new DropDatabaseOperation("marker", IfExists: false) { RestoredTokens = [.. tokens] });

        Fail(Create("wide", TokenRole.Read, ["a", "b", "c", "d", "e"])).Detail.Should().Contain("400000 database names");
        Do(Create("last", TokenRole.Read));
        Fail(Create("more", TokenRole.Read)).Detail.Should().Contain("limit of 200000 tokens");
        Do(Create("rescue", TokenRole.Admin));

        Tokens.FindByName("t1").Should().BeNull();
        Tokens.Find(Hash("t77777"))!.Name.Should().Be("t77777");
    }

    [Theory]
    [InlineData("reader", "admin", 1, "same secret as another token")]
    [InlineData("reader", "own", 1L << 60, "between the years")]
    [InlineData("two\nlines", "own", 1, "letters, digits")]
    public void A_token_that_comes_with_a_move_is_checked_like_any_other(string name, string secret, long createdMs, string reason)
    {
        Do(Create("admin", TokenRole.Admin));
        var token = new Arrival.Token(Create(name, TokenRole.Read, ["a"]) with { Hash = Hash(secret) }, createdMs);
        var load = new LoadDatabaseOperation("a", "staging", 0, Replaces: false, ForeignKeys: true);

        Fail(load with { Arrival = new(Guid.NewGuid(), Guid.NewGuid(), [token], []) }).Detail.Should().Contain(reason);
    }

    private static CreateTokenOperation Create(
        string name,
        TokenRole role,
        IReadOnlyList<string>? databases = null,
        long? lifetimeMs = null,
        bool mustBeFirst = false
    ) => new(name, role, databases ?? [], lifetimeMs, Hash(name), mustBeFirst);

    private WriteOutcome Execute(Operation operation, TokenRole role = TokenRole.Admin) =>
        _db.Writer.Execute(new() { Operation = operation }, 0, new(MayChangeSchema: true, role), Timeout.InfiniteTimeSpan);

    private void Do(Operation operation)
    {
        _db.Writer.Begin(_db.NextEntry());
        Execute(operation).Should().BeOfType<WriteOutcome.Succeeded>();
        _db.Writer.Commit();
    }

    private Failure Fail(Operation operation, TokenRole role = TokenRole.Admin)
    {
        _db.Writer.Begin(_db.NextEntry());
        var outcome = Execute(operation, role);
        _db.Writer.Rollback();
        return outcome.Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;
    }
}
