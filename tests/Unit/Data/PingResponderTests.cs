using DistDb.Data.Calls;

namespace DistDb.Tests.Unit.Data;

public sealed class PingResponderTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(100_000)]
    public void Only_pings_are_answered_and_hidden_however_the_bytes_arrive(int pieceBytes)
    {
        List<byte[]> sent = [];
        var responder = new PingResponder(sent.Add);
        var received = Frames(control: 0x89);

        for (var at = 0; at < received.Length; at += pieceBytes)
        {
            responder.Receive(received.AsSpan(at, Math.Min(pieceBytes, received.Length - at)));
        }

        received.AsSpan().SequenceEqual(Frames(control: 0x8a)).Should().BeTrue();
        sent.Select(pong => Convert.ToHexString([.. pong[..2], .. pong[6..].Select((each, i) => (byte)(each ^ pong[2 + (i % 4)]))]))
            .Should()
            .Equal("8A80", "8A850102030405", "8A8189");
    }

    /// <summary>Three control frames between messages with each kind of length, whose payloads look like pings.</summary>
    private static byte[] Frames(byte control)
    {
        byte[][] frames =
        [
            [0x82, 2, 0x89, 0],
            [control, 0],
            [0x82, 126, 1, 44, .. Enumerable.Repeat<byte>(0x89, 300)],
            [control, 5, 1, 2, 3, 4, 5],
            [0x82, 127, 0, 0, 0, 0, 0, 1, 0, 1, .. Enumerable.Repeat<byte>(0x89, 65_537)],
            [0x82, 0],
            [control, 1, 0x89],
        ];
        return [.. frames.SelectMany(frame => frame)];
    }
}
