namespace DistDb.Tests.Support;

/// <summary>What <see cref="FakeObjectStore"/> does wrong with a request.</summary>
public enum ObjectStoreFault
{
    None,

    /// <summary>It responds with 503 and does nothing.</summary>
    Unavailable,

    /// <summary>It responds with 403 and does nothing.</summary>
    Denied,

    /// <summary>It responds with 200 and an <c>InternalError</c>, as Amazon S3 can when it completes an upload, and does nothing.</summary>
    ErrorInSuccess,

    /// <summary>It responds with 400 <c>RequestTimeout</c>, as Amazon S3 does if a body arrives too slowly, and does nothing.</summary>
    RequestTimeout,

    /// <summary>It responds with 501 and does nothing.</summary>
    NotImplemented,

    /// <summary>It executes the request, and closes the connection instead of responding.</summary>
    LostResponse,

    /// <summary>It never responds.</summary>
    Silence,

    /// <summary>It closes the connection in the middle of the response.</summary>
    HalfResponse,

    /// <summary>It changes a bit of the content.</summary>
    FlippedBit,

    /// <summary>It responds with an empty ETag, as s3rver does while the object is overwritten.</summary>
    EmptyETag,

    /// <summary>It lists an object that is not in the requested folder.</summary>
    ForeignObject,

    /// <summary>It lists the first page again and again.</summary>
    RepeatedPage,
}
