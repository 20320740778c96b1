using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Telemetry;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.Extensions.Logging.Testing;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Api;

public sealed class AuditLogTests : IDisposable
{
    private readonly FakeLogger<AuditLog> _log = new();
    private readonly FakeTimeProvider _time = new();
    private readonly AuditLog _audit;

    public AuditLogTests() => _audit = new(() => null, _time, _log);

    public void Dispose() => _audit.Dispose();

    [Fact]
    public void A_flood_is_limited_and_counted_and_hides_no_other_kind_of_event()
    {
        for (var i = 0; i < 1000; i++)
        {
            _audit.AddFailedCall("10.0.0.9", $"guess-{i}", StatusCodes.Status401Unauthorized, "unauthorized");
            _audit.AddOperation(
                new CreateDatabaseOperation($"d{i}", IfNotExists: false),
                new("10.0.0.9", "thief"),
                StatusCodes.Status200OK
            );
            _audit.AddOperation(
                new DropDatabaseOperation("none", IfExists: false),
                new("10.0.0.9", "thief"),
                StatusCodes.Status404NotFound
            );
        }

        var drop = new DropDatabaseOperation("shop", IfExists: false);
        _audit.AddOperation(drop, new("10.0.0.9", "thief"), StatusCodes.Status499ClientClosedRequest);
        _audit.AddOperation(drop, new("10.0.0.9", "thief"), StatusCodes.Status200OK);

        _log.Collector.Count.Should().Be((2 * (AuditLog.EventsMax + 1)) + 1000 + 2, "an admin's possible successes are always logged");
        _log.LatestRecord.Message.Should().Be("Audit: drop_db shop from 10.0.0.9 ended with status 200; client token: thief.");
        _log.Collector.Clear();

        _time.Advance(TimeSpan.FromMinutes(1));

        _log.Collector.GetSnapshot()
            .Select(record => record.Message)
            .Should()
            .BeEquivalentTo(
                "Audit: 940 earlier events for rejected tokens were omitted.",
                "Audit: 940 earlier events for failed drop_db were omitted."
            );
        _audit.AddFailedCall("10.0.0.9", "the-secret", StatusCodes.Status401Unauthorized, "unauthorized");
        _log.LatestRecord.Message.Should()
            .Be("Audit: a call of the .NET provider from 10.0.0.9 was rejected with status 401; client token: unknown or revoked.");
    }

    [Fact]
    public void A_node_that_stops_during_a_flood_logs_its_size()
    {
        for (var i = 0; i < AuditLog.EventsMax + 5; i++)
        {
            _audit.AddFailedCall("10.0.0.9", $"guess-{i}", StatusCodes.Status401Unauthorized, "unauthorized");
        }

        _audit.Dispose();

        _log.LatestRecord.Message.Should().Be("Audit: 5 earlier events for rejected tokens were omitted.");
    }

    [Fact]
    public async Task A_request_that_ends_with_an_internal_error_is_logged()
    {
        using var instruments = new NodeInstruments();
        var context = new DefaultHttpContext { Request = { Method = "GET", Path = "/backup" } };
        context.SetEndpoint(
            new RouteEndpoint(_ => Task.CompletedTask, RoutePatternFactory.Parse("/backup"), 0, new(new AuditLog.Audited()), "")
        );

        await new RequestMetrics(instruments, _audit, new(0), new FakeLogger<RequestMetrics>()).InvokeAsync(context, failed =>
        {
            // This is what ASP.NET Core's exception handler does.
            failed.SetEndpoint(null);
            failed.Response.StatusCode = StatusCodes.Status500InternalServerError;
            return Task.CompletedTask;
        });

        _log.LatestRecord.Message.Should().StartWith("Audit: GET /backup").And.Contain("ended with status 500");
    }

    [Fact]
    public void A_path_cannot_forge_a_line_or_fill_the_log()
    {
        var context = new DefaultHttpContext { Request = { Method = "GET", Path = "/a\nb" + new string('c', 5000) } };
        context.Request.Headers.Authorization = "Bearer a-token-that-is-long-enough";

        _audit.AddRequest(context, route: null, StatusCodes.Status401Unauthorized);

        _log.LatestRecord.Message.Should().StartWith("Audit: GET /a%0Abccc").And.Match(message => message.Length < 400);
    }
}
