using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Hrana;

/// <summary>The SQL texts that a client has stored in its stream. Only one node has them, so a repeated request may lack them.</summary>
/// <param name="chars">Limits the characters in all streams.</param>
internal sealed class StoredTexts(SharedLimit chars, string? share, bool hasBoundary)
{
    /// <summary>The same limit as in libSQL's server.</summary>
    private const int CountMax = 50;
    private const int LengthMax = 5000;

    private static readonly Failure _textLost = new(
        FailureCode.OutcomeUnknown,
        "This request uses a stored SQL text that the node has lost or could not store, but another attempt of the request may have "
            + "executed it. Send the request again with the same Idempotency-Key, and with \"sql\" instead of \"sql_id\" in its "
            + "statements. Keep all of its items, including store_sql, because a write is recognized by its position."
    );

    private readonly Dictionary<int, string> _texts = [];

    // Whether the current request uses a text that only another attempt may have.
    private bool _lacksText;

    public bool IsEmpty => _texts.Count == 0;

    /// <summary>Whether a text may begin or end a transaction. An attempt without it cannot tell where the transaction ends.</summary>
    public bool HasBoundary { get; private set; } = hasBoundary;

    /// <summary>Whether another attempt of the current request may have stored texts that this attempt does not have.</summary>
    public bool MayLackSome { get; set; }

    public string? Find(int id) => _texts.GetValueOrDefault(id);

    /// <param name="mayCommitElsewhere">Whether another attempt may commit. It may have room for a text that is refused here.</param>
    public HranaFailure? Store(int id, string sql, bool mayCommitElsewhere)
    {
        Close(id);
        var fits = sql.Length <= LengthMax;
        HasBoundary |= fits && StatementSplitter.Split(sql).Any(statement => IsBoundary(new(statement.Text)));
        if (!fits || !chars.TryTake(share, sql.Length))
        {
            MayLackSome |= fits && mayCommitElsewhere;
            return new(
                "SQL_STORE_TOO_LARGE",
                $"The SQL text exceeds the limit of {LengthMax} characters, the node's limit for all "
                    + $"streams, {SharedLimit.OrShare}. Send it with the statement instead."
            );
        }

        if (_texts.Count >= CountMax)
        {
            MayLackSome |= mayCommitElsewhere;
            chars.GiveBack(share, sql.Length);
            return new("SQL_STORE_TOO_MANY", $"A stream can store at most {CountMax} SQL texts; remove some with close_sql.");
        }

        _texts[id] = sql;
        return null;
    }

    public void Close(int id)
    {
        if (_texts.Remove(id, out var sql))
        {
            chars.GiveBack(share, sql.Length);
        }
    }

    public void Clear()
    {
        chars.GiveBack(share, _texts.Values.Sum(sql => sql.Length));
        _texts.Clear();
    }

    public void EndRequest() => (MayLackSome, _lacksText, HasBoundary) = (false, false, HasBoundary && !IsEmpty);

    /// <summary>
    /// Takes note of a statement without its text. Its outcome is known only inside the baton's transaction; see
    /// <see cref="HranaStream.FindEarlierCommitAsync"/>.
    /// </summary>
    /// <exception cref="RequestRejectedException">Another attempt may have committed the statement.</exception>
    public void NoteMissing(bool isInBatonTransaction)
    {
        if (MayLackSome && (!isInBatonTransaction || HasBoundary))
        {
            throw new RequestRejectedException(_textLost);
        }

        _lacksText |= MayLackSome;
    }

    /// <summary>
    /// Stops an attempt that lacks a text at the end of the baton's transaction. It cannot know which of the later statements an attempt
    /// with all texts executes.
    /// </summary>
    public void RequireAllAfter(StatementShape statement, HranaRequest request)
    {
        if (_lacksText && IsBoundary(statement) && (request.HasMore || request.HasLaterItems))
        {
            throw new RequestRejectedException(_textLost);
        }
    }

    /// <summary>Whether a statement ends a transaction that has begun with BEGIN, or replaces it after its loss.</summary>
    private static bool IsBoundary(StatementShape statement) =>
        statement.Control?.Verb is TransactionVerb.Begin or TransactionVerb.Commit or TransactionVerb.Rollback;
}
