using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Transport;

public sealed class FrameAuthenticatorTests : IDisposable
{
    private static readonly byte[] _key = SHA256.HashData("key"u8);

    private readonly FrameAuthenticator _sender = new(_key);
    private readonly FrameAuthenticator _receiver = new(_key);

    public void Dispose()
    {
        _sender.Dispose();
        _receiver.Dispose();
    }

    [Fact]
    public void Frames_are_accepted_in_order()
    {
        foreach (var text in (string[])["one", "", "three"])
        {
            Encoding.ASCII.GetString(_receiver.Open(Seal(text))).Should().Be(text);
        }
    }

    [Fact]
    public void Frames_can_be_authenticated_in_parts()
    {
        var frame = Seal("one of many bytes");
        using var sender = new FrameAuthenticator(_key);
        sender.Add("one of "u8);
        sender.Add(""u8);
        sender.Add("many bytes"u8);
        var tag = new byte[FrameAuthenticator.TagBytes];
        sender.Finish(tag);
        frame.AsSpan(^FrameAuthenticator.TagBytes..).ToArray().Should().Equal(tag);
        for (var length = 0; length <= frame.Length; length += 3)
        {
            _receiver.Preview(frame.AsSpan(0, length));
        }

        Encoding.ASCII.GetString(_receiver.Open(frame)).Should().Be("one of many bytes");
        Encoding.ASCII.GetString(_receiver.Open(Seal("next"))).Should().Be("next");
    }

    [Fact]
    public void Repeated_frames_are_rejected()
    {
        var frame = Seal("one");
        _receiver.Open(frame);
        Refused(frame);
    }

    [Fact]
    public void Frames_after_a_lost_frame_are_rejected()
    {
        Seal("one");
        Refused(Seal("two"));
    }

    [Fact]
    public void Altered_frames_are_rejected()
    {
        var frame = Seal("payload");
        for (var bit = 0; bit < frame.Length * 8; bit++)
        {
            using var receiver = new FrameAuthenticator(_key);
            byte[] altered = [.. frame];
            altered[bit / 8] ^= (byte)(1 << (bit % 8));
            receiver.Invoking(r => r.Open(altered).Length).Should().Throw<PeerRefusedException>();
        }
    }

    [Fact]
    public void Truncated_frames_and_frames_with_a_different_key_are_rejected()
    {
        var frame = Seal("payload");
        using var other = new FrameAuthenticator(SHA256.HashData("another"u8));
        other.Invoking(o => o.Open(frame).Length).Should().Throw<PeerRefusedException>();
        Refused(frame[..^1]);
        Refused([]);
        Refused(new byte[FrameAuthenticator.TagBytes - 1]);
    }

    private byte[] Seal(string text)
    {
        var payload = Encoding.ASCII.GetBytes(text);
        var frame = new byte[payload.Length + FrameAuthenticator.TagBytes];
        payload.CopyTo(frame, 0);
        _sender.Add(payload);
        _sender.Finish(frame.AsSpan(payload.Length));
        return frame;
    }

    private void Refused(byte[] frame) => _receiver.Invoking(r => r.Open(frame).Length).Should().Throw<PeerRefusedException>();
}
