using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;

namespace DistDb.Node.Api.Pipeline;

/// <summary>A client's secret token. The cluster stores only its SHA-256 (docs/design/security.md).</summary>
internal static class BearerToken
{
    /// <summary>The prefix of generated tokens, so that people and secret scanners recognize them.</summary>
    public const string Prefix = "distdb_";

    /// <summary>Minimum number of characters; shorter tokens could be guessed.</summary>
    public const int LengthMin = 16;

    /// <summary>Maximum number of characters.</summary>
    public const int LengthMax = 512;

    private const int RandomBytes = 32;

    /// <summary>Generates a token: the prefix and 256 random bits as 43 characters of base64url.</summary>
    public static string Create() => Prefix + Base64Url.EncodeToString(RandomNumberGenerator.GetBytes(RandomBytes));

    /// <summary>
    /// Derives the token that proves knowledge of the cluster secret without revealing it. Only <c>POST /tokens/init</c> accepts it.
    /// </summary>
    public static string OfSecret(ReadOnlySpan<byte> clusterSecret)
    {
        Span<byte> key = stackalloc byte[RandomBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, clusterSecret, key, salt: [], info: "distdb token init"u8);
        return Prefix + Base64Url.EncodeToString(key);
    }

    /// <summary>The hash that the cluster stores, 32 bytes.</summary>
    public static byte[] HashOf(string token) => SHA256.HashData(Encoding.UTF8.GetBytes(token));

    /// <summary>Why a text cannot be a token, without repeating the text; null if it can.</summary>
    public static string? FindFault(string text) =>
        text.Length is < LengthMin or > LengthMax ? $"it has {text.Length} characters; a token has {LengthMin} to {LengthMax}"
        : !text.All(c => c is > ' ' and < '\x7f') ? "it contains characters other than visible ASCII"
        : null;

    /// <summary>Reads a token from a file or an environment variable. Ignores surrounding white space.</summary>
    /// <param name="source">Its source, for the error message.</param>
    /// <exception cref="InvalidDataException">It cannot be a token.</exception>
    public static string Parse(string text, string source) =>
        text.Trim() is var token && FindFault(token) is { } fault
            ? throw new InvalidDataException(
                $"The token in {source} is invalid: {fault}. To generate one: echo {Prefix}$(openssl rand -hex 32)"
            )
            : token;

    /// <summary>
    /// The token of a request's <c>Authorization: Bearer ...</c> header; null if the header is missing, repeated or has another form.
    /// </summary>
    public static string? Of(HttpRequest request)
    {
        const string Scheme = "Bearer ";
        return
            request.Headers.Authorization is [{ Length: <= LengthMax + 16 } header]
            && header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            && header[Scheme.Length..].Trim() is { Length: > 0 } token
            ? token
            : null;
    }
}
