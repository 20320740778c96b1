namespace DistDb.Node.Machine.Tls;

/// <summary>The paths of the TLS files, all in PEM format; null if not configured.</summary>
/// <param name="Certificate">This process's certificate, followed by the intermediate certificates.</param>
/// <param name="Key">The certificate's private key, without a passphrase.</param>
/// <param name="Ca">The only root certificates to trust for other nodes; null for those of the operating system.</param>
internal sealed record TlsFiles(string? Certificate, string? Key, string? Ca)
{
    public static TlsFiles None { get; } = new(null, null, null);

    /// <summary>Reads the current content of the files.</summary>
    /// <exception cref="InvalidDataException">A file cannot be read; the message contains its path.</exception>
    internal PemTexts Read() => new(Read("certificate", Certificate), Read("key", Key), Read("CA", Ca));

    private static string? Read(string what, string? path)
    {
        try
        {
            return path is null ? null : File.ReadAllText(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new InvalidDataException($"The {what} cannot be read: {e.Message}", e);
        }
    }
}

/// <summary>
/// The content of the files. Used to detect changes, because names and modification times may stay the same if a symbolic link to the
/// directory is replaced or a file is restored.
/// </summary>
internal sealed record PemTexts(string? Certificate, string? Key, string? Ca);
