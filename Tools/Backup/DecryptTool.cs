using System.CommandLine;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Backup;

/// <summary><c>distdb decrypt</c>: decrypts a backup or a file of the archived log, without a cluster.</summary>
internal static class DecryptTool
{
    public static Command Create()
    {
        var file = new Argument<string>("file") { Description = "An encrypted backup, or a file of the archived log" };
        var to = new Option<string>("--to")
        {
            Description = "The file to create",
            HelpName = "file",
            Required = true,
        };
        var key = new BackupKeyOption("File with the keys");
        var command = new Command(
            "decrypt",
            """
            Decrypt a backup, to read it with other programs

            Example:
              distdb decrypt secret.db --to plain.db --backup-key-file backup.key
            """
        )
        {
            file,
            to,
            key.Option,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var (path, plain) = (parsed.GetValue(file)!, parsed.GetValue(to)!);
                PrivateFiles.RestrictNewFiles();
                try
                {
                    if (!EncryptedFile.HasSignature(path))
                    {
                        throw new ToolException($"{path} is not encrypted. Nothing was written.", ExitCode.WrongUsage);
                    }

                    EncryptedFile.Decrypt(path, plain, key.Read(parsed), cancellation);
                }
                catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
                {
                    throw new ToolException($"{path} cannot be decrypted: {e.Message} Nothing was written.");
                }

                parsed.InvocationConfiguration.Output.WriteLine($"Saved {Path.GetFullPath(plain)}.");
                return ExitCode.Success;
            }
        );
        return command;
    }
}
