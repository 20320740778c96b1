namespace DistDb.Tools;

/// <summary>Exit codes of the tools. Scripts rely on them.</summary>
internal static class ExitCode
{
    /// <summary>The command succeeded and found no problem.</summary>
    public const int Success = 0;

    /// <summary>The command failed or found a problem: replicas differ, a node is down, a write failed.</summary>
    public const int Failure = 1;

    /// <summary>The command line is invalid; nothing was executed.</summary>
    public const int WrongUsage = 2;

    /// <summary>No node of the cluster responded.</summary>
    public const int Unreachable = 3;
}
