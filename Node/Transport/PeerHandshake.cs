using System.Security.Cryptography;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Transport;

/// <summary>
/// Mutual authentication of two nodes. Each proves that it knows the cluster secret, without sending it, and both derive a session key that
/// authenticates all later messages. The dialer proves it first, and a node sends its identity only after the other's proof, so a client
/// without the secret receives only random bytes. Both nodes contribute a new nonce, which prevents replay attacks. Performs no I/O.
/// <code>
/// dialer   -> hello          magic "DDBP", its oldest protocol version, nonce: 32 bytes
/// acceptor -> challenge      nonce: 32 bytes
/// dialer   -> response       proof
/// acceptor -> introduction   identity, proof
/// dialer   -> introduction   identity, proof
/// acceptor -> verdict        kind: 1 byte, reason: text, proof; the connection is closed unless the kind is "welcome"
///
/// proof       = HMAC(secret, "proof", all messages so far and this one, without their proofs)
/// session key = HMAC(secret, "session", all messages without their proofs)
/// </code>
/// </summary>
/// <param name="secrets">The cluster secrets. The dialer uses the first, and the acceptor the one that the dialer has proved.</param>
internal sealed class PeerHandshake(params IReadOnlyList<byte[]> secrets)
{
    /// <summary>The reason for rejecting a node with a different secret.</summary>
    internal const string OtherSecret = "the peer has a different cluster secret; use the same secret on all nodes";

    /// <summary>The reason for rejecting a connection with something else.</summary>
    internal const string NoNode = "the peer is not a DistDb node, or runs another version";
    private const int NonceBytes = 32;
    private const int ProofBytes = HMACSHA256.HashSizeInBytes;
    private static readonly byte[] _magic = "DDBP"u8.ToArray();

    /// <summary>
    /// All messages so far without their proofs, each with a length prefix, so that different conversations never produce the same bytes.
    /// </summary>
    private readonly WireWriter _messages = new();

    /// <summary>The secret of this handshake. For the acceptor, available after <see cref="CheckResponse"/>.</summary>
    public byte[] Secret { get; private set; } = secrets[0];

    /// <summary>The identity that this node has sent.</summary>
    public PeerIdentity? Self { get; private set; }

    /// <summary>The identity that the other node has sent.</summary>
    public PeerIdentity? Peer { get; private set; }

    /// <summary>Dialer: creates the first message.</summary>
    public byte[] CreateHello()
    {
        var hello = new WireWriter();
        hello.WriteRaw(_magic);
        hello.WriteSigned(ProtocolVersion.Oldest);
        hello.WriteRaw(RandomNumberGenerator.GetBytes(NonceBytes));
        _messages.WriteBytes(hello.Written.Span);
        return hello.ToArray();
    }

    /// <summary>Acceptor: responds to the hello.</summary>
    /// <exception cref="PeerRefusedException">The message is not a hello of a supported version.</exception>
    public byte[] CreateChallenge(ReadOnlySpan<byte> hello)
    {
        CheckHello(hello);
        var challenge = RandomNumberGenerator.GetBytes(NonceBytes);
        _messages.WriteBytes(hello);
        _messages.WriteBytes(challenge);
        return challenge;
    }

    /// <summary>Dialer: proves that this node knows the secret.</summary>
    /// <exception cref="PeerRefusedException">The message is not a challenge.</exception>
    public byte[] CreateResponse(ReadOnlySpan<byte> challenge)
    {
        if (challenge.Length != NonceBytes)
        {
            throw new PeerRefusedException(NoNode);
        }

        _messages.WriteBytes(challenge);
        return Derive("proof");
    }

    /// <summary>Acceptor: checks that the dialer knows one of the secrets.</summary>
    /// <exception cref="PeerRefusedException">It does not.</exception>
    public void CheckResponse(ReadOnlySpan<byte> response)
    {
        foreach (var secret in secrets)
        {
            Secret = secret;
            if (CryptographicOperations.FixedTimeEquals(response, Derive("proof")))
            {
                return;
            }
        }

        throw new PeerRefusedException(OtherSecret);
    }

    /// <summary>Checks that the secret of this handshake is still accepted.</summary>
    /// <exception cref="PeerRefusedException">It is not.</exception>
    public void RequireSecretIn(IReadOnlyList<byte[]> accepted)
    {
        // The same list as at the start, unless the secrets have changed.
        if (accepted != secrets && !accepted.Any(secret => secret.AsSpan().SequenceEqual(Secret)))
        {
            throw new PeerRefusedException(OtherSecret);
        }
    }

    /// <summary>
    /// Acceptor, after <see cref="CheckResponse"/>, and dialer, after <see cref="ReadIntroduction"/>: creates the message with this node's
    /// identity.
    /// </summary>
    public byte[] Introduce(PeerIdentity self)
    {
        Self = self;
        var introduction = new WireWriter();
        self.Write(introduction);
        return Prove(introduction);
    }

    /// <summary>Reads the other node's identity. The caller decides whether the two nodes are compatible.</summary>
    /// <exception cref="PeerRefusedException">The other node does not know the secret, or the message was altered.</exception>
    public PeerIdentity ReadIntroduction(ReadOnlySpan<byte> introduction)
    {
        var reader = new WireReader(CheckProof(introduction));
        return Peer = PeerIdentity.Read(ref reader);
    }

    /// <summary>Acceptor: creates the last message.</summary>
    public byte[] CreateVerdict(AdmissionResult verdict)
    {
        var message = new WireWriter();
        message.WriteByte((byte)verdict.Kind);
        message.WriteText(verdict.Reason);
        return Prove(message);
    }

    /// <summary>Dialer: reads the acceptor's decision.</summary>
    /// <exception cref="PeerRefusedException">The message does not come from the acceptor.</exception>
    public AdmissionResult ReadVerdict(ReadOnlySpan<byte> verdict)
    {
        var reader = new WireReader(CheckProof(verdict));
        return new((PeerVerdictKind)reader.ReadByte(), reader.ReadText());
    }

    /// <summary>The session key, known only to the two nodes. Available after the verdict.</summary>
    public byte[] DeriveSessionKey() => Derive("session");

    private static void CheckHello(ReadOnlySpan<byte> hello)
    {
        if (!hello.StartsWith(_magic))
        {
            throw new PeerRefusedException(NoNode);
        }

        try
        {
            // In other versions, the data after the version number may have any format. A hello names the oldest version that
            // its node can read, so only the identity shows whether a node is too old.
            var reader = new WireReader(hello[_magic.Length..]);
            if (reader.ReadInt32() is (< ProtocolVersion.Unmarked or > ProtocolVersion.Current) and var version)
            {
                throw new PeerRefusedException(
                    $"the peer uses protocol version {version}, this node version {ProtocolVersion.Current}; run the same version on all "
                        + "nodes, or two consecutive releases"
                );
            }

            reader.ReadRaw(NonceBytes);
            if (reader.AtEnd)
            {
                return;
            }
        }
        catch (InvalidDataException)
        {
            // The message is too short.
        }

        throw new PeerRefusedException(NoNode);
    }

    private byte[] Prove(WireWriter message)
    {
        _messages.WriteBytes(message.Written.Span);
        message.WriteRaw(Derive("proof"));
        return message.ToArray();
    }

    /// <summary>Checks the proof of a message and returns the message without it.</summary>
    private ReadOnlySpan<byte> CheckProof(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > ProofBytes)
        {
            var message = bytes[..^ProofBytes];
            var before = _messages.BytesWritten;
            _messages.WriteBytes(message);
            if (CryptographicOperations.FixedTimeEquals(bytes[^ProofBytes..], Derive("proof")))
            {
                return message;
            }

            _messages.CutTo(before);
        }

        throw new PeerRefusedException(OtherSecret);
    }

    private byte[] Derive(string purpose)
    {
        var writer = new WireWriter();
        writer.WriteText(purpose);
        writer.WriteRaw(_messages.Written.Span);
        return HMACSHA256.HashData(Secret, writer.Written.Span);
    }
}

/// <summary>A connection was rejected, by this node or the other. The message is a clause with the reason.</summary>
internal sealed class PeerRefusedException(string reason) : Exception(reason)
{
    /// <summary>Whether the other node has proved that it knows the secret, and belongs to another cluster.</summary>
    public bool IsOtherCluster { get; init; }
}
