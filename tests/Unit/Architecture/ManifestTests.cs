using DistDb.Node.Replication;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>The manifest for Kubernetes stays up to date.</summary>
public sealed class ManifestTests
{
    [Fact]
    public void Image_has_the_current_version() =>
        File.ReadAllText(Repository.PathOf("packaging/kubernetes.yaml")).Should().Contain($"image: distdb:{BuildVersion.Current}\n");
}
