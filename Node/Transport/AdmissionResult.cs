namespace DistDb.Node.Transport;

/// <summary>The acceptor's decision at the end of the handshake, after the dialer has identified itself.</summary>
/// <param name="Reason">The reason for the dialer's operator, as a clause; empty if the dialer was accepted.</param>
internal sealed record AdmissionResult(PeerVerdictKind Kind, string Reason)
{
    public static AdmissionResult Welcome { get; } = new(PeerVerdictKind.Welcome, "");

    public static AdmissionResult Refused(string reason) => new(PeerVerdictKind.Refused, reason);

    public static AdmissionResult Removed(string reason) => new(PeerVerdictKind.Removed, reason);
}

/// <summary>The kinds of <see cref="AdmissionResult"/>, with their values on the wire.</summary>
internal enum PeerVerdictKind : byte
{
    /// <summary>The connection is accepted.</summary>
    Welcome = 0,

    /// <summary>The connection is rejected for now; the dialer may try again.</summary>
    Refused = 1,

    /// <summary>The dialer was removed from the cluster, and can never rejoin with its current log.</summary>
    Removed = 2,
}
