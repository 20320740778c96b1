using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace DistDb.Data;

/// <summary>A command of a <see cref="DistDbBatch"/>: SQL with parameters.</summary>
public sealed class DistDbBatchCommand : DbBatchCommand
{
    /// <summary>Creates a command without text.</summary>
    public DistDbBatchCommand() { }

    /// <summary>Creates a command with a text.</summary>
    public DistDbBatchCommand(string? commandText) => CommandText = commandText;

    /// <inheritdoc/>
    [AllowNull]
    public override string CommandText
    {
        get;
        set => field = value ?? "";
    } = "";

    /// <summary>Always <see cref="CommandType.Text"/>.</summary>
    /// <exception cref="ArgumentException">Another type is set.</exception>
    public override CommandType CommandType
    {
        get => CommandType.Text;
        set => DistDbCommand.CheckType(value);
    }

    /// <summary>The number of rows changed by the last execution; -1 if the command only reads or has not been executed.</summary>
    public override int RecordsAffected => (int)Math.Min(Affected, int.MaxValue);

    /// <summary>The parameters.</summary>
    public new DistDbParameterCollection Parameters { get; } = new();

    /// <inheritdoc/>
    public override bool CanCreateParameter => true;

    /// <inheritdoc/>
    protected override DbParameterCollection DbParameterCollection => Parameters;

    internal long Affected { get; set; } = -1;

    /// <inheritdoc/>
    public override DbParameter CreateParameter() => new DistDbParameter();
}
