using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Transport;

public sealed class PeerHandshakeTests
{
    private static readonly byte[] _secret = Encoding.ASCII.GetBytes("a secret of the cluster");
    private static readonly PeerIdentity _zero = new()
    {
        Node = 0,
        LogId = 17,
        HasHistory = false,
        Address = "http://127.0.0.1:8080",
        IsJoining = false,
        ClusterSize = 3,
        ClusterId = Guid.Empty,
        Sqlite = "3.40.1",
        SqliteLibraries = ["3.53.4", "3.40.1"],
        Version = "1",
        Voters = [0, 2],
        IsCopy = true,
        LastEntry = new(new(3), new(40)),
    };

    private static readonly PeerIdentity _one = _zero with { Node = 1 };

    [Fact]
    public void The_handshake_exchanges_identities_and_derives_a_shared_key()
    {
        var (dialer, acceptor) = Introduced();
        dialer.ReadVerdict(acceptor.CreateVerdict(AdmissionResult.Welcome));
        dialer.Peer.Should().BeEquivalentTo(_zero with { ReadAt = dialer.Peer!.ReadAt }, o => o.ComparingByValue<LogPosition>());
        acceptor.Peer.Should().BeEquivalentTo(_one with { ReadAt = acceptor.Peer!.ReadAt }, o => o.ComparingByValue<LogPosition>());
        dialer.DeriveSessionKey().Should().Equal(acceptor.DeriveSessionKey());
    }

    [Fact]
    public void Each_connection_has_a_unique_key() =>
        Introduced().Dialer.DeriveSessionKey().Should().NotEqual(Introduced().Dialer.DeriveSessionKey());

    [Fact]
    public void Nodes_with_a_different_secret_reject_each_other()
    {
        var other = Encoding.ASCII.GetBytes("another cluster's secret");
        var (dialer, acceptor) = (new PeerHandshake(other), new PeerHandshake(_secret));
        var response = dialer.CreateResponse(acceptor.CreateChallenge(dialer.CreateHello()));
        acceptor
            .Invoking(a => a.CheckResponse(response))
            .Should()
            .Throw<PeerRefusedException>()
            .WithMessage("*a different cluster secret*");

        // A malicious node would continue the handshake despite the failure.
        dialer
            .Invoking(d => d.ReadIntroduction(acceptor.Introduce(_zero)))
            .Should()
            .Throw<PeerRefusedException>()
            .WithMessage("*a different cluster secret*");
    }

    [Fact]
    public void Messages_before_authentication_do_not_identify_the_node()
    {
        var (dialer, acceptor) = (new PeerHandshake(_secret), new PeerHandshake(_secret));
        var hello = dialer.CreateHello();
        hello.Should().HaveCount(4 + 1 + 32).And.StartWith([.. "DDBP"u8, ProtocolVersion.Oldest * 2]);
        acceptor.CreateChallenge(hello).Should().HaveCount(32);
    }

    [Fact]
    public void Identities_of_later_versions_can_have_more_fields()
    {
        var writer = new WireWriter();
        _one.Write(writer);
        var bytes = writer.ToArray();
        Array.Resize(ref bytes, bytes.Length + 5);
        var reader = new WireReader(bytes);

        var read = PeerIdentity.Read(ref reader);

        read.Should().BeEquivalentTo(_one with { ReadAt = read.ReadAt }, o => o.ComparingByValue<LogPosition>());
        PeerIdentity.Incompatibility(_zero, read).Should().BeNull();
    }

    [Fact]
    public void Identities_of_the_previous_release_lack_the_last_entry()
    {
        var writer = new WireWriter();
        (_one with { LastEntry = null }).Write(writer);
        var reader = new WireReader(writer.ToArray());

        var read = PeerIdentity.Read(ref reader);

        (read.LastEntry, read.IsCopy, read.Voters.Count).Should().Be((null, false, 0));
    }

    [Fact]
    public void Nodes_of_the_previous_release_are_accepted_until_the_cluster_has_left_their_protocol()
    {
        var (old, next) = (_one, _zero with { Protocol = ProtocolVersion.Current + 1 });
        var upgraded = next with { ClusterProtocol = next.Protocol };

        PeerIdentity.Incompatibility(next, old).Should().BeNull();
        PeerIdentity.Incompatibility(upgraded, old).Should().Match("*cannot be downgraded*start node 1 with DistDb *");
        PeerIdentity.Incompatibility(old, upgraded).Should().Be(PeerIdentity.Incompatibility(upgraded, old));
        PeerIdentity.Incompatibility(upgraded, _one with { Protocol = next.Protocol, PostponesUpgrade = true }).Should().BeNull();
    }

    [Fact]
    public void Node_without_checksums_is_rejected_with_advice() =>
        PeerIdentity
            .Incompatibility(_zero, _one with { Protocol = ProtocolVersion.Release06, Version = "0.6.0" })
            .Should()
            .Match("node 1 runs DistDb 0.6.0*no checksums; stop all nodes*");

    [Fact]
    public void Hello_of_the_previous_release_is_accepted()
    {
        byte[] hello = [.. "DDBP"u8, 17 * 2, .. new byte[32]];

        new PeerHandshake(_secret).CreateChallenge(hello).Should().HaveCount(32);
    }

    [Theory]
    [InlineData(7)]
    [InlineData(16)]
    [InlineData(ProtocolVersion.Current + 1)]
    public void Other_protocol_versions_are_rejected(int version)
    {
        byte[] hello = [.. "DDBP"u8, (byte)(version * 2), .. new byte[200]];
        new PeerHandshake(_secret)
            .Invoking(a => a.CreateChallenge(hello))
            .Should()
            .Throw<PeerRefusedException>()
            .WithMessage(
                $"*uses protocol version {version}, this node version {ProtocolVersion.Current}; run the same version on all nodes*"
            );
    }

    [Theory]
    [InlineData("cluster")]
    [InlineData("size")]
    [InlineData("sqlite")]
    [InlineData("same node")]
    [InlineData("itself")]
    [InlineData("joining another cluster")]
    public void Incompatible_nodes_reject_each_other(string difference)
    {
        var id = Guid.NewGuid();
        var self = _zero with { ClusterId = id };
        var (misfit, reason) = difference switch
        {
            "cluster" => (_one with { ClusterId = Guid.NewGuid() }, "another cluster"),
            "size" => (_one with { ClusterSize = 5 }, "cluster of 5"),
            "sqlite" => (_one with { Sqlite = "3.35.5", SqliteLibraries = ["3.35.5"] }, "SQLite library"),
            "joining another cluster" => (_one with { ClusterId = Guid.NewGuid(), IsJoining = true }, "start node 1 once with --rebuild"),
            "same node" => (_zero with { ClusterId = id, LogId = 18 }, "each node needs a unique id"),
            _ => (_zero with { ClusterId = id }, "this node (0) itself"),
        };
        PeerIdentity.Incompatibility(self, misfit).Should().Contain(reason);
        PeerIdentity.Incompatibility(misfit, self).Should().NotBeNull();
    }

    [Fact]
    public void The_cluster_size_must_match_only_between_new_nodes()
    {
        var other = _one with { ClusterSize = 5 };
        PeerIdentity.Incompatibility(_zero, other).Should().NotBeNull();
        PeerIdentity.Incompatibility(_zero, other with { HasHistory = true }).Should().BeNull();
        PeerIdentity.Incompatibility(_zero with { IsJoining = true }, other).Should().BeNull();
    }

    [Theory]
    [InlineData(PeerVerdictKind.Welcome, "")]
    [InlineData(PeerVerdictKind.Refused, "a reason")]
    [InlineData(PeerVerdictKind.Removed, "another reason")]
    internal void Admission_results_are_transmitted_unchanged(PeerVerdictKind kind, string reason)
    {
        var (dialer, acceptor) = Introduced();
        dialer.ReadVerdict(acceptor.CreateVerdict(new(kind, reason))).Should().Be(new AdmissionResult(kind, reason));
    }

    [Fact]
    public void Forged_and_replayed_admission_results_are_rejected()
    {
        var (dialer, acceptor) = Introduced();
        var verdict = acceptor.CreateVerdict(AdmissionResult.Welcome);
        for (var bit = 0; bit < verdict.Length * 8; bit++)
        {
            byte[] altered = [.. verdict];
            altered[bit / 8] ^= (byte)(1 << (bit % 8));
            Refused(altered);
        }

        Refused([]);
        Refused([(byte)PeerVerdictKind.Removed, 0]);
        Refused(verdict[1..]);
        Refused(Introduced().Acceptor.CreateVerdict(AdmissionResult.Removed("you were removed")));
        dialer.ReadVerdict(verdict).Should().Be(AdmissionResult.Welcome);

        void Refused(byte[] bytes) => dialer.Invoking(d => d.ReadVerdict(bytes)).Should().Throw<PeerRefusedException>();
    }

    [Fact]
    public void A_node_without_a_cluster_id_can_join_any_cluster() =>
        PeerIdentity.Incompatibility(_one, _zero with { ClusterId = Guid.NewGuid() }).Should().BeNull();

    [Fact]
    public void Replayed_handshakes_are_rejected()
    {
        var (dialer, acceptor) = (new PeerHandshake(_secret), new PeerHandshake(_secret));
        var hello = dialer.CreateHello();
        var challenge = acceptor.CreateChallenge(hello);
        var response = dialer.CreateResponse(challenge);
        acceptor.CheckResponse(response);
        var introduction = acceptor.Introduce(_zero);
        dialer.ReadIntroduction(introduction);

        var again = new PeerHandshake(_secret);
        again.CreateChallenge(hello);
        again.Invoking(a => a.CheckResponse(response)).Should().Throw<PeerRefusedException>("the response is to another challenge");
        var victim = new PeerHandshake(_secret);
        victim.CreateHello();
        victim.CreateResponse(challenge);
        victim.Invoking(v => v.ReadIntroduction(introduction)).Should().Throw<PeerRefusedException>("it is for another hello");
    }

    [Fact]
    public void Reflected_handshake_messages_are_rejected()
    {
        var (dialer, acceptor) = (new PeerHandshake(_secret), new PeerHandshake(_secret));
        var response = dialer.CreateResponse(acceptor.CreateChallenge(dialer.CreateHello()));
        dialer.Invoking(d => d.ReadIntroduction(response)).Should().Throw<PeerRefusedException>();
        acceptor.CheckResponse(response);
        var introduction = acceptor.Introduce(_zero);
        acceptor.Invoking(a => a.ReadIntroduction(introduction)).Should().Throw<PeerRefusedException>();
    }

    [Fact]
    public void Altered_handshake_messages_are_rejected()
    {
        for (var step = 0; step < 5; step++)
        {
            for (var at = 0; ; at++)
            {
                var position = at;
                var reached = false;
                FluentActions
                    .Invoking(() =>
                    {
                        Introduced((number, bytes) => number == step ? Alter(bytes) : bytes);
                        if (!reached)
                        {
                            throw new PeerRefusedException("");
                        }
                    })
                    .Should()
                    .Throw<PeerRefusedException>($"byte {at} of message {step} was altered");
                if (!reached)
                {
                    break;
                }

                byte[] Alter(byte[] bytes)
                {
                    if (position < bytes.Length)
                    {
                        reached = true;
                        bytes[position] ^= 1;
                    }

                    return bytes;
                }
            }
        }
    }

    [Fact]
    public void Random_handshake_messages_are_rejected()
    {
        var random = new Random(8);
        for (var i = 0; i < TestSize.Of(small: 500, large: 5000); i++)
        {
            var bytes = new byte[random.Next(120)];
            random.NextBytes(bytes);
            byte[] hello = (i % 3) switch
            {
                0 => bytes,
                1 => [.. "DDBP"u8, .. bytes],
                _ => [.. "DDBP"u8, ProtocolVersion.Oldest * 2, .. bytes],
            };
            new PeerHandshake(_secret).Invoking(a => a.CheckResponse(a.CreateChallenge(hello))).Should().Throw<PeerRefusedException>();
            var dialer = new PeerHandshake(_secret);
            dialer.CreateHello();
            dialer.Invoking(d => d.ReadIntroduction(d.CreateResponse(bytes))).Should().Throw<PeerRefusedException>();
            dialer.Invoking(d => d.ReadIntroduction(bytes)).Should().Throw<PeerRefusedException>();
        }
    }

    /// <summary>Performs a complete handshake between two nodes.</summary>
    /// <param name="carry">Transfers each message and may change it; receives its number.</param>
    private static (PeerHandshake Dialer, PeerHandshake Acceptor) Introduced(Func<int, byte[], byte[]>? carry = null)
    {
        carry ??= (_, bytes) => bytes;
        var (dialer, acceptor) = (new PeerHandshake(_secret), new PeerHandshake(_secret));
        var challenge = acceptor.CreateChallenge(carry(0, dialer.CreateHello()));
        acceptor.CheckResponse(carry(2, dialer.CreateResponse(carry(1, challenge))));
        dialer.ReadIntroduction(carry(3, acceptor.Introduce(_zero)));
        acceptor.ReadIntroduction(carry(4, dialer.Introduce(_one)));
        return (dialer, acceptor);
    }
}
