using System.Diagnostics;

namespace DistDb.Tests.Support;

/// <summary>Compiles small C programs for tests.</summary>
internal static class CCompiler
{
    /// <summary>Compiles a shared library, and creates its folder if necessary.</summary>
    public static async Task CompileLibraryAsync(string source, string path)
    {
        var compiler = Prerequisites.Program("gcc", "clang");
        var sourcePath = Path.ChangeExtension(path, ".c");
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllTextAsync(sourcePath, source);
        using var process = Process.Start(compiler, ["-shared", "-fPIC", "-o", path, sourcePath]);
        await process.WaitForExitAsync();
        process.ExitCode.Should().Be(0, "the library is valid C");
    }
}
