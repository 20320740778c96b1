using DistDb.Data;
using static System.FormattableString;

namespace DistDb.Tools.Migrate;

/// <summary>
/// Records the first files of a directory as applied, without executing them: after another tool, or after they were squashed. One number
/// applies to many databases, so each one's own records must agree with it. Otherwise a tenant that is behind would skip a migration.
/// </summary>
internal static class Baseline
{
    /// <summary>Replaces a database's records up to a number, inclusive, in one transaction.</summary>
    /// <returns>False if the database is empty, and so still needs all files.</returns>
    /// <exception cref="InvalidDataException">Its records contradict the number. Nothing was changed.</exception>
    /// <exception cref="DistDbException">A request failed.</exception>
    public static async Task<bool> RecordAsync(
        DistDbConnection connection,
        MigrationFolder folder,
        long number,
        CancellationToken cancellation
    )
    {
        await using var transaction = connection.BeginWithFirstCommand(
            new DistDbTransactionOptions { Mode = DistDbTransactionMode.Immediate, Schema = true }
        );
        var (applied, schema) = await MigrationTable.ReadAsync(connection, withSchema: true, cancellation);
        if (applied.Count == 0 && schema.IsEmpty)
        {
            return false;
        }

        var records = folder.Files.Select(file => file.Record).Where(record => record.Number <= number).ToList();
        var history = await ForeignHistory.ReadAsync(connection, folder, cancellation);
        if ((FindContradiction() ?? folder.FindMismatch([.. records, .. applied.Where(record => record.Number > number)])) is { } reason)
        {
            throw new InvalidDataException(reason);
        }

        await MigrationTable.ReplaceAsync(connection, number, records, cancellation);
        await transaction.CommitAsync(cancellation);
        return true;

        string? FindContradiction()
        {
            if (applied.Count > 0)
            {
                var lacking = records.Find(record => !applied.Exists(own => own.Number == record.Number));
                return lacking is null && applied[^1].Number >= number
                    ? null
                    : Invariant(
                        $"Migration {lacking?.Number ?? number} was not applied. First migrate this database with the earlier files."
                    );
            }

            var differing = folder
                .Files.Select(file => file.Record)
                .FirstOrDefault(record => history?.Applied?.Contains(record.Number) == record.Number > number);
            return differing is null
                ? null
                : $"According to the table {history!.Table}, {differing.Name} was {(differing.Number > number ? "already" : "not")} "
                    + "applied. Use another --baseline for this database, or first bring it up to date with the other tool.";
        }
    }
}
