using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace DistDb.Tests.System.EntityFramework;

internal static class CommandHooks
{
    /// <summary>Calls an action before each command that contains a text.</summary>
    public static void BeforeCommand(this DbContextOptionsBuilder options, string text, Action action) =>
        options.LogTo(
            (id, _) => id == RelationalEventId.CommandExecuting,
            data =>
            {
                if (((CommandEventData)data).Command.CommandText.Contains(text, StringComparison.Ordinal))
                {
                    action();
                }
            }
        );
}
