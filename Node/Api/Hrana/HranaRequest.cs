using System.Security.Cryptography;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Hrana;

/// <summary>The context of a request to a stream.</summary>
/// <param name="ShownToken">Its token as sent, or null.</param>
/// <param name="Cancellation">Cancelled when the client has disconnected.</param>
internal sealed record HranaRequest(
    ClientAccess Access,
    string Client,
    string? ShownToken,
    MemoryReservation Memory,
    CancellationToken Cancellation
)
{
    /// <summary>Leaves room for a <see cref="Position"/> in the key of a write.</summary>
    private const int KeyLengthMax = 64;

    /// <summary>
    /// The client's idempotency key for the whole request, or null. With one, the client may send the request again, also to another node:
    /// each of its writes and commits is applied once.
    /// </summary>
    public string? Key { get; init; }

    /// <summary>The idempotency key for a write or transaction that begins at the current statement, or null.</summary>
    /// <remarks>If the request has a <see cref="NumberedId"/>, each position gets a session of its own, with the same number.</remarks>
    public string? StatementKey =>
        Key is null ? null
        : NumberedId.TryParse(Key, out var id)
            ? (id with { Session = new(SHA256.HashData(Encoding.UTF8.GetBytes($"{id.Session}{Position}")).AsSpan(0, 16)) }).ToString()
        : Key + Position;

    /// <summary>Whether another attempt of this request may commit writes.</summary>
    public bool MayCommitElsewhere => Key is not null && Access.Role >= TokenRole.Write;

    /// <summary>How current reads must be.</summary>
    public ReadConsistency Consistency { get; init; } = ReadConsistency.Leased;

    /// <summary>Whether the client could choose another <see cref="Consistency"/> in the URL of its route.</summary>
    public bool HasLevels { get; init; } = true;

    /// <summary>Whether a plain <c>BEGIN</c> takes the write lock only at its commit, instead of at its first write as in SQLite.</summary>
    public bool IsConcurrent { get; init; }

    /// <summary>Whether the stream is closed after this request, which may be a batch or a sequence.</summary>
    public bool EndsStream { get; init; }

    /// <summary>Whether a later item of the same pipeline executes statements.</summary>
    public bool HasLaterItems { get; init; }

    /// <summary>Whether further statements of the same batch or sequence follow.</summary>
    public bool HasMore { get; init; }

    /// <summary>The place of the current statement in the request, such as <c>/2/0</c>. It is the same in each attempt.</summary>
    private string Position { get; init; } = "";

    /// <summary>The context of an item of a pipeline, a step of a batch, or a statement of a sequence.</summary>
    public HranaRequest At(int index) => Key is null ? this : this with { Position = $"{Position}/{index}" };

    /// <summary>Reserves memory for an error until the response, or omits its message. A request can have a million errors.</summary>
    public HranaFailure Keep(HranaFailure failure) =>
        Memory.TryGrow(failure.Message.Length)
            ? failure
            : failure with
            {
                Message = "The message is omitted: the node has reached its memory limit for requests (--request-memory).",
            };

    /// <summary>The context of an authorized request.</summary>
    /// <exception cref="HranaException">Its idempotency key or the options in its address are invalid.</exception>
    public static HranaRequest Of(HttpContext context, MemoryReservation memory)
    {
        var (access, options) = (ClientAccess.Of(context), context.GetRouteValue("consistency") as string);
        List<string> levels = [.. options?.Split(',') ?? []];
        var isConcurrent = levels.Remove("concurrent");
        return new(access, access.Client, BearerToken.Of(context.Request), memory, context.RequestAborted)
        {
            Key = context.Request.Headers[RequestNames.KeyHeader] switch
            {
                [] => null,
                [{ Length: > 0 and <= KeyLengthMax } key] when !key.Contains('/') => key,
                _ => throw new HranaException(
                    $"A request can have one {RequestNames.KeyHeader} of 1 to {KeyLengthMax} characters, without a slash. "
                        + "Nothing was done."
                ),
            },
            IsConcurrent = isConcurrent,
            Consistency = levels switch
            {
                [] or ["leased"] => ReadConsistency.Leased,
                ["strong"] => new(IsStrong: true),
                ["local"] => default,
                _ => throw new HranaException(
                    $"Unknown consistency or option \"{options}\" in the URL; use local, leased or strong, or concurrent, or both as in "
                        + "\"local,concurrent\". Nothing was done."
                ),
            },
        };
    }
}
