using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>A request is rejected, usually because it is invalid. Nothing was changed.</summary>
internal sealed class RequestRejectedException(Failure failure) : Exception(failure.Detail)
{
    public RequestRejectedException(FailureCode code, string detail)
        : this(new Failure(code, detail)) { }

    public Failure Failure { get; } = failure;
}
