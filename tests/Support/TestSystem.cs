using DistDb.Node.Machine.Platform;

namespace DistDb.Tests.Support;

/// <summary>
/// An operating system and processor for the executable under test. <c>tests/run.sh platforms</c> provides the emulated ones. Without it,
/// <see cref="Portable"/> stands in for them.
/// </summary>
/// <param name="Executable">The program, or a script that runs it in an emulator.</param>
/// <param name="Environment">Additional environment variables.</param>
internal sealed record TestSystem(string Executable, IReadOnlyDictionary<string, string> Environment)
{
    public static TestSystem Host { get; } = new(DistDbProcess.Executable, new Dictionary<string, string>());

    /// <summary>This machine, without the code that is only for Linux.</summary>
    public static TestSystem Portable { get; } =
        new(Host.Executable, new Dictionary<string, string> { [HostSystem.PortableVariable] = "1" });

    /// <summary>Windows on x64.</summary>
    public static TestSystem Windows { get; } = Find("WINDOWS_DISTDB");

    /// <summary>Linux on Arm64.</summary>
    public static TestSystem Arm { get; } = Find("ARM_DISTDB");

    /// <summary>One of each.</summary>
    public static TestSystem[] Mixed => [Host, Windows, Arm];

    private static TestSystem Find(string variable) =>
        global::System.Environment.GetEnvironmentVariable(variable) is { Length: > 0 } script ? new(script, Host.Environment) : Portable;
}
