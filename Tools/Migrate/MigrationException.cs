using DistDb.Data;

namespace DistDb.Tools.Migrate;

/// <summary>A file has failed in a database.</summary>
/// <param name="message">The file, its line if that is known, and the reason.</param>
/// <param name="cause">The provider's error; null if a check of the tool has failed.</param>
internal sealed class MigrationException(string message, DistDbException? cause = null) : Exception(message, cause)
{
    /// <summary>The provider's error, or null.</summary>
    public DistDbException? Cause => (DistDbException?)InnerException;
}
