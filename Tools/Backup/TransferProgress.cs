using Spectre.Console;

namespace DistDb.Tools.Backup;

/// <summary>Shows a progress bar on standard error if it is a terminal, otherwise nothing.</summary>
internal static class TransferProgress
{
    /// <summary>Runs an operation and shows its progress.</summary>
    /// <param name="error">Where to draw the progress bar.</param>
    /// <param name="run">The operation. It receives a callback for the completed amount and the total, null if unknown.</param>
    public static Task<T> ShowAsync<T>(TextWriter error, string title, Func<Action<long, long?>, Task<T>> run, bool isBytes = true)
    {
        if (Console.IsErrorRedirected || error != Console.Error)
        {
            return run((_, _) => { });
        }

        ProgressColumn[] measures = isBytes ? [new DownloadedColumn(), new TransferSpeedColumn()] : [new PercentageColumn()];
        return ToolConsole
            .Create(error)
            .Progress()
            .AutoClear(true)
            .Columns([new TaskDescriptionColumn(), new ProgressBarColumn(), .. measures, new RemainingTimeColumn()])
            .StartAsync(context =>
            {
                var task = context.AddTask(Markup.Escape(title)).IsIndeterminate();
                return run(
                    (done, total) =>
                    {
                        task.IsIndeterminate = total is null || done == total;
                        task.MaxValue = total ?? Math.Max(1, done);
                        task.Value = done;
                    }
                );
            });
    }
}
