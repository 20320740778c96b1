using DistDb.Data.Core;

namespace DistDb.Tests.Unit.Engine;

/// <summary>
/// All functions of the SQLite libraries that nodes can use, classified by their effect on replication. Each line is a call, with one line
/// for each number of arguments. Before nodes may use a new library, classify its new functions here.
/// </summary>
internal static class SqlFunctions
{
    /// <summary>The result depends only on the statement and the database. "f4", "f5" and "r" are virtual tables with one row.</summary>
    public static IReadOnlyList<string> Deterministic { get; } =
        Lines(
            """
            abs(-3)
            acos(0.5)
            acosh(1.5)
            asin(0.5)
            asinh(1.5)
            atan(1.5)
            atan2(1, 2)
            atanh(0.5)
            avg(1.5)
            bm25(f5) FROM f5('one')
            ceil(1.5)
            ceiling(1.5)
            char(97, 98)
            coalesce(NULL, 2)
            concat('a', 1, NULL)
            concat_ws('-', 'a', 1, NULL)
            cos(1)
            cosh(1)
            count()
            count(1)
            cume_dist() OVER ()
            date('2024-02-30')
            datetime('2024-02-29', '+1 month')
            degrees(1)
            dense_rank() OVER ()
            ef_add('1.10', 2)
            ef_avg('1.5')
            ef_compare('1.10', 2)
            ef_divide(1, 3)
            ef_max('1.5')
            ef_min('1.5')
            ef_mod('7.5', 2)
            ef_multiply('1.10', 2)
            ef_negate('1.10')
            ef_sum('1.5')
            exp(1)
            first_value(1) OVER ()
            floor(-1.5)
            format('%5.2f|%s', 1.005, 'a')
            fts5(NULL)
            fts5_get_locale(f5, 0) FROM f5('one')
            fts5_insttoken('one')
            geopoly_area('[[0,0],[4,0],[4,4],[0,0]]')
            geopoly_bbox('[[0,0],[4,0],[4,4],[0,0]]')
            geopoly_blob('[[0,0],[4,0],[4,4],[0,0]]')
            geopoly_ccw('[[0,0],[4,4],[4,0],[0,0]]')
            geopoly_contains_point('[[0,0],[4,0],[4,4],[0,0]]', 3, 1)
            geopoly_debug(0)
            geopoly_group_bbox('[[0,0],[4,0],[4,4],[0,0]]')
            geopoly_json('[[0,0],[4,0],[4,4],[0,0]]')
            geopoly_overlap('[[0,0],[4,0],[4,4],[0,0]]', '[[1,0],[5,0],[5,4],[1,0]]')
            geopoly_regular(1, 2, 3, 5)
            geopoly_svg('[[0,0],[4,0],[4,4],[0,0]]', 'fill="red"')
            geopoly_within('[[0,0],[4,0],[4,4],[0,0]]', '[[1,0],[5,0],[5,4],[1,0]]')
            geopoly_xform('[[0,0],[4,0],[4,4],[0,0]]', 1, 2, 3, 4, 5, 6)
            glob('a*', 'abc')
            group_concat('a')
            group_concat('a', '-')
            hex('abc')
            highlight(f5, 0, '[', ']') FROM f5('one')
            if(0, 1, 2)
            ifnull(NULL, 2)
            iif(0, 1, 2)
            instr('hello', 'l')
            json('{"a": 1.50}')
            json_array(1, 2.5, 'x')
            json_array_insert('[1,2]', '$[1]', 9)
            json_array_length('[1,2]')
            json_array_length('{"a":[1,2]}', '$.a')
            json_error_position('{"a":')
            json_extract('{"a":[1,2]}', '$.a')
            json_group_array(1.5)
            json_group_object('a', 1)
            json_insert('{}', '$.a', 1)
            json_object('a', 1)
            json_patch('{"a":1}', '{"b":2}')
            json_pretty('{"a":[1,2]}')
            json_pretty('{"a":[1,2]}', '  ')
            json_quote('a"b')
            json_remove('{"a":1,"b":2}', '$.a')
            json_replace('{"a":1}', '$.a', 2)
            json_set('{"a":1}', '$.b', 2)
            json_type('{"a":1}')
            json_type('{"a":1}', '$.a')
            json_valid('{"a":1}')
            json_valid('{a:1}', 2)
            jsonb('{"a": 1.50}')
            jsonb_array(1, 2.5, 'x')
            jsonb_array_insert('[1,2]', '$[1]', 9)
            jsonb_extract('{"a":[1,2]}', '$.a')
            jsonb_group_array(1.5)
            jsonb_group_object('a', 1)
            jsonb_insert('{}', '$.a', 1)
            jsonb_object('a', 1)
            jsonb_patch('{"a":1}', '{"b":2}')
            jsonb_remove('{"a":1,"b":2}', '$.a')
            jsonb_replace('{"a":1}', '$.a', 2)
            jsonb_set('{"a":1}', '$.b', 2)
            julianday('2024-02-29')
            lag(1) OVER ()
            lag(1, 1) OVER ()
            lag(1, 1, 5) OVER ()
            last_value(1) OVER ()
            lead(1) OVER ()
            lead(1, 1) OVER ()
            lead(1, 1, 5) OVER ()
            length('abc')
            like('a%', 'abc')
            like('a!%', 'a%', '!')
            likelihood(1, 0.5)
            likely(1)
            ln(2)
            log(2)
            log(2, 3)
            log10(2)
            log2(3)
            lower('ABC')
            ltrim('  a')
            ltrim('xxa', 'x')
            matchinfo(f4) FROM f4 WHERE f4 MATCH 'one'
            matchinfo(f4, 'x') FROM f4 WHERE f4 MATCH 'one'
            max(1)
            max(1, 2)
            min(1)
            min(1, 2)
            mod(7, 2.5)
            nth_value(1, 1) OVER ()
            ntile(2) OVER ()
            nullif(1, 2)
            octet_length('ä')
            offsets(f4) FROM f4 WHERE f4 MATCH 'one'
            percent_rank() OVER ()
            pi()
            pow(2, 0.5)
            power(2, 0.5)
            printf('%.17g', 0.1)
            quote('it''s')
            radians(1)
            rank() OVER ()
            regexp('^a+', 'aab')
            replace('abc', 'b', 'x')
            round(2.5)
            round(1.005, 2)
            row_number() OVER ()
            rtreecheck('r')
            rtreedepth(data) FROM r_node
            rtreenode(1, data) FROM r_node
            rtrim('a  ')
            rtrim('axx', 'x')
            sign(-2.5)
            sin(1)
            sinh(1)
            snippet(f5, 0, '[', ']', '..', 4) FROM f5('one')
            soundex('Robert')
            sqlite_log(0, '')
            sqrt(2)
            strftime('%J %s', '2024-02-29')
            string_agg('a', '-')
            substr('hello', 2)
            substr('hello', 2, 2)
            substring('hello', 2)
            substring('hello', 2, 2)
            subtype(json('[1]'))
            sum(1.5)
            tan(1)
            tanh(1)
            time('12:34:56.789', 'subsec')
            timediff('2024-02-29', '2023-01-31')
            total(1.5)
            trim(' a ')
            trim('xax', 'x')
            trunc(-1.5)
            typeof(1.0)
            unhex('6162')
            unhex('61-62', '-')
            unicode('ä')
            unistr('\0041')
            unistr_quote('a' || char(10))
            unixepoch('2024-02-29')
            unlikely(1)
            upper('abc')
            zeroblob(3)
            vector('[1,2]')
            vector32('[1,2]')
            vector_distance_cos('[1,2]', '[3,1]')
            vector_distance_l2('[1,2]', '[3,1]')
            vector_extract('[0.1,2]')
            libsql_vector_idx('[1,2]', 'dimensions=2')
            """
        );

    /// <summary>The result depends on the time, random values or earlier statements. Replicas take these from the log entry.</summary>
    public static IReadOnlyList<string> Pinned { get; } =
        Lines(
            """
            changes()
            current_date
            current_time
            current_timestamp
            date()
            datetime('now', 'localtime')
            julianday('now')
            last_insert_rowid()
            random()
            randomblob(8)
            strftime('%s', 'now')
            time('now')
            timediff('now', '2020-01-01')
            unixepoch('now')
            """
        );

    /// <summary>
    /// Not available in writes, because they depend on the process or connection, or change its state. optimize() is not available because
    /// it sets a savepoint; full-text tables have a command with the same effect.
    /// </summary>
    public static IReadOnlyList<string> Refused { get; } =
        Lines(
            """
            fts3_tokenizer('simple')
            fts3_tokenizer('simple', x'00')
            fts5_locale('en', 'x')
            fts5_source_id()
            load_extension('x')
            load_extension('x', 'y')
            optimize(f4) FROM f4 WHERE f4 MATCH 'one'
            sqlite_compileoption_get(0)
            sqlite_compileoption_used('THREADSAFE')
            sqlite_source_id()
            sqlite_version()
            total_changes()
            """
        );

    /// <summary>libSQL's other types of vectors, which exist only to give a clear error.</summary>
    public static IReadOnlyList<string> Unsupported { get; } =
    ["vector64('[1]')", "vector16('[1]')", "vectorb16('[1]')", "vector8('[1]')", "vector1bit('[1]')"];

    /// <summary>Implementations of operators, which fail when called as functions.</summary>
    public static IReadOnlyList<string> Operators { get; } = ["match('a', 'b')"];

    /// <summary>Parses the function's name and number of arguments from a call.</summary>
    public static (string Name, int Count) Parse(string call)
    {
        var tokens = new SqlTokens(call);
        var name = tokens.Take().Text;
        if (!tokens.TakeSymbol('(') || tokens.TakeSymbol(')'))
        {
            return (name, 0);
        }

        var count = 1;
        for (var depth = 1; depth > 0; )
        {
            var token = tokens.Take();
            if (token.Kind == SqlTokenKind.Symbol)
            {
                depth += token.Text switch
                {
                    "(" => 1,
                    ")" => -1,
                    _ => 0,
                };
                count += token.Text == "," && depth == 1 ? 1 : 0;
            }
        }

        return (name, count);
    }

    private static string[] Lines(string text) => text.Split('\n');
}
