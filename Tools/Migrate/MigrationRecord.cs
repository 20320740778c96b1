namespace DistDb.Tools.Migrate;

/// <summary>A row of the <see cref="MigrationTable"/>: a file that was applied.</summary>
/// <param name="Number">The number at the beginning of its name, which identifies it.</param>
/// <param name="Name">Its name at that time.</param>
/// <param name="Checksum">The SHA-256 of its text with Unix line endings, in hexadecimal.</param>
internal sealed record MigrationRecord(long Number, string Name, string Checksum);
