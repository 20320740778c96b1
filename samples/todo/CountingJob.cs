using Microsoft.EntityFrameworkCore;

/// <summary>A background job that runs on one instance at a time: the one that has the lease in the job's row.</summary>
sealed partial class CountingJob(int instance, IServiceScopeFactory scopes, ILogger<CountingJob> logger) : BackgroundService
{
    private const string Name = "count";
    private const int LeaseSeconds = 5;

    // Not the instance's number, because a restarted instance must not continue the work of its earlier process.
    private readonly string _owner = Guid.NewGuid().ToString();

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await timer.WaitForNextTickAsync(stoppingToken))
        {
            try
            {
                await using var scope = scopes.CreateAsyncScope();
                await RunAsync(scope.ServiceProvider.GetRequiredService<Todos>(), stoppingToken);
            }
            catch (Exception e) when (e is not OperationCanceledException)
            {
                // For example, no majority is running. That must not stop the web server.
                LogFailure(logger, e);
            }
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The job has failed, and runs again in a second.")]
    private static partial void LogFailure(ILogger logger, Exception error);

    private async Task RunAsync(Todos todos, CancellationToken cancellation)
    {
        // The time comes from the cluster, so the instances' clocks need not agree.
        var leased = await todos.Database.ExecuteSqlAsync(
            $"""
            INSERT INTO Jobs (Id, Owner, ExpiresAt) VALUES ({Name}, {_owner}, unixepoch() + {LeaseSeconds})
            ON CONFLICT DO UPDATE SET Owner = excluded.Owner, ExpiresAt = excluded.ExpiresAt
            WHERE Owner = excluded.Owner OR ExpiresAt < unixepoch()
            """,
            cancellation
        );
        if (leased == 0)
        {
            return;
        }

        // This process may have been paused since, and lost its lease. So the check belongs into the transaction that does the work.
        await using var transaction = await todos.Database.BeginTransactionAsync(cancellation);
        if (await todos.Jobs.SingleOrDefaultAsync(job => job.Id == Name && job.Owner == _owner, cancellation) is { } own)
        {
            own.Result = $"Instance {instance} has counted {await todos.Items.CountAsync(cancellation)} items.";
            await todos.SaveChangesAsync(cancellation);
            await transaction.CommitAsync(cancellation);
        }
    }
}

sealed class Job
{
    public required string Id { get; set; }

    public required string Owner { get; set; }

    /// <summary>In seconds since 1970 UTC.</summary>
    public long ExpiresAt { get; set; }

    public string? Result { get; set; }
}
