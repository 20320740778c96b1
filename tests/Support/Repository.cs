namespace DistDb.Tests.Support;

/// <summary>The repository's files, for tests that read source code or documents.</summary>
internal static class Repository
{
    /// <summary>The root folder.</summary>
    public static string Root { get; } = Find();

    /// <summary>Returns the full path of a file in the repository.</summary>
    public static string PathOf(string name) => Path.Combine(Root, name);

    /// <summary>Returns the text of a file in the repository.</summary>
    public static string Read(string name) => File.ReadAllText(PathOf(name));

    /// <summary>The path of a file in <c>tests/Fixtures</c>.</summary>
    public static string Fixture(string name) => PathOf("tests/Fixtures/" + name);

    private static string Find()
    {
        var folder = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(folder, "DistDb.csproj")))
        {
            folder = Path.GetDirectoryName(folder) ?? throw new DirectoryNotFoundException("The tests run outside of their repository.");
        }

        return folder;
    }
}
