using System.Globalization;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Machine.Settings;

namespace DistDb.Tests.Unit.Backups;

/// <summary>The values of <c>--at</c>.</summary>
public sealed class PointInTimeTargetTests
{
    [Theory]
    [InlineData("2026-12-26 10:00:00.123456+00", "10:00:00.123")]
    [InlineData("2026-12-26 02:00:00-08", "10:00:00")]
    [InlineData("2026-12-26 15:30:00.5+05:30", "10:00:00.500")]
    [InlineData("2026-12-26 10:00:00.123 UTC", "10:00:00.123")]
    [InlineData("2026-12-26 11:00:00 +0100", "10:00:00")]
    [InlineData("2026-12-26T10:00:00,999999999+00:00", "10:00:00.999")]
    [InlineData("2026-12-26t10:00z", "10:00:00")]
    public void Times_with_a_zone_are_accepted(string at, string utc) =>
        PointInTimeTarget
            .Parse(at)
            .Should()
            .Be(PointInTimeTarget.At(DateTimeOffset.Parse($"2026-12-26T{utc}Z", CultureInfo.InvariantCulture)));

    [Theory]
    [InlineData("2026-12-26 10:00:00.123456")]
    [InlineData("2026-12-26 10:00:00 CST")]
    [InlineData("2026-02-30 10:00:00+00")]
    [InlineData("2026-12-26 10:00:00+25")]
    [InlineData("2026-12-26")]
    public void Ambiguous_and_invalid_times_are_rejected(string at) =>
        FluentActions.Invoking(() => PointInTimeTarget.Parse(at)).Should().Throw<SettingsException>().WithMessage("*a time with a zone*");
}
