using System.Data;
using System.Data.Common;
using Dapper;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>
/// Random sequences of ADO.NET calls have the same results and exceptions as with Microsoft.Data.Sqlite. They avoid the differences that
/// docs/clients/dotnet.md lists.
/// </summary>
public sealed class DifferentialTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private const int CallCount = 400;

    private const string Schema = """
        CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE);
        CREATE TABLE child (id INTEGER PRIMARY KEY, parent INT REFERENCES parent ON DELETE CASCADE, note VARCHAR(20));
        CREATE TABLE late (parent INT REFERENCES parent DEFERRABLE INITIALLY DEFERRED)
        """;

    /// <summary>Statements that can share a command, because it is atomic in DistDb, and they do not fail.</summary>
    private static readonly string[] _safe =
    [
        "INSERT OR IGNORE INTO parent (name) VALUES ('n' || @a)",
        "INSERT INTO child (parent, note) SELECT id, 'c' || @b FROM parent ORDER BY id LIMIT 2",
        "UPDATE child SET note = note || '!' WHERE id % 3 = @a % 3",
        "DELETE FROM child WHERE id % 5 = @b",
        "SELECT * FROM parent ORDER BY id",
        "SELECT count(*), max(id) FROM child",
        "WITH c AS (SELECT * FROM child) SELECT p.name, c.id, c.note FROM parent AS p LEFT JOIN c ON c.parent = p.id ORDER BY 1, 2",
        "SELECT count(*) FROM late",
        "SELECT name, sqlite_version() FROM pragma_table_info('child')",
        "PRAGMA user_version",
        "PRAGMA foreign_keys",
        "PRAGMA legacy_alter_table",
        "PRAGMA foreign_key_check",
        "PRAGMA table_info(parent)",
    ];

    private static readonly string[] _alone =
    [
        "INSERT INTO parent (name) VALUES ('n' || @a)",
        "INSERT OR ROLLBACK INTO parent (name) VALUES ('n' || @a)",
        "INSERT INTO child (parent) VALUES (@a)",
        "INSERT INTO late VALUES (@b)",
        "DELETE FROM late",
        "DELETE FROM parent WHERE id % 4 = @b",
        "SELECT missing FROM parent",
        "SELECT @missing",
        "CREATE TABLE extra (a)",
        "ALTER TABLE extra RENAME TO renamed",
        "DROP TABLE renamed",
        "SELECT group_concat(name) FROM sqlite_master WHERE type = 'table'",
        "PRAGMA user_version = 7",
        "PRAGMA foreign_keys = ON",
        "PRAGMA legacy_alter_table = ON",
        "PRAGMA legacy_alter_table = OFF",
        "BEGIN",
        "begin immediate transaction",
        "COMMIT",
        "END",
        "ROLLBACK",
        "SAVEPOINT a",
        "SAVEPOINT b",
        "RELEASE A",
        "ROLLBACK TO b",
        "BEGIN; INSERT OR IGNORE INTO parent (name) VALUES ('m' || @a); COMMIT",
        "BEGIN; DELETE FROM child; INSERT INTO parent (name) VALUES (NULL); COMMIT",
        "COMMIT; PRAGMA foreign_keys = OFF; BEGIN",
        "SAVEPOINT t; CREATE TEMP TABLE copy AS SELECT id FROM child; DELETE FROM child WHERE id IN (SELECT max(id) FROM copy); "
            + "DROP TABLE copy; RELEASE t",
    ];

    public static TheoryData<int> Seeds => [.. TestSize.Seeds(small: 1, large: 6)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Random_calls_have_the_same_results_as_with_Microsoft_Data_Sqlite(int seed)
    {
        // One follower, so that schema changes must find the master.
        using var pair = await ProviderPair.OpenAsync(shared.Cluster, $"random_{seed}", [shared.Cluster[1 + (seed % 2)]]);
        var (theirs, ours) = pair.Each(connection =>
        {
            connection.Execute(Schema);
            var caller = new Caller(connection, new(seed));
            return Enumerable.Range(0, CallCount).Select(_ => caller.CallNext()).ToList();
        });

        var same = theirs.Zip(ours).TakeWhile(call => call.First == call.Second).Count();
        ours.ElementAtOrDefault(same)
            .Should()
            .Be(theirs.ElementAtOrDefault(same), "it follows\n{0}\n", string.Join('\n', ours[..same][^Math.Min(same, 12)..]));
        theirs.Count(call => call.Contains("Exception", StringComparison.Ordinal)).Should().BeInRange(CallCount / 20, CallCount / 2);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Random_calls_have_the_same_results_with_a_replicated_file(int seed)
    {
        using var file = new Sqlite.ReplicatedFile([shared.Cluster[1 + (seed % 2)]]);
        file.Compare(
            (connection, log) =>
            {
                connection.Execute(Schema);
                var caller = new Caller(connection, new(seed));
                for (var i = 0; i < CallCount; i++)
                {
                    log(caller.CallNext());
                }
            }
        );
    }

    /// <summary>Makes the calls of one seed, and describes what each one returns or throws.</summary>
    private sealed class Caller(DbConnection connection, Random random)
    {
        private DbTransaction? _transaction;

        public string CallNext()
        {
            var (name, call) = Choose();
            try
            {
                return $"{name}: {SideBySideTests.Text(call())}";
            }
            catch (DbException e)
            {
                var code = e is DistDb.Data.DistDbException ours
                    ? ours.SqliteExtendedErrorCode
                    : ((Microsoft.Data.Sqlite.SqliteException)e).SqliteExtendedErrorCode;
                return $"{name}: DbException {code}";
            }
            catch (Exception e) when (e is InvalidOperationException or ArgumentException)
            {
                return $"{name}: {e.GetType().Name}";
            }
        }

        private (string Name, Func<object?> Call) Choose()
        {
            var (savepoint, a, b) = (Pick(["a", "b"]), random.Next(12), random.Next(5));
            var sql = random.Next(2) == 0 ? Pick(_alone) : string.Join("; ", random.GetItems(_safe, 1 + random.Next(3)));
            var query = Pick(_safe[4..]);

            // Without its transaction, an object of Microsoft.Data.Sqlite would take the next failed statement for a rollback.
            sql = sql is "COMMIT" or "END" && _transaction?.Connection is not null ? "COMMIT; BEGIN" : sql;
            return random.Next(40) switch
            {
                0 => Act("Open", connection.Open),
                1 => Act("Reopen", Reopen),
                2 or 3 => Act("BeginTransaction", () => _transaction = connection.BeginTransaction()),
                4 or 5 => Act("Commit", () => _transaction?.Commit()),
                6 or 7 => Act("Rollback", () => _transaction?.Rollback()),
                8 => Act($"Save {savepoint}", () => _transaction?.Save(savepoint)),
                9 => Act($"Rollback {savepoint}", () => _transaction?.Rollback(savepoint)),
                10 => Act($"Release {savepoint}", () => _transaction?.Release(savepoint)),
                11 => ("Connection", () => _transaction?.Connection is null),
                12 or 13 => ($"Load {query}", () => Execute(query, a, b, Load)),
                < 22 => ($"Scalar {sql}", () => Execute(sql, a, b, command => command.ExecuteScalar())),
                < 30 => ($"Reader {sql}", () => Execute(sql, a, b, Read)),
                _ => ($"NonQuery {sql}", () => Execute(sql, a, b, command => Count(sql, command.ExecuteNonQuery()))),
            };
        }

        /// <summary>Microsoft.Data.Sqlite counts the rows of the previous write again for other statements than writes.</summary>
        private static int? Count(string sql, int count) =>
            sql.Split("; ").All(statement => statement.Split(' ')[0] is "INSERT" or "UPDATE" or "DELETE" or "SELECT") ? count : null;

        private void Reopen()
        {
            connection.Close();
            connection.Open();

            // Without its pool, Microsoft.Data.Sqlite forgets the settings.
            connection.Execute("PRAGMA foreign_keys = ON; PRAGMA legacy_alter_table = OFF");
        }

        private object? Execute(string sql, int a, int b, Func<DbCommand, object?> execute)
        {
            using var command = connection.CreateCommand();
            command.CommandText = sql;
            foreach (var (name, value) in new[] { ("@a", a), ("@b", b) })
            {
                var parameter = command.CreateParameter();
                (parameter.ParameterName, parameter.Value) = (name, value);
                command.Parameters.Add(parameter);
            }

            return execute(command);
        }

        private static string Read(DbCommand command)
        {
            using var reader = command.ExecuteReader();
            List<string> texts = [];
            do
            {
                texts.AddRange(Enumerable.Range(0, reader.FieldCount).Select(reader.GetName));
                while (reader.Read())
                {
                    texts.AddRange(Enumerable.Range(0, reader.FieldCount).Select(i => SideBySideTests.Text(reader[i])));
                }
            } while (reader.NextResult());

            return string.Join(' ', texts);
        }

        private static string Load(DbCommand command)
        {
            using var table = new DataTable();
            using var set = new DataSet { EnforceConstraints = false, Tables = { table } };
            using var reader = command.ExecuteReader();

            // With the keys that Microsoft.Data.Sqlite reports for a join, rows would be merged or rejected.
            if (!command.CommandText.Contains("JOIN", StringComparison.Ordinal))
            {
                table.Load(reader);
            }

            var columns = table.Columns.Cast<DataColumn>().Select(column => $"{column} {column.ReadOnly} {column.AllowDBNull}");
            var values = table.Rows.Cast<DataRow>().SelectMany(row => row.ItemArray).Select(SideBySideTests.Text);
            return string.Join(' ', [.. columns, .. table.PrimaryKey.Select(column => column.ColumnName), .. values]);
        }

        private string Pick(string[] choices) => choices[random.Next(choices.Length)];

        private static (string, Func<object?>) Act(string name, Action act) => (name, () =>
            {
                act();
                return "done";
            });
    }
}
