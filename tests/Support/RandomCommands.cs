using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Tests.Support;

/// <summary>Generates random commands and results of all types from a seed.</summary>
internal sealed class RandomCommands(int seed)
{
    private readonly Random _random = new(seed);

    public int Next(int below) => _random.Next(below);

    public LogCommand LogCommand() =>
        Next(8) == 0 ? new BootstrapCommand(new Guid(Bytes(16)), Next(2) == 0 ? null : Text())
        : Next(8) == 0 ? new BootstrapCommand(new Guid(Bytes(16)), Text()) { SchemaPolicy = SchemaPolicy.Forward, Protocol = Protocol() }
        : Batch(Protocol());

    public WriteCommand Command()
    {
        var operation = Next(3) == 0 ? Operation() : null;
        return new()
        {
            Id = new(Next(100), (ulong)Long(), Long()),
            Database = Text(),
            IdempotencyKey = Next(2) == 0 ? null : Text(),
            IsTransaction = Next(2) == 0,
            Statements = operation is null ? [.. Many(3, Statement)] : [],
            Operation = operation,
            Interactive = Next(4) == 0 ? new(new(Bytes(16)), Long(), (ulong)Long()) : null,
            Offline =
                Next(4) == 0
                    ? new(new(Bytes(16)), Long(), Long(), Long())
                    {
                        After = Long(),
                        Seen = Long(),
                        IsRepetition = Next(2) == 0,
                        TimeMs = Next(2) == 0 ? null : Next(1000),
                        Seed = (ulong)Long(),
                        Tables = Many(3, () => new UsedTable(Text(), (ulong)Long())).ToArray(),
                    }
                    : null,
            WithoutForeignKeys = Next(4) == 0,
            Role = Role(),
        };
    }

    public TokenRole Role() => (TokenRole)(1 + Next(4));

    public Operation Operation() =>
        Next(17) switch
        {
            0 => new PromoteOperation(Next(100)),
            1 => new CompareOperation([Text(), Text()], Next(2) == 0),
            2 => new CreateDatabaseOperation(Text(), Next(2) == 0, Next(2) == 0),
            3 => new DropDatabaseOperation(Text(), Next(2) == 0) { RestoredTokens = [.. Many(2, ArrivingToken)] },
            4 => new CreateTokenOperation(
                Text(),
                Role(),
                [.. Many(3, Text)],
                Next(2) == 0 ? null : 1 + Next(1000),
                Bytes(CreateTokenOperation.HashBytes),
                Next(2) == 0
            ),
            5 => new UseSqliteOperation(Text(), Text()),
            6 => new SaveQueryOperation(new(Text(), Text(), Text()), Replaces: Text().Length % 2 == 0),
            7 => new DeleteQueryOperation(Text(), Text()),
            8 => new MoveOperation(Text(), new(Bytes(16)), (MoveStep)(1 + Next(5)))
            {
                OtherCluster = new(Bytes(16)),
                Address = Next(2) == 0 ? null : Text(),
                TokenIds = [.. Many(3, Text)],
            },
            9 => new DropDatabaseOperation(Text(), IfExists: false) { Move = new(Bytes(16)) },
            10 => new LoadDatabaseOperation(Text(), Text(), Long(), Replaces: false, Next(2) == 0)
            {
                Origin = Next(2) == 0 ? null : new(new(Bytes(16)), Next(1000)),
                Arrival = new(
                    new(Bytes(16)),
                    new(Bytes(16)),
                    [ArrivingToken()],
                    [.. Many(3, () => new SavedQuery(Text(), Text(), Text()))]
                ),
            },
            11 => new UseProtocolOperation(Protocol()),
            12 => new SetTimelineOperation(Timeline(), new(Bytes(16))) { LacksMain = Next(2) == 0 },
            13 => new AlarmOperation(Text(), Long(), Long(), Text()),
            14 => new RepairOperation(Text(), Long())
            {
                Replaced = [.. Many(3, () => Next(1000))],
                ClearedMarks = [.. Many(3, () => (ulong)Long())],
                ConfirmsRejection = Next(2) == 0,
                Keeper = Next(2) == 0 ? null : (ulong)Long(),
            },
            15 => new ResetTimeOperation(),
            _ => new RevokeTokenOperation(Text()),
        };

    private Timeline Timeline() =>
        Next(2) == 0 ? new(new(Bytes(16))) : Timeline().BranchAt(new(Bytes(16)), Next(1000), Next(1000), sharesLog: Next(2) == 0);

    private Arrival.Token ArrivingToken() =>
        new(new(Text(), Role(), [Text()], 1 + Next(1000), Bytes(CreateTokenOperation.HashBytes), MustBeFirst: false), Long());

    public Statement Statement() =>
        new(
            Text(),
            Next(2) == 0
                ? StatementParameters.FromPositional([.. Many(4, Value)])
                : StatementParameters.FromNamed(Many(4, Text).Distinct().Select(name => KeyValuePair.Create("p" + name, Value())))
        )
        {
            ChangedRowsMin = Next(4) == 0 ? Long() : 0,
            ExpectedKeys = Next(4) == 0 ? new(Next(2) == 0 ? null : Long(), Many(3, Value).ToArray()) : null,
        };

    public IReadOnlyList<StatementResult> Results() =>
        [.. Many(3, () => new StatementResult(Long(), Long(), Next(2) == 0 ? null : Rows()))];

    public SqlValue Value() =>
        Next(6) switch
        {
            0 => SqlValue.Null,
            1 => SqlValue.From(Long()),
            2 => SqlValue.From(BitConverter.Int64BitsToDouble(Long())),
            3 => SqlValue.From(Bytes(Next(50))),
            4 => SqlValue.From(double.NegativeInfinity),
            _ => SqlValue.From(Text()),
        };

    /// <summary>Returns small, large and extreme values.</summary>
    public long Long() =>
        Next(5) switch
        {
            0 => long.MinValue,
            1 => long.MaxValue,
            2 => _random.NextInt64(long.MinValue, long.MaxValue),
            _ => Next(300) - 150,
        };

    public string Text() =>
        string.Concat(
            Enumerable
                .Range(0, Next(12))
                .Select(_ =>
                    Next(6) switch
                    {
                        0 => "é",
                        1 => "\0",
                        2 => "日本",
                        3 => "🦆",
                        _ => ((char)('a' + Next(26))).ToString(),
                    }
                )
        );

    public byte[] Bytes(int count)
    {
        var bytes = new byte[count];
        _random.NextBytes(bytes);
        return bytes;
    }

    /// <summary>Changes, truncates, inserts or repeats some bytes.</summary>
    public byte[] Damage(byte[] bytes)
    {
        List<byte> damaged = [.. bytes];
        for (var i = 1 + Next(3); i > 0 && damaged.Count > 0; i--)
        {
            var at = Next(damaged.Count);
            switch (Next(5))
            {
                case 0:
                    damaged.RemoveRange(at, damaged.Count - at);
                    break;
                case 1:
                    damaged.Insert(at, (byte)Next(256));
                    break;
                case 2:
                    damaged[at] ^= (byte)(1 << Next(8));
                    break;
                case 3:
                    damaged.InsertRange(at, damaged.GetRange(at, Next(damaged.Count - at)));
                    break;
                default:
                    damaged[at] = (byte)(Next(2) == 0 ? 255 : Next(256));
                    break;
            }
        }

        return [.. damaged];
    }

    private List<T> Many<T>(int below, Func<T> one) => [.. Enumerable.Range(0, Next(below)).Select(_ => one())];

    private RowSet Rows()
    {
        var columns = Next(4);
        return new(
            [.. Enumerable.Range(0, columns).Select(_ => Text())],
            [.. Enumerable.Range(0, columns).Select(_ => Text())],
            columns == 0 ? [] : [.. Many(4, () => Enumerable.Range(0, columns).Select(_ => Value()).ToArray())]
        );
    }

    private int Protocol() => _random.Next(ProtocolVersion.Unmarked, ProtocolVersion.Current + 1);

    private WriteEffect Effect(int protocol) => new(Long(), Long(), protocol >= ProtocolVersion.Oldest ? (ulong)Long() : 0);

    private WriteBatch Batch(int protocol) =>
        new(Long(), (ulong)Long(), [.. Many(4, () => new LoggedWrite(Command(), Effect(protocol)))])
        {
            Scope = new(Text()) { IsExclusive = Next(2) == 0, Others = [.. Many(3, Text)] },
            Previous = Long(),
            Protocol = protocol,
            SteadySinceMs = new EntryRules(protocol).HasLastingKeys ? Long() : 0,
        };
}
