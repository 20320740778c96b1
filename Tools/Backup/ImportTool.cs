using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text.Json;
using DistDb.Node.Database.Files;
using DistDb.Node.Encryption;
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
            Description = "A SQLite file or an SQL dump to import as the whole database, or a CSV file with a header line",
        };
        var table = new Option<string?>("--table")
        {
            Description = "For CSV: the target table; created if it does not exist",
            HelpName = "name",
        };
        var separator = new Option<char>("--separator")
        {
            Description = "For CSV: the separator, such as ';', or \\t for a tab",
            HelpName = "character",
            DefaultValueFactory = _ => ',',
            CustomParser = ParseSeparator,
        };
        var base64 = new Option<string[]>("--base64")
        {
            Description = "For CSV: a column whose fields are blobs in base64; can be repeated [default: those declared as BLOB]",
            HelpName = "column",
        };
        var text = new Option<string[]>("--text")
        {
            Description = "For CSV: a column whose fields are text, even if they look like base64; can be repeated",
            HelpName = "column",
        };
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
            separator,
            base64,
            text,
            replace,
            extensions,
        };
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

                using (var content = File.OpenRead(path))
                {
                    if (!content.CanSeek)
                    {
                        throw new ToolException(
                            $"{path} is a pipe, which cannot be read twice. Save the data to a file first.",
                            ExitCode.WrongUsage
                        );
                    }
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

                    using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                    var import = new CsvImport(cluster, parsed.GetValue(database)!, target, path, parsed.GetValue(separator))
                    {
                        StatementTimeout = settings.TimeoutOr(CsvImport.DefaultStatementTimeout),
                        Base64Columns = parsed.GetValue(base64) ?? [],
                        TextColumns = parsed.GetValue(text) ?? [],
                    };
                    var count = await ImportCsvAsync(import, path, parsed.InvocationConfiguration.Error, cancellation);
                    await parsed.InvocationConfiguration.Output.WriteLineAsync(
                        settings.Json
                            ? JsonSerializer.Serialize(new ImportResult(count), BackupJsonContext.Default.ImportResult)
                            : string.Create(CultureInfo.InvariantCulture, $"{count} rows.")
                    );
                    return ExitCode.Success;
                }

                if (path.EndsWith(".csv", StringComparison.OrdinalIgnoreCase))
                {
                    throw new ToolException("The target table is missing; specify it with --table.", ExitCode.WrongUsage);
                }

                if (EncryptedFile.HasSignature(path))
                {
                    throw new ToolException($"{path} is an encrypted backup; use 'distdb restore'.", ExitCode.WrongUsage);
                }

                using var folder = new TemporaryFolder();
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
                                throw new ToolException($"{e.Message} Nothing was imported.", ExitCode.Failure);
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
                $"{path} contains no tables, so it may be incomplete. Nothing was imported; for an empty database, use CREATE DATABASE.",
                ExitCode.Failure
            );
        }
    }

    private static char ParseSeparator(ArgumentResult result)
    {
        switch (result.Tokens[0].Value)
        {
            case @"\t":
                return '\t';
            case [not ('"' or '\r' or '\n') and var separator]:
                return separator;
            case var other:
                result.AddError($"'{other}' is not a valid separator; use a single character, such as ';', or \\t for a tab.");
                return default;
        }
    }

    /// <summary>Imports a CSV file.</summary>
    /// <returns>The number of imported rows.</returns>
    /// <exception cref="ToolException">The file is not valid CSV.</exception>
    internal static async Task<long> ImportCsvAsync(CsvImport import, string path, TextWriter error, CancellationToken cancellation)
    {
        try
        {
            if (DatabaseFile.HasSignature(path))
            {
                throw new InvalidDataException("this is a SQLite file, not CSV; import it as a whole database, without a table");
            }

            var size = new FileInfo(path).Length;
            var count = await TransferProgress.ShowAsync(error, $"Importing {Path.GetFileName(path)}", progress =>
                import.RunAsync(bytes => progress(bytes, size), cancellation)
            );
            import.Warnings.ForEach(warning => error.WriteLine($"Warning: {warning}"));
            return count;
        }
        catch (Exception e) when (e is InvalidDataException or System.Text.DecoderFallbackException)
        {
            var reason = e is InvalidDataException ? e.Message : "the text is not valid UTF-8; convert it first, for example with iconv";
            throw new ToolException($"{path}: {reason}. Nothing was imported.", ExitCode.Failure);
        }
    }
}
