using System.Text.RegularExpressions;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.Tests.Unit.Api;

/// <summary>Access decisions, depending on the node's tokens and the client's credentials.</summary>
public sealed class AccessControlTests
{
    private static readonly DateTimeOffset _now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);

    private static readonly TokenSet _tokens = TokenSet.Empty.With([
        .. TokenRoles.All.Select(r => Stored(TokenRoles.NameOf(r), r, expiresMs: null)),
        Stored("expired", TokenRole.Admin, _now.ToUnixTimeMilliseconds()),
        Stored("expiring", TokenRole.Admin, _now.ToUnixTimeMilliseconds() + 1),
    ]);

    [Fact]
    public void Access_mode_depends_on_tokens_and_loopback()
    {
        foreach (var awaitsFirst in (bool[])[false, true])
        {
            AccessControl.ModeOf(_tokens, isLoopback: true, awaitsFirst).Should().Be(AccessMode.ByToken);
            AccessControl.ModeOf(_tokens, isLoopback: false, awaitsFirst).Should().Be(AccessMode.ByToken);
            AccessControl.ModeOf(TokenSet.Empty, isLoopback: false, awaitsFirst).Should().Be(AccessMode.Closed, "a network is never open");
            AccessControl.ModeOf(null, isLoopback: false, awaitsFirst).Should().Be(AccessMode.Closed);
        }

        AccessControl.ModeOf(TokenSet.Empty, isLoopback: true, awaitsFirst: false).Should().Be(AccessMode.Open);
        AccessControl.ModeOf(null, isLoopback: true, awaitsFirst: false).Should().Be(AccessMode.Unknown, "there may be tokens");
        AccessControl
            .ModeOf(TokenSet.Empty, isLoopback: true, awaitsFirst: true)
            .Should()
            .Be(AccessMode.Closed, "an initial token means that clients need tokens");
        AccessControl.ModeOf(null, isLoopback: true, awaitsFirst: true).Should().Be(AccessMode.Closed);
    }

    [Fact]
    public void Leader_rejection_becomes_not_ready_if_the_node_could_not_check_the_token()
    {
        var verdict = new Failure(FailureCode.Unauthorized, "by the leader");
        AccessControl.Explain(verdict, shown: null, now: null).Should().Be(verdict, "there was none");
        AccessControl.Explain(verdict, "dt_x", now: null).Code.Should().Be(FailureCode.NotReady);
        var wrong = new Failure(FailureCode.Unauthorized, "it is wrong");
        AccessControl.Explain(verdict, "dt_x", wrong).Should().Be(wrong, "the node knows by now");
        var other = new Failure(FailureCode.Constraint, "other");
        AccessControl.Explain(other, "dt_x", now: null).Should().Be(other);
    }

    [Fact]
    public void Roles_include_the_permissions_of_lower_roles()
    {
        foreach (var needed in TokenRoles.All)
        {
            foreach (var role in TokenRoles.All)
            {
                var (access, refusal) = AccessControl.Authorize(
                    AccessMode.ByToken,
                    _tokens,
                    TokenOf(TokenRoles.NameOf(role)),
                    needed,
                    _now
                );
                if (role >= needed)
                {
                    access
                        .Should()
                        .BeEquivalentTo(
                            new
                            {
                                TokenName = TokenRoles.NameOf(role),
                                Role = role,
                                Databases = Array.Empty<string>(),
                            }
                        );
                }
                else
                {
                    access.Should().BeNull();
                    refusal!.Code.Should().Be(FailureCode.Forbidden);
                    refusal.Detail.Should().Contain($"\"{TokenRoles.NameOf(needed)}\"");
                }
            }
        }
    }

    [Theory]
    [InlineData(null)]
    [InlineData("wrong")]
    [InlineData("expired")]
    public void Missing_wrong_and_expired_tokens_are_rejected(string? name)
    {
        var (access, refusal) = AccessControl.Authorize(
            AccessMode.ByToken,
            _tokens,
            name is null ? null : TokenOf(name),
            TokenRole.Read,
            _now
        );
        access.Should().BeNull();
        refusal!.Code.Should().Be(FailureCode.Unauthorized);
        AccessControl
            .Authorize(AccessMode.ByToken, _tokens, TokenOf("expiring"), TokenRole.Admin, _now)
            .Access.Should()
            .NotBeNull("it has a millisecond left");
    }

    [Fact]
    public void Access_without_tokens_depends_on_the_access_mode()
    {
        foreach (var needed in TokenRoles.All)
        {
            AccessControl.Authorize(AccessMode.Open, TokenSet.Empty, null, needed, _now).Access.Should().Be(ClientAccess.Unlimited);
            AccessControl
                .Authorize(AccessMode.Closed, TokenSet.Empty, TokenOf("admin"), needed, _now)
                .Refusal!.Code.Should()
                .Be(FailureCode.NotReady);
            var (access, refusal) = AccessControl.Authorize(AccessMode.Unknown, TokenSet.Empty, TokenOf("admin"), needed, _now);
            (access is null).Should().Be(needed > TokenRole.Read);
            (refusal?.Code).Should().Be(needed > TokenRole.Read ? FailureCode.NotReady : null);
        }
    }

    [Fact]
    public async Task Routes_without_an_access_rule_return_403()
    {
        await using var services = new ServiceCollection().AddLogging().AddProblemDetails().BuildServiceProvider();
        var context = new DefaultHttpContext { RequestServices = services };
        using var body = new MemoryStream();
        context.Response.Body = body;
        context.SetEndpoint(
            new RouteEndpoint(_ => Task.CompletedTask, RoutePatternFactory.Parse("/new"), 0, EndpointMetadataCollection.Empty, "new")
        );
        var isReached = false;

        // All dependencies are null: the request must be rejected without checking the node's state.
        await new AccessControl(null!, null!, null!, null!, null!, () => [], isLoopback: true).InvokeAsync(context, _ =>
        {
            isReached = true;
            return Task.CompletedTask;
        });
        isReached.Should().BeFalse();
        context.Response.StatusCode.Should().Be(StatusCodes.Status403Forbidden);
    }

    [Theory]
    [InlineData("Bearer abc", "abc")]
    [InlineData("bearer abc", "abc")]
    [InlineData("BEARER   abc ", "abc")]
    [InlineData("Bearer", null)]
    [InlineData("Bearer ", null)]
    [InlineData("Basic abc", null)]
    [InlineData("abc", null)]
    [InlineData("", null)]
    public void Authorization_header_is_parsed_strictly(string header, string? token)
    {
        var context = new DefaultHttpContext();
        context.Request.Headers.Authorization = header;
        BearerToken.Of(context.Request).Should().Be(token);
        context.Request.Headers.Authorization = new[] { header, "Bearer abc" };
        BearerToken.Of(context.Request).Should().BeNull("two tokens are ambiguous");
        context.Request.Headers.Authorization = "Bearer " + new string('a', BearerToken.LengthMax + 16);
        BearerToken.Of(context.Request).Should().BeNull();
    }

    [Fact]
    public void Generated_tokens_are_random_and_have_a_prefix()
    {
        var tokens = Enumerable.Range(0, 100).Select(_ => BearerToken.Create()).ToList();
        tokens.Should().OnlyHaveUniqueItems().And.OnlyContain(t => Regex.IsMatch(t, "^distdb_[A-Za-z0-9_-]{43}$"));
        tokens.Should().OnlyContain(t => BearerToken.FindFault(t) == null);
    }

    [Theory]
    [InlineData("fifteen-letters", false)]
    [InlineData("sixteen-letters!", true)]
    [InlineData(" sixteen-letters!\n", true)]
    [InlineData("sixteen letters!", false)]
    [InlineData("sixteen-letterß!", false)]
    public void Custom_tokens_need_at_least_16_ASCII_characters_without_spaces(string text, bool isGood)
    {
        var parse = FluentActions.Invoking(() => BearerToken.Parse(text, "somewhere"));
        if (isGood)
        {
            parse.Should().NotThrow();
        }
        else
        {
            parse.Should().Throw<InvalidDataException>().Which.Message.Should().Contain("somewhere").And.NotContain(text);
        }
    }

    private static string TokenOf(string name) => $"token-of-{name}-0123456789";

    private static StoredToken Stored(string name, TokenRole role, long? expiresMs) =>
        new(name, role, [], CreatedMs: 0, expiresMs, BearerToken.HashOf(TokenOf(name)));
}
