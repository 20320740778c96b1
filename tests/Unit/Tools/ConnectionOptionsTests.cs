using DistDb.Tools.Client;

namespace DistDb.Tests.Unit.Tools;

/// <summary>The addresses in <c>--url</c>, and in <c>--to</c> of <c>distdb move</c>.</summary>
public sealed class ConnectionOptionsTests
{
    [Theory]
    [InlineData("localhost", false, "http://localhost:8080/")]
    [InlineData("10.0.0.1,db1:9000", true, "https://10.0.0.1:8080/,https://db1:9000/")]
    [InlineData("[::1]", false, "http://[::1]:8080/")]
    [InlineData("https://db0", false, "https://db0/")]
    public void Only_an_address_without_a_scheme_is_completed(string typed, bool usesTls, string meant) =>
        string.Join<Uri>(',', ConnectionOptions.ReadUrls(typed, usesTls)).Should().Be(meant);
}
