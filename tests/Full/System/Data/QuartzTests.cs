using System.Collections.Concurrent;
using DistDb.Data;
using DistDb.Tests.Support;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Quartz;
using Quartz.Impl.AdoJobStore;

namespace DistDb.Tests.System.Data;

/// <summary>Quartz.NET with the settings in docs/clients/dotnet.md.</summary>
public sealed class QuartzTests
{
    private const int JobCount = 20;

    [Fact]
    public async Task Two_schedulers_execute_each_job_once_while_the_leader_fails()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var leader = await cluster.FindLeaderAsync();
        var servers = string.Join(',', cluster.Nodes.OrderBy(node => node == cluster.Master).Select(node => node.Address));
        await using (var connection = new DistDbConnection($"Servers={servers}"))
        {
            await connection.OpenAsync();
            await using var create = connection.CreateCommand();
            create.CommandText = "CREATE DATABASE jobs";
            await create.ExecuteNonQueryAsync();
        }

        var executed = new ConcurrentQueue<string>();
        using var first = Create("first", servers, executed);
        using var second = Create("second", servers, executed);
        var scheduler = await first.Services.GetRequiredService<ISchedulerFactory>().GetScheduler();
        for (var i = 0; i < JobCount; i++)
        {
            await scheduler.ScheduleJob(
                JobBuilder.Create<RecordingJob>().WithIdentity($"{i}").Build(),
                TriggerBuilder.Create().StartAt(DateTimeOffset.UtcNow.AddMilliseconds(200 * i)).Build()
            );
        }

        await first.StartAsync();
        await second.StartAsync();
        await cluster.WaitUntilAsync("some jobs were executed", () => executed.Count >= JobCount / 4);
        leader.Kill();
        await cluster.WaitUntilAsync("all jobs were executed", () => executed.Distinct().Count() == JobCount);

        // Waits for the running jobs.
        await first.StopAsync();
        await second.StopAsync();
        executed.Should().OnlyHaveUniqueItems();
    }

    private static IHost Create(string id, string servers, ConcurrentQueue<string> executed)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddSingleton(executed);
        builder.Services.AddQuartz(quartz =>
        {
            quartz.ConfigureScheduler(options => options.InstanceId = id);
            quartz.UsePersistentStore(store =>
            {
                store.UseClustering();
                store.UseDriverDelegate<DistDbDelegate>();
                store.ConfigureStore(options =>
                    options.SelectWithLockSql = "SELECT * FROM {0}LOCKS WHERE SCHED_NAME = @schedulerName AND LOCK_NAME = @lockName"
                );
                store.UseSqlite(DistDbProviderFactory.Instance, $"Servers={servers};Database=jobs");
                store.ProvisionSchema();
            });
        });
        builder.Services.AddQuartzHostedService(options => options.WaitForJobsToComplete = true);
        return builder.Build();
    }

    private sealed class DistDbDelegate : StdAdoDelegate
    {
        protected override string SchemaResourceName => "Quartz.Impl.AdoJobStore.Schema.create_sqlite.sql";

        protected override SqlRowLimit GetRowLimit(int count) => SqlRowLimit.AtStatementEnd("LIMIT", count);

        protected override string ApplyPaging(string sql, bool takeLimited) =>
            $"{sql} LIMIT {(takeLimited ? "@pageTake" : "-1")} OFFSET @pageSkip";
    }

    private sealed class RecordingJob(ConcurrentQueue<string> executed) : IJob
    {
        public ValueTask Execute(IJobExecutionContext context, CancellationToken cancellationToken)
        {
            executed.Enqueue(context.JobDetail.Key.Name);
            return ValueTask.CompletedTask;
        }
    }
}
