namespace DistDb.Data;

/// <summary>SQLite's storage classes for parameters.</summary>
public enum DistDbType
{
    /// <summary>A signed 64-bit integer.</summary>
    Integer = 1,

    /// <summary>A 64-bit floating-point number.</summary>
    Real = 2,

    /// <summary>Text.</summary>
    Text = 3,

    /// <summary>Bytes.</summary>
    Blob = 4,
}
