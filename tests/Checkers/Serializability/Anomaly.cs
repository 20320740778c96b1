namespace DistDb.Tests.Checkers.Serializability;

/// <summary>Evidence that a history is not strictly serializable.</summary>
/// <param name="Kind">The type of anomaly.</param>
/// <param name="Text">The transactions that show it.</param>
internal sealed record Anomaly(AnomalyKind Kind, string Text)
{
    public override string ToString() => $"{Kind}: {Text}";
}
