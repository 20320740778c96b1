namespace DistDb.Node.Backups;

/// <summary>A failure to store a backup or the archived log.</summary>
/// <param name="Reason">The error, without a final period.</param>
/// <param name="IsResolved">Whether the target has worked since then.</param>
internal sealed record FailureStatus(DateTimeOffset At, string Reason, bool IsResolved)
{
    /// <summary>Extracts the reason from an error message. Object stores prefix their errors with the target or its bucket.</summary>
    public static string ReasonOf(string target, string error)
    {
        var text = error.TrimEnd('.');
        return text.Split(": ", 2) is [var place, var reason] && target.StartsWith(place, StringComparison.Ordinal) ? reason : text;
    }

    public static FailureStatus? Resolve(FailureStatus? failure) => failure is null ? null : failure with { IsResolved = true };
}
