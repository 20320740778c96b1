using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Database.Files;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary><c>distdb import</c>: imports a SQLite file, an SQL script or a CSV file, all or nothing.</summary>
internal static class ImportTool
{
    public static Command Create()
    {
        var database = new Argument<string>("database") { Description = "The database" };
        var file = new Argument<string>("file")
        {
            Description = "A SQLite file or an SQL dump to import as the whole database, or a CSV file",
        };
        var table = new Option<string?>("--table")
        {
            Description = "For CSV: the target table; created if it does not exist",
            HelpName = "name",
        };
        var csv = new CsvOptionGroup();
        var replace = new Option<bool>("--replace") { Description = "For SQLite and SQL: overwrite the existing database" };
        var extensions = new ExtensionsOption("For SQL");
        var connection = new ConnectionOptions();
        var command = new Command(
            "import",
            """
            Import a SQLite file, an SQL dump or a CSV file

            Examples:
              distdb import shop shop.db
              distdb import shop shop.sql --replace
              distdb import main people.csv --table people
            """
        )
        {
            database,
            file,
            table,
            replace,
            extensions,
        };
        csv.AddTo(command);
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                var path = parsed.GetValue(file)!;
                if (!File.Exists(path))
                {
                    throw new ToolException($"There is no file {path}.", ExitCode.WrongUsage);
                }

                if (parsed.GetValue(table) is { } target)
                {
                    if (parsed.GetValue(replace))
                    {
                        throw new ToolException(
                            "The rows of a CSV file are added to the table, so --replace cannot be used with --table. "
                                + "To replace its rows, delete them first.",
                            ExitCode.WrongUsage
                        );
                    }

                    var (import, console) = (
                        new CsvImport(settings, parsed.GetValue(database)!, target, csv.Read(parsed)),
                        parsed.InvocationConfiguration
                    );
                    var answer = await import.RunAsync(path, console.Error, cancellation);
                    console.Output.WriteLine(
                        settings.Json ? ToolJson.Write(answer, ApiJsonContext.Default.ImportAnswer) : CsvImport.Describe(answer)
                    );
                    return ExitCode.Success;
                }

                if (Path.GetExtension(path).ToUpperInvariant() is ".CSV" or ".TSV" || csv.Read(parsed) is not ([], IsPreview: false))
                {
                    throw new ToolException("The target table is missing; specify it with --table.", ExitCode.WrongUsage);
                }

                using var folder = new TemporaryFolder();
                path = await folder.KeepAsync(path, cancellation);
                if (EncryptedFile.HasSignature(path))
                {
                    throw new ToolException($"{path} is an encrypted backup; use 'distdb restore'.", ExitCode.WrongUsage);
                }

                var made = folder.NewPath();
                if (DatabaseFile.HasSignature(path))
                {
                    SqliteSource.Copy(path, made);
                }
                else
                {
                    var size = new FileInfo(path).Length;
                    await TransferProgress.ShowAsync(
                        parsed.InvocationConfiguration.Error,
                        $"Reading {Path.GetFileName(path)}",
                        async progress =>
                        {
                            try
                            {
                                await SqlImport.RunAsync(path, made, extensions.Read(parsed), read => progress(read, size), cancellation);
                                return true;
                            }
                            catch (InvalidDataException e)
                            {
                                throw new ToolException($"{e.Message} Nothing was imported.");
                            }
                        }
                    );
                }

                RequireTable(made, path);
                await new Upload(settings, parsed.InvocationConfiguration, parsed.GetValue(replace)).SendAsync(
                    parsed.GetValue(database)!,
                    made,
                    cancellation
                );
                return ExitCode.Success;
            }
        );
        return command;
    }

    /// <summary>A failed export leaves an empty file, which SQLite takes for a database. It must not replace a real one.</summary>
    /// <param name="made">The database that would be sent.</param>
    /// <param name="path">The user's file.</param>
    private static void RequireTable(string made, string path)
    {
        using var connection = PlainSqlite.Open(made, isForeign: true);
        if (
            PlainSqlite.Texts(connection, @"SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'")
            is []
        )
        {
            throw new ToolException(
                $"{path} contains no tables, so it may be incomplete. Nothing was imported; for an empty database, use CREATE DATABASE."
            );
        }
    }
}
