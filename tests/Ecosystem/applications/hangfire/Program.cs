// Each item is a background job. It counts as stored when a server of any instance has executed it.
using Hangfire;
using Hangfire.Storage.SQLite;

// This application has the added line instead of "distdb run".
if (Environment.GetEnvironmentVariable("APP_SERVERS") is { } servers)
{
    DistDb.Sqlite.DistDbSqlite.Replicate(Items.File, $"Servers={servers}");
}

GlobalConfiguration.Configuration.UseColouredConsoleLogProvider().UseSQLiteStorage(Items.File);
using var server = new BackgroundJobServer();
var app = WebApplication.Create(args);
app.MapItems(
    name => Task.FromResult(BackgroundJob.Enqueue(() => Console.WriteLine(name))),
    _ => JobStorage.Current.GetMonitoringApi().SucceededJobs(0, 100_000).Select(job => (string?)job.Value.Job.Args[0])
);
await app.RunAsync();
