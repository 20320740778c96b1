namespace DistDb.Tests.Support;

/// <summary>
/// A SQLite extension with the collation <c>backwards</c> and the virtual table module <c>tally</c>. Such a table stores inserted integers
/// in an ordinary table <c>&lt;name&gt;_rows</c>, as vector indexes do, and returns no rows itself. The module
/// <c>shadow_tally</c> also declares that table as its shadow table. Inserting -1 makes the commit fail, and -2 leaves a handle open.
/// A text that begins with -3 is also written into the first row of <c>t</c>, in place; with -4, into that of <c>f_content</c>.
/// </summary>
internal static class TestModule
{
    // The numbers are positions in sqlite3ext.h, and the module's functions have the order of sqlite3.h.
    private const string Source = """
        static void **sqlite;
        #define CALL(type, number, parameters) ((type (*)parameters)sqlite[number])
        #define FORMAT CALL(char *, 69, (const char *, ...))
        #define FREE CALL(void, 58, (void *))
        #define NEW CALL(void *, 68, (int))

        typedef struct { void *module; int references; char *error; void *database; char *name; int is_doomed; } Table;

        static int run(Table *table, char *sql) {
          int code = CALL(int, 55, (void *, const char *, void *, void *, void *))(table->database, sql, 0, 0, 0);
          FREE(sql);
          return code;
        }

        static int attach(void *database, void *data, int count, char **arguments, Table **table, char **error) {
          *table = NEW(sizeof(Table));
          **table = (Table){0, 0, 0, database, FORMAT("%s", arguments[2])};
          return CALL(int, 50, (void *, const char *))(database, "CREATE TABLE x(a)");
        }

        static int create(void *database, void *data, int count, char **arguments, Table **table, char **error) {
          return attach(database, data, count, arguments, table, error)
            || run(*table, FORMAT("CREATE TABLE \"%w_rows\"(a)", (*table)->name));
        }

        static int detach(Table *table) { FREE(table->name); FREE(table); return 0; }
        static int destroy(Table *table) { return run(table, FORMAT("DROP TABLE \"%w_rows\"", table->name)) || detach(table); }
        static int begin(Table *table, void **cursor) { *cursor = NEW(sizeof(void *)); return 0; }
        static int end(void *cursor) { FREE(cursor); return 0; }
        static int ok(void) { return 0; }
        static int yes(void) { return 1; }

        static int insert(Table *table, int count, void **values, long long *rowid) {
          int value = CALL(int, 106, (void *))(values[2]);
          int code = run(table, FORMAT("INSERT INTO \"%w_rows\" VALUES (%d)", table->name, value));
          *rowid = 0;
          table->is_doomed |= value == -1;
          if (value > -2) return code;
          void *blob;
          char *name = value == -4 ? "f_content" : "t", *column = value == -4 ? "c0" : "a";
          code = CALL(int, 123, (void *, char *, char *, char *, long long, int, void **))(
            table->database, "main", name, column, 1, 1, &blob);
          if (value == -2) return code;
          char *text = CALL(char *, 109, (void *))(values[2]);
          return code || CALL(int, 125, (void *, char *, int, int))(blob, text, 3, 0) || CALL(int, 122, (void *))(blob);
        }

        static int sync(Table *table) { return table->is_doomed; }
        static int undo(Table *table) { return table->is_doomed = 0; }

        static int backwards(void *data, int leftCount, const char *left, int rightCount, const char *right) {
          for (int i = 0; i < leftCount && i < rightCount; i++) if (left[i] != right[i]) return right[i] - left[i];
          return rightCount - leftCount;
        }

        static int is_shadow(const char *suffix) { return __builtin_strcmp(suffix, "rows") == 0; }

        #define FUNCTIONS create, attach, ok, detach, destroy, begin, end, ok, ok, yes, ok, ok, insert, ok, sync, ok, undo
        static struct { int version; void *functions[23]; } module = {1, {FUNCTIONS}}, declaring = {3, {FUNCTIONS, [22] = is_shadow}};

        int sqlite3_extension_init(void *database, char **error, void **functions) {
          sqlite = functions;
          return CALL(int, 47, (void *, const char *, void *, void *))(database, "tally", &module, 0)
            || CALL(int, 47, (void *, const char *, void *, void *))(database, "shadow_tally", &declaring, 0)
            || CALL(int, 43, (void *, const char *, int, void *, void *))(database, "backwards", 1, 0, backwards);
        }
        """;

    /// <summary>Compiles it as <c>tally.so</c>.</summary>
    /// <param name="folder">A folder, which is created if necessary.</param>
    public static Task CompileAsync(string folder) => CCompiler.CompileLibraryAsync(Source, Path.Combine(folder, "tally.so"));

    /// <summary>Compiles it with the names that sqlite-vec uses: the module <c>vec0</c> and tables <c>*_vector_chunks00</c>.</summary>
    /// <param name="folder">A folder, which is created if necessary.</param>
    public static Task CompileAsVectorsAsync(string folder) =>
        CCompiler.CompileLibraryAsync(
            Source.Replace("\"tally", "\"vec0", StringComparison.Ordinal).Replace("_rows", "_vector_chunks00", StringComparison.Ordinal),
            Path.Combine(folder, "vectors.so")
        );
}
