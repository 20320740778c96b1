using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Hosting;

/// <summary>Runs <c>samples/till</c>, which the solution builds.</summary>
[Trait("Suite", "large")]
public sealed class TillSampleTests : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(2);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-till-");
    private readonly int _port = FreePorts.Find(2);
    private readonly List<Process> _processes = [];

    public void Dispose()
    {
        foreach (var process in _processes)
        {
            Kill(process);
            process.Dispose();
        }

        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task The_till_keeps_selling_without_its_office()
    {
        var office = await StartAsync(0);
        var till = await StartAsync(1);
        (await SellAsync(till, "tea")).Should().StartWith("1 sales");
        await WaitForOfficeAsync(till, saleCount: 1);

        Kill(office);
        (await SellAsync(till, "rice")).Should().Be("2 sales in all tills; 1 wait for the office.");
        Kill(till);
        till = await StartAsync(1);
        (await SellAsync(till, "salt")).Should().Be("3 sales in all tills; 2 wait for the office.");

        await StartAsync(0);
        await WaitForOfficeAsync(till, saleCount: 3);
    }

    private static void Kill(Process process)
    {
        process.Kill();
        process.WaitForExit();
    }

    private static Task WaitForOfficeAsync(Process till, int saleCount) =>
        Wait.UntilAsync("the office has all sales", async () =>
            await SellAsync(till, "") == $"{saleCount} sales in all tills; 0 wait for the office."
        );

    private static async Task<string?> SellAsync(Process till, string article)
    {
        await till.StandardInput.WriteLineAsync(article);
        return await till.StandardOutput.ReadLineAsync().WaitAsync(_timeout);
    }

    private async Task<Process> StartAsync(int id)
    {
        var start = new ProcessStartInfo("dotnet", [Path.Combine(AppContext.BaseDirectory, "till.dll"), $"{id}"])
        {
            WorkingDirectory = _folder.FullName,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            Environment = { ["TILL_PORT"] = $"{_port}" },
        };
        _processes.Add(Process.Start(start)!);
        (await _processes[^1].StandardOutput.ReadLineAsync().WaitAsync(_timeout)).Should().StartWith(id == 0 ? "The office" : "Type");
        return _processes[^1];
    }
}
