using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>Clients' connections break after their requests have arrived. Clients that connect directly are not affected.</summary>
internal sealed class LostRepliesFault : Fault
{
    public override string Kind => "lost replies";

    public override async Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end)
    {
        using (arena.Announce(Kind))
        {
            var endings = Enumerable
                .Range(0, arena.NodeCount)
                .Select(n => arena.ClientLink(n).Begin(new LinkFaultKind.LosesReplies()))
                .ToList();
            await HoldAsync(hold, end);
            endings.ForEach(e => e.Dispose());
        }

        return true;
    }
}
