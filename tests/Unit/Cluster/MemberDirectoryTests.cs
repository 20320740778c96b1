using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Cluster;

/// <summary>How node 0 determines the address of node 1.</summary>
public sealed class MemberDirectoryTests
{
    private readonly Recorder _transport = new();

    [Fact]
    public void Default_addresses_are_used_if_none_are_recorded()
    {
        var directory = Create(given: null);
        directory.Update(Membership.OfVoters([new(0), new(1)]), isCommitted: true, isNew: false);
        _transport.Called.Should().Be("http://127.0.0.1:8081/");
        directory.AddressOf(new(1)).Should().Be("http://127.0.0.1:8081");
        directory.Peers.Should().Equal(new NodeId(1));
    }

    [Fact]
    public void Recorded_addresses_override_default_addresses()
    {
        var directory = Create(given: null);
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: false);
        _transport.Called.Should().Be("http://recorded/");
    }

    [Fact]
    public void Configured_addresses_override_earlier_recorded_addresses()
    {
        var directory = Create(given: "http://given");
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: false);
        _transport.Called.Should().Be("http://given/");
        directory.AddressOf(new(1)).Should().Be("http://recorded", "this is what clients should use");
    }

    [Fact]
    public void Address_changes_at_runtime_override_configured_addresses()
    {
        var directory = Create(given: "http://given");
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: false);
        directory.Update(Recorded("http://moved"), isCommitted: false, isNew: true);
        _transport.Called.Should().Be("http://moved/");
        directory.AddressOf(new(1)).Should().Be("http://moved");
    }

    [Fact]
    public void The_first_recorded_address_is_not_an_address_change()
    {
        var directory = Create(given: "http://given");
        directory.Update(Membership.OfVoters([new(0), new(1)]), isCommitted: true, isNew: false);
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: true);
        _transport.Called.Should().Be("http://given/");
        directory.Update(Recorded("http://moved"), isCommitted: true, isNew: true);
        _transport.Called.Should().Be("http://moved/", "this one is");
    }

    [Fact]
    public void Configured_addresses_override_earlier_address_changes()
    {
        var directory = Create(given: "http://given");
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: false);
        directory.Update(Recorded("http://moved"), isCommitted: true, isNew: false);
        _transport.Called.Should().Be("http://given/");
        directory.AddressOf(new(1)).Should().Be("http://moved");
    }

    [Fact]
    public void Truncated_address_changes_are_undone()
    {
        var directory = Create(given: "http://given");
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: false);
        directory.Update(Recorded("http://moved"), isCommitted: false, isNew: true);
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: false);
        _transport.Called.Should().Be("http://given/");
    }

    [Fact]
    public void Address_changes_persist_when_other_members_change()
    {
        var directory = Create(given: "http://given");
        directory.Update(Recorded("http://recorded"), isCommitted: true, isNew: false);
        directory.Update(Recorded("http://moved"), isCommitted: true, isNew: true);
        directory.Update(Recorded("http://moved").With(new(new(2), false, 7, "http://third")), isCommitted: true, isNew: true);
        _transport.Called.Should().Be("http://moved/");
    }

    private static Membership Recorded(string address) =>
        new([new(new(0), true, 5, "http://127.0.0.1:8080"), new(new(1), true, 6, address)]);

    private MemberDirectory Create(string? given)
    {
        var addresses = new Dictionary<NodeId, Uri> { [new(0)] = new("http://127.0.0.1:8080"), [new(1)] = new("http://127.0.0.1:8081") };
        var byHand = given is null ? [] : new Dictionary<NodeId, Uri> { [new(1)] = new(given) };
        var settings = new ClusterSettings(addresses) { GivenAddresses = byHand };
        return new(new(0), settings, _transport, settings.InitialMembership);
    }

    private sealed class Recorder : IPeerTransport
    {
        public string? Called { get; private set; }

        public IReadOnlyCollection<NodeId> NonMembers => [];

        public bool HasMetCluster => false;

        public Action<string>? Expelled { get; set; }

        public Action<PeerIdentity>? Claimed { get; set; }

        public void Introduce(Func<PeerIdentity> self, Action<NodeId, PeerMessage> receive) => throw new NotSupportedException();

        public void SetPeers(IReadOnlyDictionary<NodeId, PeerRecord> peers, IReadOnlyDictionary<NodeId, ulong> removed) =>
            Called = peers.GetValueOrDefault(new(1))?.Address?.ToString();

        public void Send(NodeId peer, PeerMessage message) => throw new NotSupportedException();

        public LinkState StateOf(NodeId peer) => throw new NotSupportedException();

        public PartCounts PartsOf(NodeId peer) => PartCounts.None;

        public PeerIdentity? IdentityOf(NodeId peer) => throw new NotSupportedException();
    }
}
