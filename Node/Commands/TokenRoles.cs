namespace DistDb.Node.Commands;

/// <summary>Names of roles, and the error for a client whose role is insufficient.</summary>
internal static class TokenRoles
{
    /// <summary>All roles, lowest first.</summary>
    public static IReadOnlyList<TokenRole> All { get; } = [TokenRole.Read, TokenRole.Write, TokenRole.Schema, TokenRole.Admin];

    /// <summary>The role's name for users.</summary>
    public static string NameOf(TokenRole role) =>
        role switch
        {
            TokenRole.Read => "read",
            TokenRole.Write => "write",
            TokenRole.Schema => "schema",
            TokenRole.Admin => "admin",
            _ => throw new ArgumentOutOfRangeException(nameof(role), role, null),
        };

    public static TokenRole? Find(string name) => All.Cast<TokenRole?>().FirstOrDefault(r => NameOf(r!.Value) == name);

    /// <summary>The error for a client whose role is insufficient.</summary>
    /// <param name="what">The action, as the beginning of a sentence: "To change rows".</param>
    public static Failure Refusal(string what, TokenRole needed, TokenRole had) =>
        new(
            FailureCode.Forbidden,
            $"{what} requires a token with the role \"{NameOf(needed)}\"; this token has the role \"{NameOf(had)}\". Nothing was done."
        );
}
