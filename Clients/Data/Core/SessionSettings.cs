namespace DistDb.Data.Core;

/// <summary>
/// The settings that a client has changed with <c>PRAGMA</c>. As on a SQLite connection, they apply to all its later statements, so they
/// are sent with each write and transaction.
/// </summary>
/// <param name="bits">The initial settings, as in <see cref="Bits"/>.</param>
internal sealed class SessionSettings(byte bits = 0)
{
    private const string LegacyAlterTable = $"PRAGMA {Pragma.LegacyAlterTable} = ON";
    private const string DeferForeignKeys = $"PRAGMA {Pragma.DeferForeignKeys} = ON";

    private bool _isLegacyAlterTable = (bits & 2) != 0;
    private bool _areForeignKeysDeferred = (bits & 4) != 0;

    /// <summary>Whether foreign keys are not enforced.</summary>
    public bool WithoutForeignKeys { get; set; } = (bits & 1) != 0;

    /// <summary>All settings in one value; 0 for the defaults.</summary>
    public byte Bits => (byte)((WithoutForeignKeys ? 1 : 0) | (_isLegacyAlterTable ? 2 : 0) | (_areForeignKeysDeferred ? 4 : 0));

    /// <summary>The statements that apply the other settings to the next write or transaction.</summary>
    public IReadOnlyList<string> Preamble =>
        (_isLegacyAlterTable, _areForeignKeysDeferred) switch
        {
            (false, false) => [],
            (true, false) => [LegacyAlterTable],
            (false, true) => [DeferForeignKeys],
            (true, true) => [LegacyAlterTable, DeferForeignKeys],
        };

    /// <summary>Changes a setting.</summary>
    /// <returns>Whether its value differs from the default.</returns>
    public bool Change(Pragma pragma) =>
        pragma.Name switch
        {
            Pragma.ForeignKeys => WithoutForeignKeys = !pragma.IsOn,
            Pragma.LegacyAlterTable => _isLegacyAlterTable = pragma.IsOn,
            _ => _areForeignKeysDeferred = pragma.IsOn,
        };

    /// <summary>A setting's value, as SQLite would return it.</summary>
    public bool IsOn(string name, bool hasForeignKeys) =>
        name switch
        {
            Pragma.ForeignKeys => hasForeignKeys && !WithoutForeignKeys,
            Pragma.LegacyAlterTable => _isLegacyAlterTable,
            _ => _areForeignKeysDeferred,
        };

    /// <summary>Resets the deferral of foreign keys, which applies to one write or transaction only.</summary>
    public void Used() => _areForeignKeysDeferred = false;
}
