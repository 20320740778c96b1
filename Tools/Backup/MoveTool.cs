using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary><c>distdb move</c>: moves a database to another cluster.</summary>
internal static class MoveTool
{
    private const string TokenVariable = "DISTDB_TO_TOKEN";

    public static Command Create()
    {
        var database = new Argument<string>("database") { Description = "The database to move" };
        var to = Addresses("--to", "Address of a node of the target, or several separated by commas");
        var address = Addresses("--address", "Addresses at which clients reach the target's nodes, separated by commas [default: --to]");
        var tokenFile = new Option<string?>("--to-token-file")
        {
            Description = $"File with an admin token of the target [or the token itself in {TokenVariable}]",
            HelpName = "file",
        };
        var ca = new Option<string?>("--to-ca") { Description = "PEM file with the target's CAs [default: --ca]", HelpName = "file" };
        var downgrade = new Option<bool>("--allow-downgrade")
        {
            Description = "Allow a target that uses http even though the source uses https",
        };
        var cancel = new Option<bool>("--cancel")
        {
            Description = "Undo an interrupted move instead of repeating it. A move that is already committed is completed instead",
        };
        var forget = new Option<bool>("--forget")
        {
            Description = "Remove the forwarding address and the tokens that a completed move has left in the source",
        };
        var takeBack = new Option<bool>("--take-back")
        {
            Description = "Serve the database here again, because the target was lost before a committed move was completed",
        };
        var force = new Option<bool>("--force") { Description = "With --take-back, confirm that the target's copy is permanently lost" };
        var connection = new ConnectionOptions();
        var command = new Command(
            "move",
            """
            Move a database to another cluster

            Writes to the database wait while it is copied. If the command is interrupted, they wait until you run it again.

            Example:
              distdb move shop_7 --url http://10.0.0.1:8080 --to http://10.0.1.1:8080,http://10.0.1.2:8080
            """
        )
        {
            database,
            to,
            address,
            tokenFile,
            ca,
            downgrade,
            cancel,
            forget,
            takeBack,
            force,
        };
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var (settings, console) = (connection.Read(parsed), parsed.InvocationConfiguration);
                var trust = ConnectionOptions.ReadTrust(parsed.GetValue(ca)) ?? settings.Trust;
                var usesTls = trust is not null || settings.Urls is [{ Scheme: "https" }, ..];
                var targets = ConnectionOptions.ReadUrls(parsed.GetValue(to), usesTls);
                var advertised = ConnectionOptions.ReadUrls(parsed.GetValue(address), usesTls: targets is [{ Scheme: "https" }, ..]);
                if (
                    (
                        targets.Length > 0,
                        parsed.GetValue(cancel),
                        parsed.GetValue(forget),
                        parsed.GetValue(takeBack),
                        parsed.GetValue(force)
                    )
                    is not ((true, _, false, false, false) or (false, false, true, false, false) or (_, false, false, true, _))
                )
                {
                    throw new ToolException(
                        "Use one of these forms: --to [--cancel], --forget, or --take-back [--to] [--force].",
                        ExitCode.WrongUsage
                    );
                }

                var target = settings with
                {
                    Urls = targets,
                    Token = ConnectionOptions.ReadToken(parsed.GetValue(tokenFile), TokenVariable),
                    Trust = trust,
                };
                using var source = await MoveSide.OpenAsync(parsed.GetValue(database)!, settings, cancellation);
                var move = new Move(source, target, parsed.GetValue(downgrade), console.Error);
                var forwarding = string.Join<Uri>(',', advertised.Length > 0 ? advertised : targets);
                var state = await (
                    parsed.GetValue(forget) ? move.ForgetAsync(cancellation)
                    : parsed.GetValue(takeBack) ? move.TakeBackAsync(parsed.GetValue(force), cancellation)
                    : parsed.GetValue(cancel) ? move.CancelAsync(cancellation)
                    : move.RunAsync(forwarding, cancellation)
                );
                console.Output.WriteLine(
                    settings.Json ? ToolJson.Write(state, ApiJsonContext.Default.MoveAnswer)
                    : state.State == MoveAnswer.Moved ? $"{state.Database} has moved to {state.Address}."
                    : state.Exists ? $"{state.Database} stays in this cluster."
                    : $"This cluster has neither {state.Database} nor a forwarding address for it."
                );
                return ExitCode.Success;
            }
        );
        return command;
    }

    private static Option<string?> Addresses(string name, string description) =>
        new(name)
        {
            Description = description,
            HelpName = "url",
            Validators = { ConnectionOptions.CheckUrls },
        };
}
