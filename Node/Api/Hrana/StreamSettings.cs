using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// The settings that a client has changed with <c>PRAGMA</c> outside of a transaction. As on a SQLite connection, they apply to all later
/// statements of the stream.
/// </summary>
/// <param name="bits">The initial settings, as in <see cref="Bits"/>.</param>
internal sealed class StreamSettings(byte bits)
{
    private static readonly Statement _legacyAlterTable = new($"PRAGMA {Pragma.LegacyAlterTable} = ON", StatementParameters.None);
    private static readonly Statement _deferForeignKeys = new($"PRAGMA {Pragma.DeferForeignKeys} = ON", StatementParameters.None);

    private bool _isLegacyAlterTable = (bits & 2) != 0;
    private bool _areForeignKeysDeferred = (bits & 4) != 0;

    /// <summary>Whether foreign keys are not enforced.</summary>
    public bool WithoutForeignKeys { get; private set; } = (bits & 1) != 0;

    /// <summary>All settings, for a baton; 0 for the defaults.</summary>
    public byte Bits => (byte)((WithoutForeignKeys ? 1 : 0) | (_isLegacyAlterTable ? 2 : 0) | (_areForeignKeysDeferred ? 4 : 0));

    /// <summary>The statements that apply these settings to the next write or transaction.</summary>
    public IReadOnlyList<Statement> Preamble =>
        (_isLegacyAlterTable, _areForeignKeysDeferred) switch
        {
            (false, false) => [],
            (true, false) => [_legacyAlterTable],
            (false, true) => [_deferForeignKeys],
            (true, true) => [_legacyAlterTable, _deferForeignKeys],
        };

    /// <summary>Changes a setting.</summary>
    /// <returns>Whether its value differs from the default.</returns>
    public bool Change(Pragma pragma)
    {
        switch (pragma.Name)
        {
            case Pragma.ForeignKeys:
                WithoutForeignKeys = !pragma.IsOn;
                return WithoutForeignKeys;
            case Pragma.LegacyAlterTable:
                return _isLegacyAlterTable = pragma.IsOn;
            default:
                return _areForeignKeysDeferred = pragma.IsOn;
        }
    }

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
