using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Net;
using System.Text.Json;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Storage;
using Spectre.Console;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb token</c>: creates, lists and revokes client tokens.</summary>
internal static class TokenTool
{
    public static Command Create() =>
        new("token", "Create, list and revoke access tokens for clients") { CreateInit(), CreateCreate(), CreateList(), CreateRevoke() };

    private static Command CreateInit()
    {
        var secretFile = new Option<string>("--cluster-secret-file")
        {
            Description = "File with the cluster secret, to create a new admin token if all existing admin tokens are lost",
            HelpName = "file",
        };
        var command = new Command(
            "init",
            "Create the first token, with the role admin; from then on, the cluster requires a token for all requests"
        )
        {
            secretFile,
        };
        return AdminTool.Define(
            command,
            tool => CreateAsync(tool, "/tokens/init", request: null),
            findToken: parsed => parsed.GetValue(secretFile) is { } file ? ReadSecretToken(file) : null
        );
    }

    private static Command CreateCreate()
    {
        var name = NameArgument("Name of the token");
        var role = new Option<string>("--role")
        {
            Description = "Permissions: read, write (includes read), schema (includes write), admin (everything)",
            Required = true,
            HelpName = "role",
        };
        role.AcceptOnlyFromAmong([.. TokenRoles.All.Select(TokenRoles.NameOf)]);
        var databases = new Option<string[]>("--database")
        {
            Description = "Allow access only to this database; may be repeated [default: all]",
            HelpName = "name",
        };
        var expires = new Option<long?>("--expires")
        {
            Description = "Expires after this time, such as 12h or 30d (s, m, h, d) [default: never]",
            HelpName = "time",
            CustomParser = ParseSeconds,
        };
        var command = new Command("create", "Create a token and print it; it cannot be displayed again") { name, role, databases, expires };
        return AdminTool.Define(command, tool =>
        {
            var parsed = tool.Parsed;
            var names = parsed.GetValue(databases) is { Length: > 0 } given ? given : null;
            return CreateAsync(tool, "/tokens", new(parsed.GetValue(name)!, parsed.GetValue(role)!, names, parsed.GetValue(expires)));
        });
    }

    /// <summary>Creates a token. It does not retry, because the token is useless if its response was lost.</summary>
    private static async Task<int> CreateAsync(AdminTool tool, string path, TokenRequest? request)
    {
        var answer = await tool.Cluster.Client.SendAsync(
            tool.Cluster.Current,
            new(HttpMethod.Post, new Uri(tool.Cluster.Current, path))
            {
                Content = request is null ? null : JsonContent.Create(request, ApiJsonContext.Default.TokenRequest),
            },
            async (response, body, limit) =>
            {
                using var json = await JsonDocument.ParseAsync(body, default, limit.Token);
                if (response.IsSuccessStatusCode)
                {
                    return json.Deserialize(ApiJsonContext.Default.NewTokenAnswer)!;
                }

                // The first token exists even if some nodes have not confirmed it.
                if (json.RootElement.TryGetProperty("token", out var token))
                {
                    await tool.Output.WriteLineAsync(token.GetString());
                }

                throw new ToolException(json.RootElement.GetProperty("detail").ToString());
            },
            tool.Cancellation,
            accepted: HttpStatusCode.GatewayTimeout
        );
        return tool.Print(answer, ApiJsonContext.Default.NewTokenAnswer, () => ShowNew(tool.Output, answer));
    }

    private static Command CreateList() =>
        AdminTool.Define(new("list", "List all tokens without their secrets"), ListAsync, hasTable: true);

    /// <summary>Prints all pages as one.</summary>
    private static async Task<int> ListAsync(AdminTool tool)
    {
        var all = await tool.RequestAsync<TokensAnswer>(HttpMethod.Get, "/tokens");
        while (all.Next is { } next)
        {
            var page = await tool.RequestAsync<TokensAnswer>(HttpMethod.Get, $"/tokens?from={Uri.EscapeDataString(next)}");
            all = page with
            {
                Tokens = [.. all.Tokens, .. page.Tokens],
                Missing = [.. all.Missing.UnionBy(page.Missing, node => node.Node)],
            };
        }

        return tool.Print(all, ApiJsonContext.Default.TokensAnswer, () => ShowAll(tool.Output, all, tool.Settings.Csv));
    }

    private static Command CreateRevoke()
    {
        var name = NameArgument("The token's name");
        var command = new Command("revoke", "Revoke a token; fails if a member does not confirm that it rejects the token") { name };
        return AdminTool.Define(command, async tool =>
        {
            var path = "/tokens/" + Uri.EscapeDataString(tool.Parsed.GetValue(name)!);
            var answer = await tool.RequestAsync<RevokedTokenAnswer>(HttpMethod.Delete, path);
            var text = $"The token \"{answer.Name}\" was revoked at entry {answer.Index}.";
            return tool.Print(answer, ApiJsonContext.Default.RevokedTokenAnswer, text);
        });
    }

    private static Argument<string> NameArgument(string description) => new("name") { Description = description };

    /// <exception cref="ToolException">The file does not contain a secret.</exception>
    private static string ReadSecretToken(string file)
    {
        try
        {
            return BearerToken.OfSecret(ClusterSecret.ReadFile(file)[0]);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new ToolException($"--cluster-secret-file cannot be used: {e.Message}", ExitCode.WrongUsage);
        }
    }

    /// <summary>Prints the token on a separate line of the output, so that it can be piped.</summary>
    private static void ShowNew(TextWriter output, NewTokenAnswer answer)
    {
        Console.Error.WriteLine($"Token \"{answer.Name}\" created. Save it now: it cannot be displayed again.");
        foreach (var warning in answer.Warnings)
        {
            Console.Error.WriteLine($"Warning: {warning}");
        }

        output.WriteLine(answer.Token);
    }

    private static void ShowAll(TextWriter output, TokensAnswer answer, bool isCsv)
    {
        var table = new ToolTable("name", "role", "databases", "created", "expires", "last used");
        foreach (var token in answer.Tokens)
        {
            table.Add(
                token.Name,
                token.Role,
                token.Databases is { } databases ? string.Join(", ", databases) : "all",
                Show(token.Created),
                token.Expires is not { } expires ? "never"
                    : token.Expired ? new ToolCell($"EXPIRED {Show(expires)}", Color.Red)
                    : Show(expires),
                token.LastUsed is { } used ? Show(used)
                    : token.Created >= answer.UsesSince && answer.Missing.Count == 0 ? "never"
                    : $"not since {Show(answer.UsesSince)}"
            );
        }

        table.Write(output, isCsv);
        foreach (var node in answer.Missing)
        {
            Console.Error.WriteLine($"Warning: token usage on node {node.Node} is not included. {node.Detail}");
        }
    }

    private static string Show(DateTimeOffset time) => time.ToString("u", CultureInfo.InvariantCulture);

    private static long? ParseSeconds(ArgumentResult result)
    {
        var text = result.Tokens[0].Value;
        long unit = text is [.., var last]
            ? last switch
            {
                's' => 1,
                'm' => 60,
                'h' => 3600,
                'd' => 86_400,
                _ => 0,
            }
            : 0;
        if (unit > 0 && int.TryParse(text[..^1], NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0)
        {
            return count * unit;
        }

        result.AddError($"--expires must be a number of seconds, minutes, hours or days, such as 90s, 45m, 12h or 30d, not '{text}'.");
        return null;
    }
}
