namespace DistDb.Tests.Support;

/// <summary>
/// A SQLite extension, compiled by the test. It has two functions that return 42: <c>steady()</c>, which is declared as deterministic, and
/// <c>moody()</c>, which is not. On a node with the variable <see cref="OtherMachine"/>, they add its number. <c>refusals(n)</c> allocates
/// n bytes in four ways, and returns how many of its allocations have ever failed. <c>nap(ms)</c> sleeps for that long, times the number
/// in <see cref="OtherMachine"/>.
/// </summary>
internal static class TestExtension
{
    public const string OtherMachine = "OTHER_MACHINE";

    // SQLite passes its functions as a structure, in the order of sqlite3ext.h, which never changes.
    private const string Source = $$"""
        char *getenv(const char *);
        int atoi(const char *);
        int poll(void *, unsigned long, int);
        static void **sqlite;

        static void answer(void *context, int count, void **values) {
          void (*result_int)(void *, int) = sqlite[82];
          const char *other = getenv("{{OtherMachine}}");
          result_int(context, 42 + (other ? atoi(other) : 0));
        }

        static void nap(void *context, int count, void **values) {
          const char *other = getenv("{{OtherMachine}}");
          for (int ms = other ? atoi(other) * ((int (*)(void *))sqlite[106])(values[0]) : 0; ms > 0; ms -= 10) poll(0, 0, 10);
        }

        static void refusals(void *context, int count, void **values) {
          static int refused;
          int bytes = ((int (*)(void *))sqlite[106])(values[0]);
          void *blocks[] = {
            ((void *(*)(int))sqlite[68])(bytes), ((void *(*)(void *, int))sqlite[76])(0, bytes),
            ((void *(*)(long long))sqlite[197])(bytes), ((void *(*)(void *, long long))sqlite[199])(0, bytes)};
          for (int i = 0; i < 4; i++) refused += !blocks[i], ((void (*)(void *))sqlite[58])(blocks[i]);
          ((void (*)(void *, int))sqlite[82])(context, refused);
        }

        int sqlite3_extension_init(void *database, char **error, void **functions) {
          int (*create_function)(void *, const char *, int, int, void *, void *, void *, void *) = functions[45];
          sqlite = functions;
          const int utf8 = 1, deterministic = 0x800, innocuous = 0x200000;
          return create_function(database, "steady", -1, utf8 | deterministic | innocuous, 0, answer, 0, 0)
            || create_function(database, "nap", 1, utf8 | deterministic | innocuous, 0, nap, 0, 0)
            || create_function(database, "refusals", 1, utf8, 0, refusals, 0, 0)
            || create_function(database, "moody", 0, utf8 | innocuous, 0, answer, 0, 0);
        }
        """;

    /// <summary>Compiles it as <c>numbers.so</c>.</summary>
    /// <param name="folder">A folder, which is created if necessary.</param>
    public static Task CompileAsync(string folder) => CCompiler.CompileLibraryAsync(Source, Path.Combine(folder, "numbers.so"));
}
