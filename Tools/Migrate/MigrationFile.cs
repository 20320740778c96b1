using System.Security.Cryptography;
using System.Text;
using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Tools.Migrate;

/// <summary>A numbered SQL file, prepared to run as one transaction.</summary>
internal sealed class MigrationFile
{
    private readonly List<MigrationStatement> _statements = [];
    private readonly List<MigrationStatement> _resets = [];

    /// <param name="number">The number at the beginning of its name.</param>
    /// <param name="name">Its path within the directory.</param>
    /// <exception cref="ToolException">The file cannot run as one transaction.</exception>
    public MigrationFile(long number, string name, string text)
    {
        // Git changes line endings between systems. That must not count as a change of the file.
        var checksum = SHA256.HashData(Encoding.UTF8.GetBytes(text.Replace("\r\n", "\n", StringComparison.Ordinal)));
        Record = new(number, name, Convert.ToHexStringLower(checksum));
        int? begin = null;
        var foreignKeys = ForeignKeySetting.Unspecified;
        foreach (var (sql, line) in MigrationSections.ReadUp(text, Refuse))
        {
            var statement = new BoundStatement(sql, []);
            switch (statement)
            {
                // EF Core's scripts have several transactions, which become one.
                case { Control.Verb: TransactionVerb.Begin }:
                    begin = line;
                    break;
                case { Control.Verb: TransactionVerb.Commit }:
                    begin = null;
                    break;
                case { Control: not null }:
                    throw Refuse(
                        line,
                        "Each file runs as one transaction, so it cannot use ROLLBACK or savepoints. Remove them, "
                            + "and the statements that they undo."
                    );
                case { Pragma: { Name: Pragma.ForeignKeys, Argument: not null, IsOn: true } }:
                    // Foreign keys stay off until the end of a transaction. A database without them would reject the statement.
                    foreignKeys = ForeignKeySetting.On;
                    break;
                case var _ when ParameterNames.Find(sql).Count > 0:
                    throw Refuse(line, "The statement has a parameter. Replace it with a literal value.");
                default:
                    foreignKeys = statement.Pragma is { Name: Pragma.ForeignKeys, Argument: not null }
                        ? ForeignKeySetting.Off
                        : foreignKeys;
                    _statements.AddRange(
                        NameCheck
                            .Prepare(statement)
                            .Select(sent => new MigrationStatement(sent, line) { ForeignKeys = foreignKeys, Text = sql })
                    );
                    AddReset(statement);
                    break;
            }
        }

        if (begin is { } open)
        {
            throw Refuse(open, "This transaction has no COMMIT, so the file may be incomplete. If it is complete, add the COMMIT.");
        }

        if (ImpliesForeignKeysOff(text))
        {
            _statements.Insert(0, new(new($"PRAGMA {Pragma.ForeignKeys} = OFF", [])) { ForeignKeys = ForeignKeySetting.Off });
        }
    }

    /// <summary>What a database stores about the file.</summary>
    public MigrationRecord Record { get; }

    /// <summary>Its statements, without those that begin and commit transactions.</summary>
    public IReadOnlyList<MigrationStatement> Statements => _statements;

    /// <summary>
    /// Statements that remove the file's temporary tables and its <c>legacy_alter_table</c>, as a commit does. A rehearsal needs them,
    /// because its files share one transaction.
    /// </summary>
    public IReadOnlyList<MigrationStatement> Resets => _resets;

    /// <summary>The statement that drops what <c>CREATE [TEMP] TABLE|VIEW [IF NOT EXISTS] [temp.]name</c> has created.</summary>
    private static string DropOf(string createTemporary)
    {
        var tokens = new SqlTokens(createTemporary);
        _ = tokens.TakeKeyword("CREATE") && (tokens.TakeKeyword("TEMP") || tokens.TakeKeyword("TEMPORARY"));
        var type = tokens.Take().Text;
        _ = tokens.TakeKeyword("IF") && tokens.SkipPast("EXISTS");
        var name = tokens.Take().Text;
        return $"DROP {type} IF EXISTS temp.{SqlName.Quote(tokens.TakeSymbol('.') ? tokens.Take().Text : name)}";
    }

    /// <summary>Whether the file was written to run without foreign keys, although it does not say so.</summary>
    private bool ImpliesForeignKeysOff(string text)
    {
        // These tools have foreign keys only if their address says so, which we do not know. Without them, no row is lost, and the checks
        // refuse a file that needs them.
        var isOfSuchTool = MigrationSections.HasMarkers(text) || Record.Name.EndsWith(".up.sql", StringComparison.OrdinalIgnoreCase);
        if (isOfSuchTool && _statements.Exists(s => s is { ForeignKeys: ForeignKeySetting.Unspecified, DependsOnForeignKeys: true }))
        {
            return true;
        }

        // D1 cannot turn foreign keys off, so its rebuilds only defer them.
        return _statements
            .TakeWhile(statement => statement.ForeignKeys != ForeignKeySetting.Off)
            .SkipWhile(statement => statement.Statement.Pragma is not { Name: Pragma.DeferForeignKeys, IsOn: true })
            .Any(statement => statement.DroppedTable is not null);
    }

    private void AddReset(BoundStatement statement)
    {
        if (statement.CreatesTemporary)
        {
            _resets.Add(new(new(DropOf(statement.Sql), [])));
        }
        else if (statement.Pragma is { Name: Pragma.LegacyAlterTable, IsOn: true })
        {
            _resets.Add(new(new($"PRAGMA {Pragma.LegacyAlterTable} = OFF", [])));
        }
    }

    private ToolException Refuse(int line, string reason) =>
        new(FormattableString.Invariant($"{Record.Name}:{line}: {reason} Nothing was changed."));
}
