using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;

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
        return AdminTool.Define(command, async tool =>
        {
            var change = tool.Parsed.GetValue(schemaChanges) is { } policy ? new SharedSettings(policy) : null;
            var settings = await tool.RequestAsync<SharedSettings>(
                change is null ? HttpMethod.Get : HttpMethod.Put,
                "/cluster/settings",
                change
            );
            return tool.Print(settings, ApiJsonContext.Default.SharedSettings, $"schema-changes: {settings.SchemaChanges}");
        });
    }
}
