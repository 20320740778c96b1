using DistDb.Tools;

namespace DistDb.Tests.Unit.Tools.Shell;

public sealed class ScriptReaderTests
{
    [Fact]
    public async Task Waiting_for_input_can_be_cancelled()
    {
        using var pipe = new SilentReader();
        using var interrupt = new CancellationTokenSource();
        var statements = ScriptReader.ReadAsync(pipe, interrupt.Token).ToListAsync(CancellationToken.None).AsTask();

        await interrupt.CancelAsync();

        await FluentActions.Awaiting(() => statements.WaitAsync(TimeSpan.FromMinutes(1))).Should().ThrowAsync<OperationCanceledException>();
    }

    /// <summary>Like standard input, it ignores cancellation.</summary>
    private sealed class SilentReader : TextReader
    {
        public override ValueTask<int> ReadAsync(Memory<char> buffer, CancellationToken cancellationToken = default) =>
            new(new TaskCompletionSource<int>().Task);
    }
}
