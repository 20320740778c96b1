namespace DistDb.Data.Core;

/// <summary>The codes of those errors of nodes that clients and tools act on. docs/errors.md explains all.</summary>
internal static class ErrorCodes
{
    public const string BadRequest = "bad_request";
    public const string Busy = "busy";
    public const string Cancelled = "cancelled";
    public const string Conflict = "conflict";
    public const string Constraint = "constraint";
    public const string DiskFull = "disk_full";
    public const string Forbidden = "forbidden";
    public const string IdReused = "id_reused";
    public const string ResultGone = "result_gone";
    public const string Internal = "internal";
    public const string Moved = "moved";
    public const string Moving = "moving";
    public const string NoQuorum = "no_quorum";
    public const string NoSuchActivity = "no_such_activity";
    public const string NoSuchDatabase = "no_such_database";
    public const string NoSuchToken = "no_such_token";
    public const string NoSuchTransaction = "no_such_transaction";
    public const string NotFound = "not_found";
    public const string NotMaster = "not_master";
    public const string NotReady = "not_ready";
    public const string OutcomeUnknown = "outcome_unknown";
    public const string Overloaded = "overloaded";
    public const string PrivilegedFlag = "privileged_flag";
    public const string Repairing = "repairing";
    public const string SqlError = "sql_error";
    public const string Timeout = "timeout";
    public const string TooLarge = "too_large";
    public const string TransactionLost = "transaction_lost";
    public const string TransactionTimeout = "transaction_timeout";
    public const string Unauthorized = "unauthorized";
    public const string UnexpectedRows = "unexpected_rows";
    public const string WrongCluster = "wrong_cluster";
}
