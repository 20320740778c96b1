namespace DistDb.Tests.Checkers.Serializability;

/// <summary>Reasons why one transaction must precede another.</summary>
[Flags]
internal enum Dependency
{
    /// <summary>The second appended after the first.</summary>
    WriteWrite = 1,

    /// <summary>The second read what the first appended.</summary>
    WriteRead = 2,

    /// <summary>An anti-dependency: the first did not see what the second appended.</summary>
    ReadWrite = 4,

    /// <summary>The first ended before the second began.</summary>
    RealTime = 8,
}
