using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb settings</c>: shows and changes the settings of the cluster.</summary>
internal static class SettingsTool
{
    public static Command Create()
    {
        var schemaChanges = new Option<string>("--schema-changes")
        {
            Description = "Which nodes accept schema changes: master (only the master) or forward (all nodes)",
            HelpName = "policy",
        };
        schemaChanges.AcceptOnlyFromAmong("master", "forward");
        var connection = new ConnectionOptions();
        var command = new Command(
            "settings",
            """
            Show or change settings that apply to all nodes

            Example:
              distdb settings --schema-changes forward
            """
        )
        {
            schemaChanges,
        };
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var options = connection.Read(parsed);
                using var cluster = await ClusterConnection.OpenAsync(options, cancellation);
                var settings = parsed.GetValue(schemaChanges) is { } policy
                    ? await cluster.RequestAsync<SharedSettings>(
                        HttpMethod.Put,
                        "/cluster/settings",
                        new SharedSettings(policy),
                        cancellation
                    )
                    : await cluster.GetAsync<SharedSettings>("/cluster/settings", cancellation);
                parsed.InvocationConfiguration.Output.WriteLine(
                    options.Json
                        ? ToolJson.Write(settings, ApiJsonContext.Default.SharedSettings)
                        : $"schema-changes: {settings.SchemaChanges}"
                );
                return ExitCode.Success;
            }
        );
        return command;
    }
}
