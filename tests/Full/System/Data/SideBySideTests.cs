using System.Data;
using System.Data.Common;
using System.Globalization;
using System.Text;
using Dapper;

namespace DistDb.Tests.System.Data;

/// <summary>
/// Runs the same calls with Microsoft.Data.Sqlite on a file and with this provider on a cluster. Values and types must be identical.
/// </summary>
public sealed class SideBySideTests(SharedNode shared) : IClassFixture<SharedNode>
{
    private const string Everything =
        "CREATE TABLE everything (id INTEGER PRIMARY KEY, i INT, t TEXT, r REAL, b BLOB, n NUMERIC, v VARCHAR(20), "
        + "d DATETIME, x, g TEXT, flag BOOLEAN, amount DECIMAL(10, 2));"
        + "INSERT INTO everything VALUES (1, 42, 'text', 1.5, x'00ff', 7, 'short', '2026-01-31 09:26:53.25', 'free', "
        + "'0F8FAD5B-D9CB-469F-A165-70867728950E', 1, '12.34');"
        + "INSERT INTO everything VALUES (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);"
        + "INSERT INTO everything VALUES (3, -9223372036854775808, '', -0.0, x'', 1.25, '12abc', 2460706.89, 9e999, "
        + "x'5BAD8F0FCBD99F46A16570867728950E', 0, 5);"
        + "INSERT INTO everything VALUES (4, 9223372036854775807, 'ä😀', 1e300, zeroblob(3), '3.5e2', ' 77 ', "
        + "'2026-01-31', 3, NULL, 2, 0.1)";

    private static readonly string[] _queries =
    [
        "SELECT * FROM everything ORDER BY id",
        "SELECT * FROM everything WHERE 0",
        "SELECT id AS a, t AS a, i + 1, r * 2, upper(t), NULL, x'01', 'c' || id FROM everything ORDER BY id DESC",
        "SELECT count(*), max(i), min(t), sum(r), avg(id) FROM everything",
        "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n WHERE x < 5) SELECT x, x / 2.0 FROM n",
        "VALUES (1, 'a'), (2.5, NULL)",
        "SELECT 1; SELECT 'two', 2; SELECT 3.0",
        "/* a comment; with a semicolon */ SELECT ';' -- and another;\n;",
        "SELECT typeof(i), typeof(n), typeof(x), d FROM everything ORDER BY id",
        "SELECT json_object('a', 1), json('[1,2]')",
        "INSERT INTO scratch (a) VALUES ('x'), ('y')",
        "INSERT INTO scratch (a) VALUES ('z') RETURNING id, a",
        "UPDATE scratch SET a = a || '!' WHERE id <= 2",
        "UPDATE scratch SET a = 'none' WHERE id = 77",
        "INSERT INTO scratch (a) VALUES ('last'); SELECT last_insert_rowid(), changes()",
        "SELECT * FROM scratch ORDER BY id; DELETE FROM scratch WHERE id = 1; SELECT count(*) FROM scratch",
        "DELETE FROM scratch",
        "CREATE TABLE made (a)",
        "DROP TABLE made",
        "",
        "-- nothing",
    ];

    /// <summary>Values that are easily converted differently.</summary>
    private const string Odd =
        "CREATE TABLE odd (id INTEGER PRIMARY KEY, x);"
        + "INSERT INTO odd (x) VALUES ('2014-04-15T10:47:16Z'), ('2014-04-15 10:47:16'), ('2014-04-15T10:47:16'), "
        + "('2014-04-15T10:47:16+02:00'), ('2014-04-15 10:47:16-05:30'), ('2014-04-15 10:47'), ('2014-04-15'),"
        + "('2014-04-15 10:47:16.1'), ('2014-04-15 10:47:16.1234567'), ('2014-04-15 10:47:16.123456789'), "
        + "('2014-04-15 24:00:00'), ('2014-11-02 01:30:00'), ('2014-03-09 02:30:00'), ('2014-07-01T00:00:00.000Z'), "
        + "('2014-07-01T23:59:59-12:00'),"
        + "('0001-01-01'), ('9999-12-31 23:59:59.9999999'), ('0000-00-00'), ('2014-13-01'), ('15.04.2014'), "
        + "('4/15/2014'), ('Tue, 15 Apr 2014 10:47:16 GMT'), ('now'), ('10:47'), ('10:47:16.5'), ('25:00'), "
        + "('1.02:03:04.005'), ('-01:00:00'), ('20140415'),"
        + "(0), (1), (-1), (2456762.95), (2456763), (1397558836), (-0.5), (0.5), (1.5), (2.5), (1e15), (1e18), "
        + "(1e19), (-1e19), (9e999), (-9e999), (5373484.5), (0.1), (255), (256), (65535), (2147483648), (-32769),"
        + "(0.1 + 0.2), (1.0 / 3), (49.47), (100.0 / 7), (1e-5), (1e16), (1e17),"
        + "(''), (' '), ('x'), ('xy'), ('true'), ('True'), ('0'), ('1'), ('-1'), ('+5'), (' 7'), ('7 '), ('1.5'), "
        + "('1e3'), ('1,5'), ('0x10'), ('9223372036854775808'), ('inf'), ('NaN'), ('Infinity'), ('1.'), ('.5'), "
        + "('12abc'), ('\u00e9'),"
        + "('0f8fad5b-d9cb-469f-a165-70867728950e'), ('{0f8fad5b-d9cb-469f-a165-70867728950e}'), "
        + "('0F8FAD5BD9CB469FA16570867728950E'), ('a' || char(0) || 'b'),"
        + "(x''), (x'00'), (x'41'), (x'3132'), (x'ff'), (x'323031342d30342d3135'), "
        + "(x'5bad8f0fcbd99f46a16570867728950e'), (x'5bad8f0fcbd99f46a16570867728950e00')";

    private static readonly (string Name, Func<DbDataReader, int, object?> Get)[] _getters =
    [
        ("string", (r, i) => r.GetString(i)),
        ("decimal", (r, i) => r.GetDecimal(i)),
        ("char", (r, i) => r.GetChar(i)),
        ("field bool", (r, i) => r.GetFieldValue<bool>(i)),
        ("field byte", (r, i) => r.GetFieldValue<byte>(i)),
        ("field sbyte", (r, i) => r.GetFieldValue<sbyte>(i)),
        ("field short", (r, i) => r.GetFieldValue<short>(i)),
        ("field ushort", (r, i) => r.GetFieldValue<ushort>(i)),
        ("field int", (r, i) => r.GetFieldValue<int>(i)),
        ("field uint", (r, i) => r.GetFieldValue<uint>(i)),
        ("field ulong", (r, i) => r.GetFieldValue<ulong>(i)),
        ("field float", (r, i) => r.GetFieldValue<float>(i)),
        ("field double", (r, i) => r.GetFieldValue<double>(i)),
        ("field decimal", (r, i) => r.GetFieldValue<decimal>(i)),
        ("field char", (r, i) => r.GetFieldValue<char>(i)),
        ("field guid", (r, i) => r.GetFieldValue<Guid>(i)),
        ("field datetime", (r, i) => r.GetFieldValue<DateTime>(i)),
        ("field datetime?", (r, i) => r.IsDBNull(i) ? null : r.GetFieldValue<DateTime?>(i)),
        ("field offset", (r, i) => r.GetFieldValue<DateTimeOffset>(i)),
        ("field span", (r, i) => r.GetFieldValue<TimeSpan>(i)),
        ("type", (r, i) => r.GetFieldType(i)),
        ("null", (r, i) => r.IsDBNull(i)),
        ("value", (r, i) => r.GetValue(i)),
        ("int64", (r, i) => r.GetInt64(i)),
        ("int32", (r, i) => r.GetInt32(i)),
        ("int16", (r, i) => r.GetInt16(i)),
        ("byte", (r, i) => r.GetByte(i)),
        ("bool", (r, i) => r.GetBoolean(i)),
        ("double", (r, i) => r.GetDouble(i)),
        ("float", (r, i) => r.GetFloat(i)),
        ("datetime", (r, i) => r.GetDateTime(i)),
        ("guid", (r, i) => r.GetGuid(i)),
        ("field long", (r, i) => r.GetFieldValue<long>(i)),
        ("field int?", (r, i) => r.IsDBNull(i) ? null : r.GetFieldValue<int?>(i)),
        ("field string", (r, i) => r.GetFieldValue<string>(i)),
        ("field bytes", (r, i) => r.GetFieldValue<byte[]>(i)),
        ("field object", (r, i) => r.GetFieldValue<object>(i)),
        ("field enum", (r, i) => r.GetFieldValue<DayOfWeek>(i)),
        ("field date", (r, i) => r.GetFieldValue<DateOnly>(i)),
        ("field time", (r, i) => r.GetFieldValue<TimeOnly>(i)),
        ("stream", (r, i) => r.GetStream(i).Length),
        ("reader", (r, i) => r.GetTextReader(i).ReadToEnd()),
        ("chars", (r, i) => r.GetChars(i, 0, new char[10], 0, 10)),
        ("bytes", (r, i) => r.GetBytes(i, 0, new byte[2], 0, 2)),
    ];

    private static readonly object?[] _values =
    [
        null,
        DBNull.Value,
        true,
        false,
        (byte)200,
        (sbyte)-5,
        (short)-30000,
        (ushort)60000,
        int.MinValue,
        uint.MaxValue,
        long.MinValue,
        ulong.MaxValue,
        1.0,
        0.1,
        -0.0,
        double.MaxValue,
        double.PositiveInfinity,
        1.5f,
        12.34m,
        0m,
        79228162514264337593543950335m,
        0.0000001m,
        'x',
        'ß',
        "",
        "text",
        "a\0b",
        "😀 \u2028",
        new byte[] { 1, 0, 2 },
        Array.Empty<byte>(),
        new Guid("0f8fad5b-d9cb-469f-a165-70867728950e"),
        new DateTime(2026, 1, 31, 9, 26, 53, 250),
        new DateTime(2026, 1, 31, 0, 0, 0, DateTimeKind.Utc),
        new DateTimeOffset(2026, 1, 31, 9, 26, 53, TimeSpan.FromHours(2)),
        new DateOnly(2026, 1, 31),
        new TimeOnly(9, 26, 53),
        new TimeOnly(9, 26, 53, 125),
        new TimeSpan(1, 2, 3, 4, 5),
        TimeSpan.FromHours(-1),
        DayOfWeek.Friday,
    ];

    [Fact]
    public async Task Queries_return_the_same_results_as_Microsoft_Data_Sqlite()
    {
        using var pair = await OpenAsync("queries");
        foreach (var connection in pair.Both)
        {
            Execute(connection, Everything);
            Execute(connection, "CREATE TABLE scratch (id INTEGER PRIMARY KEY, a TEXT)");
        }

        foreach (var query in _queries)
        {
            var (theirs, ours) = pair.Each(connection => Describe(connection, query));
            ours.Should().Be(theirs, "{0} is the same", query);
        }
    }

    [Fact]
    public async Task Getters_convert_values_like_Microsoft_Data_Sqlite()
    {
        using var pair = await OpenAsync("getters");
        foreach (var connection in pair.Both)
        {
            Execute(connection, Everything);
            Execute(connection, Odd);
        }

        string.Join('\n', DifferencesOfGetters(pair.Theirs, pair.Ours)).Should().BeEmpty();
        using (var command = pair.Ours.CreateCommand())
        {
            command.CommandText = "SELECT '2014-04-15T10:47:16Z'";
            using var reader = command.ExecuteReader();
            reader.Read().Should().BeTrue();
            reader.GetDateTime(0).Should().Be(new DateTime(2014, 4, 15, 10, 47, 16, DateTimeKind.Utc)).And.BeIn(DateTimeKind.Utc);
        }

        // Also compare in another time zone, because some texts are converted to local time, and this process uses UTC.
        using var elsewhere = TimeZoneProcess.Start("America/St_Johns", pair.Theirs.DataSource, pair.Ours.ConnectionString);
        (await elsewhere.StandardOutput.ReadToEndAsync()).Should().Be("America/St_Johns\n", await elsewhere.StandardError.ReadToEndAsync());
    }

    /// <summary>Reads all values of the tables <c>everything</c> and <c>odd</c> with all getters and returns the differences.</summary>
    internal static IEnumerable<string> DifferencesOfGetters(DbConnection theirs, DbConnection ours)
    {
        foreach (var (name, get) in _getters)
        {
            // Hide the rowid (+id). Otherwise, GetStream of SQLite's provider opens the blob in the file, which fails for other types than
            // text and blob.
            string[] queries =
            [
                "SELECT +id AS id, i, t, r, b, n, v, d, x, g, flag, amount FROM everything ORDER BY id",
                "SELECT +id AS id, x FROM odd ORDER BY id",
            ];
            foreach (var query in queries)
            {
                var (expected, actual) = (Cells(theirs, query, get), Cells(ours, query, get));
                actual.Should().HaveSameCount(expected);
                foreach (var (first, second) in expected.Zip(actual).Where(cell => cell.First != cell.Second))
                {
                    yield return $"{name}: {first} and {second}";
                }
            }
        }
    }

    [Fact]
    public async Task Parameters_are_stored_like_in_Microsoft_Data_Sqlite()
    {
        using var pair = await OpenAsync("parameters");
        foreach (var value in _values)
        {
            var (theirs, ours) = pair.Each(connection =>
            {
                using var command = connection.CreateCommand();
                command.CommandText = "SELECT typeof(@value), @value, quote(@value)";
                Add(command, "@value", value);
                using var reader = command.ExecuteReader();
                reader.Read().Should().BeTrue();
                return $"{reader.GetString(0)} {Text(reader.GetValue(1))} {reader.GetString(2)}";
            });
            ours.Should().Be(theirs, "{0} ({1}) is bound the same", value, value?.GetType());
        }
    }

    [Theory]
    [InlineData("SELECT @a, $b, :c")]
    [InlineData("SELECT @a, @a, '@b', \"a\" FROM (SELECT 1 AS a) -- @c")]
    [InlineData("SELECT @a; SELECT $b; SELECT :c, @a")]
    [InlineData("SELECT [@a], @b /* @c */ FROM (SELECT 1 AS [@a])")]
    [InlineData("SELECT @missing, @a")]
    public async Task Named_parameters_are_bound_like_in_Microsoft_Data_Sqlite(string sql)
    {
        using var pair = await OpenAsync("names");
        var (theirs, ours) = pair.Each(connection => Describe(connection, sql, ("@a", 1), ("b", "two"), ("c", 3.5)));
        ours.Should().Be(theirs);
    }

    [Fact]
    public async Task Dapper_returns_the_same_objects_as_with_Microsoft_Data_Sqlite()
    {
        using var pair = await OpenAsync("dapper");
        foreach (var connection in pair.Both)
        {
            await connection.ExecuteAsync(Everything);
        }

        await Same(pair, c =>
            c.QueryAsync<Row>(
                "SELECT id, i, t, r, b, d, g, flag, amount FROM everything WHERE id IN @ids ORDER BY id",
                new { ids = Enumerable.Range(1, 2) }
            )
        );
        await Same(pair, c => c.QueryAsync("SELECT id, t, r FROM everything ORDER BY id"));
        await Same(pair, async c =>
            new object?[]
            {
                await c.ExecuteScalarAsync<int>("SELECT count(*) FROM everything"),
                await c.ExecuteScalarAsync<string>("SELECT t FROM everything WHERE id = @id", new { id = 1 }),
            }
        );
        await Same(pair, c => c.QueryAsync<(long, string?)>("SELECT id, v FROM everything ORDER BY id"));
        await Same(pair, async c => new object?[]
            {
                await c.ExecuteAsync(
                    "INSERT INTO everything (id, t, g) VALUES (@Id, @T, @G)",
                    Enumerable
                        .Range(10, 3)
                        .Select(i => new
                        {
                            Id = i,
                            T = $"t{i}",
                            G = new Guid(i, 0, 0, new byte[8]),
                        })
                ),
            });
        await Same(pair, async c =>
        {
            using var grid = await c.QueryMultipleAsync(
                "SELECT id FROM everything ORDER BY id; SELECT t FROM everything WHERE id >= @least ORDER BY id",
                new { least = 10 }
            );
            return new object?[] { (await grid.ReadAsync<int>()).Sum(), string.Join(',', await grid.ReadAsync<string>()) };
        });
        await Same(pair, async c =>
        {
            using var transaction = await ((DbConnection)c).BeginTransactionAsync();
            var inserted = await c.QuerySingleAsync<long>(
                "INSERT INTO everything (t) VALUES ('in') RETURNING id",
                transaction: transaction
            );
            var seen = await c.QueryAsync<string>("SELECT t FROM everything WHERE id = @inserted", new { inserted }, transaction);
            await transaction.RollbackAsync();
            return new object?[] { inserted, seen.Single(), await c.ExecuteScalarAsync<long>("SELECT count(*) FROM everything") };
        });
        await Same(pair, c =>
            c.QueryAsync<Row, Other, string>(
                "SELECT 1 AS id, 'a' AS t, 2 AS OtherId, 'b' AS Name",
                (row, other) => $"{row.Id}{row.T}{other.OtherId}{other.Name}",
                splitOn: "OtherId"
            )
        );
    }

    [Fact]
    public async Task Transactions_and_savepoints_behave_like_in_Microsoft_Data_Sqlite()
    {
        using var pair = await OpenAsync("savepoints");
        var (theirs, ours) = pair.Each(connection =>
        {
            Execute(connection, "CREATE TABLE s (a INTEGER PRIMARY KEY)");
            var seen = new List<object?>();
            using (var transaction = connection.BeginTransaction())
            {
                seen.Add(transaction.SupportsSavepoints);
                seen.Add(transaction.IsolationLevel);
                Execute(connection, "INSERT INTO s VALUES (1)", transaction);
                transaction.Save("a\"b");
                Execute(connection, "INSERT INTO s VALUES (2)", transaction);
                seen.Add(Record(() => Execute(connection, "INSERT INTO s VALUES (2)", transaction)));
                transaction.Rollback("a\"b");
                Execute(connection, "INSERT INTO s VALUES (3)", transaction);
                transaction.Release("a\"b");
                seen.Add(Record(() => Execute(connection, "SELECT 1", null)));
                seen.Add(Record(() => connection.BeginTransaction()));
                transaction.Commit();
                seen.Add(Record(transaction.Commit));
                seen.Add(Record(() => Execute(connection, "SELECT 1", transaction)));
            }

            seen.Add(Describe(connection, "SELECT a FROM s"));
            return string.Join('\n', seen);
        });
        ours.Should().Be(theirs);
    }

    private Task<ProviderPair> OpenAsync(string database) => ProviderPair.OpenAsync(shared.Cluster, database);

    private static async Task Same<T>(ProviderPair pair, Func<IDbConnection, Task<IEnumerable<T>>> send)
    {
        var theirs = (await send(pair.Theirs)).Select(row => Flat(row)).ToList();
        var ours = (await send(pair.Ours)).Select(row => Flat(row)).ToList();
        ours.Should().Equal(theirs);
        theirs.Should().NotBeEmpty();
    }

    private static Task Same(ProviderPair pair, Func<IDbConnection, Task<object?[]>> send) =>
        Same(pair, async connection => (IEnumerable<object?>)await send(connection));

    private static string Flat(object? row) =>
        row switch
        {
            IDictionary<string, object?> fields => string.Join(' ', fields.Select(field => $"{field.Key}={Text(field.Value)}")),
            Row r => $"{r.Id} {r.I} {r.T} {r.R} {Text(r.B)} {Text(r.D)} {r.G} {r.Flag} {r.Amount}",
            _ => Text(row),
        };

    /// <summary>Everything that a caller can see of a command's results; for an error, its type.</summary>
    private static string Describe(DbConnection connection, string sql, params (string Name, object Value)[] parameters)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        foreach (var (name, value) in parameters)
        {
            Add(command, name, value);
        }

        var text = new StringBuilder();
        try
        {
            using var reader = command.ExecuteReader();
            do
            {
                text.Append(CultureInfo.InvariantCulture, $"{reader.FieldCount} columns, rows: {reader.HasRows}\n");
                for (var i = 0; i < reader.FieldCount; i++)
                {
                    text.Append(
                        CultureInfo.InvariantCulture,
                        $"{reader.GetName(i)} {(reader.HasRows ? reader.GetDataTypeName(i).ToUpperInvariant() : "")}\n"
                    );
                }

                while (reader.Read())
                {
                    var values = new object[reader.FieldCount];
                    reader.GetValues(values).Should().Be(values.Length);
                    text.AppendJoin(' ', values.Select(Text)).AppendLine();
                }
            } while (reader.NextResult());

            // Do not compare the count in these cases. For RETURNING, SQLite's provider does not count the rows; after schema changes, it
            // repeats the count of the previous statement.
            var isCounted =
                !sql.Contains("RETURNING", StringComparison.Ordinal)
                && !sql.StartsWith("CREATE", StringComparison.Ordinal)
                && !sql.StartsWith("DROP", StringComparison.Ordinal);
            text.Append(CultureInfo.InvariantCulture, $"affected {(isCounted ? reader.RecordsAffected : "")}");
        }
        catch (Exception e) when (e is InvalidOperationException or DbException)
        {
            text.Append(e is DbException ? "DbException" : e.GetType().Name);
        }

        return text.ToString();
    }

    private static List<string> Cells(DbConnection connection, string sql, Func<DbDataReader, int, object?> get)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        using var reader = command.ExecuteReader();
        var cells = new List<string>();
        while (reader.Read())
        {
            for (var i = 0; i < reader.FieldCount; i++)
            {
                cells.Add($"{reader.GetName(i)} of {reader.GetInt64(0)}: {Record(() => get(reader, i))}");
            }
        }

        return cells;
    }

    private static string Record(Func<object?> get)
    {
        try
        {
            return Text(get());
        }
        catch (Exception e)
            when (e
                    is InvalidOperationException
                        or InvalidCastException
                        or FormatException
                        or OverflowException
                        or ArgumentException
                        or DbException
            )
        {
            return e is DbException ? "DbException" : e.GetType().Name;
        }
    }

    private static string Record(Action act) =>
        Record(() =>
        {
            act();
            return "done";
        });

    private static void Execute(DbConnection connection, string sql, DbTransaction? transaction = null)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        command.Transaction = transaction;
        command.ExecuteNonQuery();
    }

    private static void Add(DbCommand command, string name, object? value)
    {
        var parameter = command.CreateParameter();
        (parameter.ParameterName, parameter.Value) = (name, value ?? DBNull.Value);
        command.Parameters.Add(parameter);
    }

    internal static string Text(object? value) =>
        value switch
        {
            null => "nothing",
            byte[] bytes => $"Byte[] {Convert.ToHexString(bytes)}",
            double number => $"Double {number:R}",
            DateTime time => $"DateTime {time:O}",
            IFormattable formattable => $"{value.GetType().Name} {formattable.ToString(null, CultureInfo.InvariantCulture)}",
            _ => $"{value.GetType().Name} {value}",
        };

    private sealed record Row
    {
        public int Id { get; init; }

        public long? I { get; init; }

        public string? T { get; init; }

        public double? R { get; init; }

        public byte[]? B { get; init; }

        public DateTime? D { get; init; }

        public string? G { get; init; }

        public bool? Flag { get; init; }

        public decimal? Amount { get; init; }
    }

    private sealed record Other
    {
        public int OtherId { get; init; }

        public string? Name { get; init; }
    }
}
