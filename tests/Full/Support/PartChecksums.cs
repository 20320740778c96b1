namespace DistDb.Tests.Support;

/// <summary>How <see cref="FakeObjectStore"/> treats an upload in parts that asks for a CRC32 of the whole object.</summary>
public enum PartChecksums
{
    /// <summary>It provides that checksum. Like MinIO, it requires the completion to repeat the checksum of each part.</summary>
    WholeObject,

    /// <summary>It refuses to begin the upload.</summary>
    RefusedAtStart,

    /// <summary>It refuses to complete the upload.</summary>
    RefusedAtEnd,

    /// <summary>It reports a checksum of the parts' checksums, which looks like one of the whole object. Garage 1 does that.</summary>
    OfParts,
}
