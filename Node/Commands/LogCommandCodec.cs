using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>
/// Encodes the commands in log entries. They are stored as long as the log, so a released format must never change; a new format needs a
/// new kind byte.
/// <code>
/// entry      kind: byte, body
///   kind 1   bootstrap
///            cluster id: 16 bytes, fingerprint of SQLite: optional text, SchemaPolicy: byte
///   kind 2   write batch
///            time: signed, scope, previous entry: signed, seed: 8 bytes, changes bytes max: signed,
///            parts: byte (1 history, 2 remembered, 4 protocol, 8 quick), [protocol: signed],
///            [steady since: signed, from protocol 21 on], [remembered bytes max: signed], [history], count, count x (write, [summary])
///   kind 3   bootstrap with a later protocol than 17
///            as kind 1, protocol: signed
/// scope      lane: text, is exclusive: bool, count, count x other lane: text
/// history    rows max: signed, age max: signed, count, count x (node: signed, address: text)
/// summary    operation: text (empty for no summary), table: optional text
/// write      command, rows affected: signed, last insert id: signed, [hash: 8 bytes, from protocol 18 on]
/// command    origin: signed, incarnation: 8 bytes, sequence: signed, database: text,
///            flags: byte (1 transaction, 2 key, 4 operation, 8 client, 16 token, 32 interactive, 64 more, 128 without foreign keys),
///            [more: byte (TokenRole, default admin; plus 16 offline)], [key: text], [client: text], [token: text],
///            [interactive: id: 16 bytes, time: signed, seed: 8 bytes], [offline], operation | count, count x statement
/// offline    outbox: 16 bytes, number: signed, epoch: signed, settled: signed, after: signed, seen: signed,
///            flags: byte (1 repetition, 2 tables), time: signed (-1 for none), seed: 8 bytes, [count, count x (name: text, hash: 8 bytes)]
/// operation  kind: byte, then
///             1 promote: node: signed
///             2 compare: databases: count, count x text, checks indexes: bool
///             3 create database: name: text, if not exists: bool, foreign keys: bool
///             4 drop database: name: text, if exists: bool
///             5 create token: name: text, role: byte, count, count x database: text, lifetime in ms: signed (0 for no limit),
///               hash: 32 bytes, must be first: bool
///             6 revoke token: name: text
///             7 record reads: count, count x (time: signed, client: text, token: optional text, database: text, sql: text)
///             8 load database: name: text, staging: text, bytes: signed, replaces: bool, foreign keys: bool
///             9 use another SQLite library: fingerprint: text, version: text
///            10 set which nodes accept schema changes: SchemaPolicy: byte
///            11 save query: database: text, name: text, sql: text
///            12 delete saved query: database: text, name: text
///            13 load a database that the master lacks: as 8
///            14 step of a move: name: text, id: 16 bytes, MoveStep: byte, other cluster: 16 bytes, address: optional text,
///               count, count x token id: text
///            15 load a database from another cluster: as 8, arrival
///            16 drop the file that a move has left: name: text, id: 16 bytes
///            17 load a copy of a template: as 8, template: text
///            18 end the restore of a cluster: as 4, tokens
///            19 use a protocol version: signed
///            20 set the timeline: id: 16 bytes, Branch: optional text, replaced id: 16 bytes, lacks main: bool
///            21 load a database and keep its identity: DatabaseOrigin: text, operation 8, 13 or 15
///            22 raise an alarm: name: text, compared at: signed, since: signed, reason: text
///            23 repair: name: text, compared at: signed, count, count x node: signed, count, count x mark: 8 bytes,
///               confirms a rejection: bool, has a keeper: bool, [log id: 8 bytes]
///            24 reset the log's time
/// arrival    id: 16 bytes, source: 16 bytes, tokens, count, count x operation 11
/// tokens     count, count x (operation 5, time: signed)
/// optional   has value: bool, [text]
/// statement  sql: text, flags: byte (1 named parameters, 2 counters, 4 expected rows, 8 references, 16 expected keys, 32 changed rows,
///            64 import), [counters], [expected rows: signed], [keys], [changed rows: signed], [import],
///            [count, count x reference], count, count x ([name: text] value)
/// import     ImportStep: byte, attempt: 16 bytes, request: 16 bytes, number: signed, columns: signed, batch rows: signed
/// keys       rowid: value, count, count x value
/// reference  parameter: signed, statement: signed, column: signed, column name: optional text
/// counters   flags: byte (1 rowid, 2 changes), [rowid: signed], [changes: signed]
/// value      kind: byte (SqlValueKind), then signed | 8 bytes | text | bytes
/// </code>
/// </summary>
internal static class LogCommandCodec
{
    private const byte KindBootstrap = 1;
    private const byte KindWriteBatch = 2;
    private const byte KindBootstrapWithProtocol = 3;
    private const byte FlagTransaction = 1;
    private const byte FlagKey = 2;
    private const byte FlagOperation = 4;
    private const byte FlagClient = 8;
    private const byte FlagToken = 16;
    private const byte FlagInteractive = 32;
    private const byte FlagMore = 64;
    private const byte FlagWithoutForeignKeys = 128;
    private const byte MoreOffline = 16;
    private const byte OfflineRepetition = 1;
    private const byte OfflineTables = 2;
    private const byte OperationPromote = 1;
    private const byte OperationCompare = 2;
    private const byte OperationCreateDatabase = 3;
    private const byte OperationDropDatabase = 4;
    private const byte OperationCreateToken = 5;
    private const byte OperationRevokeToken = 6;
    private const byte OperationRecordReads = 7;
    private const byte OperationLoadDatabase = 8;
    private const byte OperationUseSqlite = 9;
    private const byte OperationSetSchemaPolicy = 10;
    private const byte OperationSaveQuery = 11;
    private const byte OperationDeleteQuery = 12;
    private const byte OperationLoadLostDatabase = 13;
    private const byte OperationMove = 14;
    private const byte OperationLoadArrival = 15;
    private const byte OperationDropMoved = 16;
    private const byte OperationLoadCopy = 17;
    private const byte OperationDropWithTokens = 18;
    private const byte OperationUseProtocol = 19;
    private const byte OperationSetTimeline = 20;
    private const byte OperationLoadWithOrigin = 21;
    private const byte OperationAlarm = 22;
    private const byte OperationRepair = 23;
    private const byte OperationResetTime = 24;
    private const byte OperationSaveNewQuery = 25;
    private const byte BatchHistory = 1;
    private const byte BatchRemembered = 2;
    private const byte BatchProtocol = 4;
    private const byte BatchQuick = 8;
    private const byte FormPositional = 0;
    private const byte FormNamed = 1;
    private const byte FormCounters = 2;
    private const byte FormExpectedRows = 4;
    private const byte FormReferences = 8;
    private const byte FormExpectedKeys = 16;
    private const byte FormChangedRows = 32;
    private const byte FormImport = 64;

    public static byte[] Encode(LogCommand command)
    {
        var writer = new WireWriter();
        switch (command)
        {
            case BootstrapCommand bootstrap:
                var hasProtocol = bootstrap.Protocol != ProtocolVersion.Unmarked;
                writer.WriteByte(hasProtocol ? KindBootstrapWithProtocol : KindBootstrap);
                writer.WriteRaw(bootstrap.ClusterId.ToByteArray());
                writer.WriteOptionalText(bootstrap.Sqlite);
                writer.WriteByte((byte)bootstrap.SchemaPolicy);
                if (hasProtocol)
                {
                    writer.WriteSigned(bootstrap.Protocol);
                }

                break;
            case WriteBatch batch:
                WriteBatch(writer, batch);
                break;
            default:
                throw new ArgumentException($"No layout for {command.GetType().Name}.", nameof(command));
        }

        return writer.ToArray();
    }

    /// <exception cref="InvalidDataException">The bytes are damaged, or were written by a later version.</exception>
    public static LogCommand Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        LogCommand command = reader.ReadByte() switch
        {
            KindBootstrap => ReadBootstrap(ref reader) with { Protocol = ProtocolVersion.Unmarked },
            KindBootstrapWithProtocol => ReadBootstrap(ref reader) with { Protocol = ReadProtocol(ref reader) },
            KindWriteBatch => ReadBatch(ref reader, isForHistory: false)!,
            var kind => throw new InvalidDataException($"Unknown log entry kind {kind}; it may have been written by a newer version."),
        };
        return reader.AtEnd ? command : throw new InvalidDataException("A log entry has extra bytes at its end.");
    }

    /// <summary>
    /// Reads a batch for the query history, whose statements must not be executed: it skips their parameters, which are most of an entry.
    /// </summary>
    /// <returns>Null if the entry is no batch, or is not recorded in the history.</returns>
    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static WriteBatch? DecodeForHistory(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return reader.ReadByte() == KindWriteBatch ? ReadBatch(ref reader, isForHistory: true) : null;
    }

    /// <summary>Reads only the time of an entry; null if it has none.</summary>
    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static long? TimeOf(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return reader.ReadByte() == KindWriteBatch ? reader.ReadSigned() : null;
    }

    /// <summary>Reads only the scope of an entry.</summary>
    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static EntryScope ScopeOf(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        if (reader.ReadByte() != KindWriteBatch)
        {
            return EntryScope.All;
        }

        _ = reader.ReadSigned();
        return ReadScope(ref reader);
    }

    /// <summary>Reads only <see cref="WriteBatch.IsQuick"/>; false if the entry is no batch.</summary>
    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static bool IsQuick(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return reader.ReadByte() == KindWriteBatch && (ReadBatchHeader(ref reader).Parts & BatchQuick) != 0;
    }

    /// <summary>Writes a single command, to be sent from its origin to the leader.</summary>
    public static void WriteCommand(WireWriter writer, WriteCommand command)
    {
        var hasMore = command.Role != TokenRole.Admin || command.Offline is not null;
        WriteId(writer, command.Id);
        writer.WriteText(command.Database);
        writer.WriteByte(
            (byte)(
                (command.IsTransaction ? FlagTransaction : 0)
                | (command.IdempotencyKey is null ? 0 : FlagKey)
                | (command.Client is null ? 0 : FlagClient)
                | (command.Token is null ? 0 : FlagToken)
                | (command.Operation is null ? 0 : FlagOperation)
                | (command.Interactive is null ? 0 : FlagInteractive)
                | (command.WithoutForeignKeys ? FlagWithoutForeignKeys : 0)
                | (hasMore ? FlagMore : 0)
            )
        );
        if (hasMore)
        {
            writer.WriteByte((byte)((int)command.Role | (command.Offline is null ? 0 : MoreOffline)));
        }

        if (command.IdempotencyKey is { } key)
        {
            writer.WriteText(key);
        }

        if (command.Client is { } client)
        {
            writer.WriteText(client);
        }

        if (command.Token is { } token)
        {
            writer.WriteText(token);
        }

        if (command.Interactive is { } interactive)
        {
            writer.WriteRaw(interactive.Transaction.ToByteArray());
            writer.WriteSigned(interactive.TimeMs);
            writer.WriteFixed64(interactive.Seed);
        }

        if (command.Offline is { } offline)
        {
            WriteOffline(writer, offline);
        }

        if (command.Operation is { } operation)
        {
            WriteOperation(writer, operation);
            return;
        }

        writer.WriteList(command.Statements, WriteStatement);
    }

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static WriteCommand ReadCommand(ref WireReader reader, bool skipsParameters = false)
    {
        var id = ReadId(ref reader);
        var database = reader.ReadText();
        var flags = reader.ReadByte();
        var more = (flags & FlagMore) != 0 ? reader.ReadByte() : (byte)TokenRole.Admin;
        var role = ToRole(more & ~MoreOffline);
        var key = (flags & FlagKey) != 0 ? reader.ReadText() : null;
        var client = (flags & FlagClient) != 0 ? reader.ReadText() : null;
        var token = (flags & FlagToken) != 0 ? reader.ReadText() : null;
        var interactive =
            (flags & FlagInteractive) != 0
                ? new TransactionContext(new(reader.ReadRaw(16)), reader.ReadSigned(), reader.ReadFixed64())
                : null;
        var offline = (more & MoreOffline) != 0 ? ReadOffline(ref reader) : null;
        var operation = (flags & FlagOperation) != 0 ? ReadOperation(ref reader) : null;
        var statements = operation is null ? new Statement[reader.ReadCount()] : [];
        for (var i = 0; i < statements.Length; i++)
        {
            statements[i] = ReadStatement(ref reader, skipsParameters);
        }

        return new()
        {
            Id = id,
            Database = database,
            IdempotencyKey = key,
            Client = client,
            Token = token,
            Statements = statements,
            IsTransaction = (flags & FlagTransaction) != 0,
            Operation = operation,
            Interactive = interactive,
            Offline = offline,
            WithoutForeignKeys = (flags & FlagWithoutForeignKeys) != 0,
            Role = role,
        };
    }

    public static void WriteId(WireWriter writer, WriteId id)
    {
        writer.WriteSigned(id.Node);
        writer.WriteFixed64(id.Incarnation);
        writer.WriteSigned(id.Sequence);
    }

    public static WriteId ReadId(ref WireReader reader) => new(reader.ReadInt32(), reader.ReadFixed64(), reader.ReadSigned());

    public static void WriteStatement(WireWriter writer, Statement statement)
    {
        writer.WriteText(statement.Sql);
        writer.WriteByte(
            (byte)(
                (statement.Parameters.Named is null ? FormPositional : FormNamed)
                | (statement.Counters is null ? 0 : FormCounters)
                | (statement.ExpectedRows is null ? 0 : FormExpectedRows)
                | (statement.References.Count == 0 ? 0 : FormReferences)
                | (statement.ExpectedKeys is null ? 0 : FormExpectedKeys)
                | (statement.ChangedRowsMin == 0 ? 0 : FormChangedRows)
                | (statement.Import is null ? 0 : FormImport)
            )
        );
        if (statement.Counters is { } counters)
        {
            writer.WriteCounters(counters);
        }

        if (statement.ExpectedRows is { } rows)
        {
            writer.WriteSigned(rows);
        }

        if (statement.ExpectedKeys is { } keys)
        {
            WriteKeys(writer, keys);
        }

        if (statement.ChangedRowsMin != 0)
        {
            writer.WriteSigned(statement.ChangedRowsMin);
        }

        statement.Import?.Write(writer);
        if (statement.References.Count > 0)
        {
            writer.WriteUnsigned((ulong)statement.References.Count);
            foreach (var reference in statement.References)
            {
                writer.WriteSigned(reference.Parameter);
                writer.WriteSigned(reference.Statement);
                writer.WriteSigned(reference.Column);
                writer.WriteOptionalText(reference.ColumnName);
            }
        }

        if (statement.Parameters.Named is { } named)
        {
            writer.WriteUnsigned((ulong)named.Count);
            foreach (var (name, value) in named)
            {
                writer.WriteText(name);
                writer.WriteValue(value);
            }
        }
        else
        {
            writer.WriteValues(statement.Parameters.Positional!);
        }
    }

    public static void WriteOperation(WireWriter writer, Operation operation)
    {
        switch (operation)
        {
            case PromoteOperation promote:
                writer.WriteByte(OperationPromote);
                writer.WriteSigned(promote.Node);
                break;
            case UseProtocolOperation protocol:
                writer.WriteByte(OperationUseProtocol);
                writer.WriteSigned(protocol.Version);
                break;
            case ResetTimeOperation:
                writer.WriteByte(OperationResetTime);
                break;
            case SetSchemaPolicyOperation set:
                writer.WriteByte(OperationSetSchemaPolicy);
                writer.WriteByte((byte)set.Policy);
                break;
            case CompareOperation compare:
                writer.WriteByte(OperationCompare);
                writer.WriteTexts(compare.Databases);
                writer.WriteBool(compare.ChecksIndexes);
                break;
            case AlarmOperation alarm:
                writer.WriteByte(OperationAlarm);
                writer.WriteText(alarm.Name);
                writer.WriteSigned(alarm.ComparedAt);
                writer.WriteSigned(alarm.Since);
                writer.WriteText(alarm.Reason);
                break;
            case RepairOperation repair:
                WriteRepair(writer, repair);
                break;
            case CreateDatabaseOperation create:
                writer.WriteByte(OperationCreateDatabase);
                writer.WriteText(create.Name);
                writer.WriteBool(create.IfNotExists);
                writer.WriteBool(create.ForeignKeys);
                break;
            case MoveOperation move:
                writer.WriteByte(OperationMove);
                writer.WriteText(move.Name);
                writer.WriteRaw(move.Id.ToByteArray());
                writer.WriteByte((byte)move.Step);
                writer.WriteRaw(move.OtherCluster.ToByteArray());
                writer.WriteOptionalText(move.Address);
                writer.WriteTexts(move.TokenIds);
                break;
            case DropDatabaseOperation { Move: { } id } drop:
                writer.WriteByte(OperationDropMoved);
                writer.WriteText(drop.Name);
                writer.WriteRaw(id.ToByteArray());
                break;
            case DropDatabaseOperation drop:
                writer.WriteByte(drop.RestoredTokens.Count > 0 ? OperationDropWithTokens : OperationDropDatabase);
                writer.WriteText(drop.Name);
                writer.WriteBool(drop.IfExists);
                if (drop.RestoredTokens.Count > 0)
                {
                    WriteTokens(writer, drop.RestoredTokens);
                }

                break;
            case SetTimelineOperation set:
                writer.WriteByte(OperationSetTimeline);
                writer.WriteRaw(set.Timeline.Id.ToByteArray());
                writer.WriteOptionalText(set.Timeline.Branch?.ToString());
                writer.WriteRaw(set.Replaces.ToByteArray());
                writer.WriteBool(set.LacksMain);
                break;
            case LoadDatabaseOperation { Origin: { } origin } load:
                writer.WriteByte(OperationLoadWithOrigin);
                writer.WriteText(origin.ToString());
                WriteOperation(writer, load with { Origin = null });
                break;
            case LoadDatabaseOperation load:
                writer.WriteByte(
                    load.Template is not null ? OperationLoadCopy
                    : load.Arrival is not null ? OperationLoadArrival
                    : load.IsOfLost ? OperationLoadLostDatabase
                    : OperationLoadDatabase
                );
                writer.WriteText(load.Name);
                writer.WriteText(load.Staging);
                writer.WriteSigned(load.ByteCount);
                writer.WriteBool(load.Replaces);
                writer.WriteBool(load.ForeignKeys);
                if (load.Template is { } template)
                {
                    writer.WriteText(template);
                }
                else if (load.Arrival is { } arrival)
                {
                    WriteArrival(writer, arrival);
                }

                break;
            case RecordReadsOperation record:
                writer.WriteByte(OperationRecordReads);
                writer.WriteUnsigned((ulong)record.Reads.Count);
                foreach (var read in record.Reads)
                {
                    writer.WriteSigned(read.TimeMs);
                    writer.WriteText(read.Client);
                    writer.WriteOptionalText(read.Token);
                    writer.WriteText(read.Database);
                    writer.WriteText(read.Sql);
                }
                break;
            case CreateTokenOperation create:
                WriteToken(writer, create);
                break;
            case UseSqliteOperation use:
                writer.WriteByte(OperationUseSqlite);
                writer.WriteText(use.Fingerprint);
                writer.WriteText(use.Version);
                break;
            case RevokeTokenOperation revoke:
                writer.WriteByte(OperationRevokeToken);
                writer.WriteText(revoke.Name);
                break;
            case SaveQueryOperation { Query: var query, Replaces: var replaces }:
                writer.WriteByte(replaces ? OperationSaveQuery : OperationSaveNewQuery);
                writer.WriteText(query.Database);
                writer.WriteText(query.Name);
                writer.WriteText(query.Sql);
                break;
            case DeleteQueryOperation delete:
                writer.WriteByte(OperationDeleteQuery);
                writer.WriteText(delete.Database);
                writer.WriteText(delete.Name);
                break;
            default:
                throw new ArgumentException($"No layout for {operation.GetType().Name}.", nameof(operation));
        }
    }

    public static void WriteArrival(WireWriter writer, Arrival arrival)
    {
        writer.WriteRaw(arrival.Id.ToByteArray());
        writer.WriteRaw(arrival.Source.ToByteArray());
        WriteTokens(writer, arrival.Tokens);
        writer.WriteList(arrival.Queries, (w, query) => WriteOperation(w, new SaveQueryOperation(query)));
    }

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static Arrival ReadArrival(ref WireReader reader)
    {
        var (id, source) = (new Guid(reader.ReadRaw(16)), new Guid(reader.ReadRaw(16)));
        var tokens = ReadTokens(ref reader);
        var queries = reader.ReadList((ref r) => r.ReadByte() == OperationSaveQuery ? ReadQuery(ref r) : throw Damaged());
        return new(id, source, tokens, queries);

        static InvalidDataException Damaged() => new("A list of saved queries contains something else.");
    }

    private static void WriteTokens(WireWriter writer, IReadOnlyList<Arrival.Token> tokens)
    {
        writer.WriteUnsigned((ulong)tokens.Count);
        foreach (var token in tokens)
        {
            WriteOperation(writer, token.Creation);
            writer.WriteSigned(token.TimeMs);
        }
    }

    private static Arrival.Token[] ReadTokens(ref WireReader reader) =>
        reader.ReadList(
            (ref r) =>
                r.ReadByte() == OperationCreateToken
                    ? new Arrival.Token(ReadToken(ref r), r.ReadSigned())
                    : throw new InvalidDataException("A list of tokens contains something else.")
        );

    private static BootstrapCommand ReadBootstrap(ref WireReader reader) =>
        new(new Guid(reader.ReadRaw(16)), reader.ReadOptionalText()) { SchemaPolicy = (SchemaPolicy)reader.ReadByte() };

    private static int ReadProtocol(ref WireReader reader) =>
        reader.ReadInt32() is var version && version is >= ProtocolVersion.Unmarked and <= ProtocolVersion.Current
            ? version
            : throw new InvalidDataException($"Unknown protocol version {version}; it may have been written by a newer version.");

    private static SavedQuery ReadQuery(ref WireReader reader) => new(reader.ReadText(), reader.ReadText(), reader.ReadText());

    private static Operation ReadOperation(ref WireReader reader) =>
        reader.ReadByte() switch
        {
            OperationPromote => new PromoteOperation(reader.ReadInt32()),
            OperationUseProtocol => new UseProtocolOperation(ReadProtocol(ref reader)),
            OperationResetTime => new ResetTimeOperation(),
            OperationSetSchemaPolicy => new SetSchemaPolicyOperation((SchemaPolicy)reader.ReadByte()),
            OperationCompare => new CompareOperation(reader.ReadTexts(), reader.ReadBool()),
            OperationAlarm => new AlarmOperation(reader.ReadText(), reader.ReadSigned(), reader.ReadSigned(), reader.ReadText()),
            OperationRepair => ReadRepair(ref reader),
            OperationCreateDatabase => new CreateDatabaseOperation(reader.ReadText(), reader.ReadBool(), reader.ReadBool()),
            OperationDropDatabase => new DropDatabaseOperation(reader.ReadText(), reader.ReadBool()),
            OperationDropWithTokens => new DropDatabaseOperation(reader.ReadText(), reader.ReadBool())
            {
                RestoredTokens = ReadTokens(ref reader),
            },
            OperationDropMoved => new DropDatabaseOperation(reader.ReadText(), IfExists: false) { Move = new(reader.ReadRaw(16)) },
            OperationMove => new MoveOperation(reader.ReadText(), new(reader.ReadRaw(16)), (MoveStep)reader.ReadByte())
            {
                OtherCluster = new(reader.ReadRaw(16)),
                Address = reader.ReadOptionalText(),
                TokenIds = reader.ReadTexts(),
            },
            OperationLoadWithOrigin when DatabaseOrigin.Parse(reader.ReadText()) is var origin => ReadLoad(
                ref reader,
                reader.ReadByte()
            ) with
            {
                Origin = origin,
            },
            OperationSetTimeline => new SetTimelineOperation(
                new(new(reader.ReadRaw(16)), Branch.Parse(reader.ReadOptionalText())),
                new(reader.ReadRaw(16))
            )
            {
                LacksMain = reader.ReadBool(),
            },
            OperationCreateToken => ReadToken(ref reader),
            OperationRevokeToken => new RevokeTokenOperation(reader.ReadText()),
            OperationRecordReads => new RecordReadsOperation(reader.ReadList(ReadRecordedRead)),
            OperationUseSqlite => new UseSqliteOperation(reader.ReadText(), reader.ReadText()),
            OperationSaveQuery => new SaveQueryOperation(ReadQuery(ref reader)),
            OperationSaveNewQuery => new SaveQueryOperation(ReadQuery(ref reader), Replaces: false),
            OperationDeleteQuery => new DeleteQueryOperation(reader.ReadText(), reader.ReadText()),
            var form => ReadLoad(ref reader, form),
        };

    private static LoadDatabaseOperation ReadLoad(ref WireReader reader, byte form) =>
        form is OperationLoadDatabase or OperationLoadLostDatabase or OperationLoadArrival or OperationLoadCopy
            ? new(reader.ReadText(), reader.ReadText(), reader.ReadSigned(), reader.ReadBool(), reader.ReadBool())
            {
                IsOfLost = form == OperationLoadLostDatabase,
                Template = form == OperationLoadCopy ? reader.ReadText() : null,
                Arrival = form == OperationLoadArrival ? ReadArrival(ref reader) : null,
            }
            : throw new InvalidDataException($"Unknown operation kind {form}; it may have been written by a newer version.");

    private static void WriteRepair(WireWriter writer, RepairOperation repair)
    {
        writer.WriteByte(OperationRepair);
        writer.WriteText(repair.Name);
        writer.WriteSigned(repair.ComparedAt);
        writer.WriteList(repair.Replaced, (w, node) => w.WriteSigned(node));
        writer.WriteList(repair.ClearedMarks, (w, mark) => w.WriteFixed64(mark));
        writer.WriteBool(repair.ConfirmsRejection);
        writer.WriteBool(repair.Keeper is not null);
        if (repair.Keeper is { } keeper)
        {
            writer.WriteFixed64(keeper);
        }
    }

    private static RepairOperation ReadRepair(ref WireReader reader) =>
        new(reader.ReadText(), reader.ReadSigned())
        {
            Replaced = reader.ReadList((ref r) => r.ReadInt32()),
            ClearedMarks = reader.ReadList((ref r) => r.ReadFixed64()),
            ConfirmsRejection = reader.ReadBool(),
            Keeper = reader.ReadBool() ? reader.ReadFixed64() : null,
        };

    private static RecordedRead ReadRecordedRead(ref WireReader reader) =>
        new(reader.ReadSigned(), reader.ReadText(), reader.ReadOptionalText(), reader.ReadText(), reader.ReadText());

    private static void WriteToken(WireWriter writer, CreateTokenOperation create)
    {
        writer.WriteByte(OperationCreateToken);
        writer.WriteText(create.Name);
        writer.WriteByte((byte)create.Role);
        writer.WriteTexts(create.Databases);
        writer.WriteSigned(create.LifetimeMs ?? 0);
        writer.WriteRaw(create.Hash.Span);
        writer.WriteBool(create.MustBeFirst);
    }

    private static CreateTokenOperation ReadToken(ref WireReader reader)
    {
        var name = reader.ReadText();
        var role = ReadRole(ref reader);
        var databases = reader.ReadTexts();
        var lifetimeMs = reader.ReadSigned();
        return new(
            name,
            role,
            databases,
            lifetimeMs == 0 ? null : lifetimeMs,
            reader.ReadRaw(CreateTokenOperation.HashBytes).ToArray(),
            reader.ReadBool()
        );
    }

    /// <exception cref="InvalidDataException">The role is unknown.</exception>
    public static TokenRole ReadRole(ref WireReader reader) => ToRole(reader.ReadByte());

    private static TokenRole ToRole(int value) =>
        Enum.IsDefined((TokenRole)value)
            ? (TokenRole)value
            : throw new InvalidDataException($"Unknown role {value}; it may have been written by a newer version.");

    private static void WriteOffline(WireWriter writer, OfflineContext offline)
    {
        writer.WriteRaw(offline.Outbox.ToByteArray());
        writer.WriteSigned(offline.Number);
        writer.WriteSigned(offline.Epoch);
        writer.WriteSigned(offline.Settled);
        writer.WriteSigned(offline.After);
        writer.WriteSigned(offline.Seen);
        writer.WriteByte((byte)((offline.IsRepetition ? OfflineRepetition : 0) | (offline.Tables.Count == 0 ? 0 : OfflineTables)));
        writer.WriteSigned(offline.TimeMs ?? -1);
        writer.WriteFixed64(offline.Seed);
        if (offline.Tables.Count > 0)
        {
            writer.WriteUnsigned((ulong)offline.Tables.Count);
            foreach (var table in offline.Tables)
            {
                writer.WriteText(table.Name);
                writer.WriteFixed64(table.Hash);
            }
        }
    }

    private static OfflineContext ReadOffline(ref WireReader reader)
    {
        var offline = new OfflineContext(new(reader.ReadRaw(16)), reader.ReadSigned(), reader.ReadSigned(), reader.ReadSigned())
        {
            After = reader.ReadSigned(),
            Seen = reader.ReadSigned(),
        };
        var (flags, timeMs, seed) = (reader.ReadByte(), reader.ReadSigned(), reader.ReadFixed64());
        if ((flags & ~(OfflineRepetition | OfflineTables)) != 0)
        {
            throw new InvalidDataException($"Unknown flags {flags} of an offline write; they may have been written by a newer version.");
        }

        return offline with
        {
            IsRepetition = (flags & OfflineRepetition) != 0,
            TimeMs = timeMs >= 0 ? timeMs : null,
            Seed = seed,
            Tables = (flags & OfflineTables) != 0 ? reader.ReadList((ref r) => new UsedTable(r.ReadText(), r.ReadFixed64())) : [],
        };
    }

    private static void WriteKeys(WireWriter writer, GeneratedKeys keys)
    {
        writer.WriteValue(keys.Rowid is { } rowid ? SqlValue.From(rowid) : SqlValue.Null);
        writer.WriteValues(keys.Returned);
    }

    private static GeneratedKeys ReadKeys(ref WireReader reader)
    {
        long? rowid = reader.ReadValue() is { Kind: SqlValueKind.Integer } key ? key.Integer : null;
        return new(rowid, reader.ReadValues(reader.ReadCount()));
    }

    private static void WriteBatch(WireWriter writer, WriteBatch batch)
    {
        writer.WriteByte(KindWriteBatch);
        writer.WriteSigned(batch.TimeMs);
        var scope = batch.Scope;
        writer.WriteText(scope.Lane);
        writer.WriteBool(scope.IsExclusive);
        writer.WriteTexts(scope.Others);
        writer.WriteSigned(batch.Previous);
        writer.WriteFixed64(batch.Seed);
        writer.WriteSigned(batch.ChangesBytesMax);
        var hasProtocol = batch.Protocol != ProtocolVersion.Unmarked;
        writer.WriteByte(
            (byte)(
                (batch.History is null ? 0 : BatchHistory)
                | (batch.RememberedBytesMax is null ? 0 : BatchRemembered)
                | (hasProtocol ? BatchProtocol : 0)
                | (batch.IsQuick ? BatchQuick : 0)
            )
        );
        if (hasProtocol)
        {
            writer.WriteSigned(batch.Protocol);
        }

        if (new EntryRules(batch.Protocol).HasLastingKeys)
        {
            writer.WriteSigned(batch.SteadySinceMs);
        }

        if (batch.RememberedBytesMax is { } rememberedBytesMax)
        {
            writer.WriteSigned(rememberedBytesMax);
        }

        if (batch.History is { } history)
        {
            writer.WriteSigned(history.RowsMax);
            writer.WriteSigned(history.AgeMaxMs);
            writer.WriteUnsigned((ulong)history.Addresses.Count);
            foreach (var (node, address) in history.Addresses)
            {
                writer.WriteSigned(node);
                writer.WriteText(address);
            }
        }

        writer.WriteUnsigned((ulong)batch.Writes.Count);
        foreach (var write in batch.Writes)
        {
            WriteCommand(writer, write.Command);
            writer.WriteSigned(write.Effect.RowsAffected);
            writer.WriteSigned(write.Effect.LastInsertId);
            if (hasProtocol)
            {
                writer.WriteFixed64(write.Effect.Hash);
            }

            if (batch.History is not null)
            {
                writer.WriteText(write.Summary?.Operation ?? "");
                writer.WriteOptionalText(write.Summary?.Table);
            }
        }
    }

    private static (long TimeMs, EntryScope Scope, long Previous, ulong Seed, long ChangesBytesMax, byte Parts) ReadBatchHeader(
        ref WireReader reader
    ) => (reader.ReadSigned(), ReadScope(ref reader), reader.ReadSigned(), reader.ReadFixed64(), reader.ReadSigned(), reader.ReadByte());

    private static EntryScope ReadScope(ref WireReader reader) =>
        new(reader.ReadText()) { IsExclusive = reader.ReadBool(), Others = reader.ReadTexts() };

    private static HistorySettings ReadHistory(ref WireReader reader)
    {
        var rowsMax = reader.ReadSigned();
        var ageMaxMs = reader.ReadSigned();
        var addresses = new Dictionary<int, string>();
        for (var count = reader.ReadCount(); count > 0; count--)
        {
            addresses[reader.ReadInt32()] = reader.ReadText();
        }

        return new(rowsMax, ageMaxMs, addresses);
    }

    private static StatementSummary? ReadSummary(ref WireReader reader)
    {
        var operation = reader.ReadText();
        var table = reader.ReadOptionalText();
        return operation.Length == 0 ? null : new(operation, table);
    }

    private static WriteBatch? ReadBatch(ref WireReader reader, bool isForHistory)
    {
        var (timeMs, scope, previous, seed, changesBytesMax, parts) = ReadBatchHeader(ref reader);
        if (parts > (BatchHistory | BatchRemembered | BatchProtocol | BatchQuick))
        {
            throw new InvalidDataException($"a batch has the unknown parts {parts}");
        }

        var protocol = (parts & BatchProtocol) != 0 ? ReadProtocol(ref reader) : ProtocolVersion.Unmarked;
        var steadySinceMs = new EntryRules(protocol).HasLastingKeys ? reader.ReadSigned() : 0;
        long? rememberedBytesMax = (parts & BatchRemembered) != 0 ? reader.ReadSigned() : null;
        var hasHistory = (parts & BatchHistory) != 0;
        if (isForHistory && !hasHistory)
        {
            return null;
        }

        var history = hasHistory ? ReadHistory(ref reader) : null;
        var writes = new LoggedWrite[reader.ReadCount()];
        for (var i = 0; i < writes.Length; i++)
        {
            var command = ReadCommand(ref reader, skipsParameters: isForHistory);
            var effect = new WriteEffect(
                reader.ReadSigned(),
                reader.ReadSigned(),
                protocol == ProtocolVersion.Unmarked ? 0 : reader.ReadFixed64()
            );
            writes[i] = new(command, effect) { Summary = hasHistory ? ReadSummary(ref reader) : null };
        }

        return new(timeMs, seed, writes)
        {
            Scope = scope,
            Previous = previous,
            History = history,
            ChangesBytesMax = changesBytesMax,
            RememberedBytesMax = rememberedBytesMax,
            IsQuick = (parts & BatchQuick) != 0,
            SteadySinceMs = steadySinceMs,
            Protocol = protocol,
        };
    }

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static Statement ReadStatement(ref WireReader reader, bool skipsParameters = false)
    {
        var sql = reader.ReadText();
        var form = reader.ReadByte();
        var counters = (form & FormCounters) != 0 ? reader.ReadCounters() : null;
        long? expectedRows = (form & FormExpectedRows) != 0 ? reader.ReadSigned() : null;
        var expectedKeys = (form & FormExpectedKeys) != 0 ? ReadKeys(ref reader) : null;
        var changedRowsMin = (form & FormChangedRows) != 0 ? reader.ReadSigned() : 0;
        var import = (form & FormImport) != 0 ? ImportPart.Read(ref reader) : null;
        var references =
            (form & FormReferences) != 0
                ? reader.ReadList((ref r) => new ParameterReference(r.ReadInt32(), r.ReadInt32(), r.ReadInt32(), r.ReadOptionalText()))
                : [];
        const int Optional = FormCounters | FormExpectedRows | FormReferences | FormExpectedKeys | FormChangedRows | FormImport;
        return new(sql, skipsParameters ? SkipParameters(ref reader, form & ~Optional) : ReadParameters(ref reader, form & ~Optional))
        {
            Counters = counters,
            ExpectedRows = expectedRows,
            ExpectedKeys = expectedKeys,
            ChangedRowsMin = changedRowsMin,
            Import = import,
            References = references,
        };
    }

    private static StatementParameters SkipParameters(ref WireReader reader, int form)
    {
        for (var count = reader.ReadCount(); count > 0; count--)
        {
            if (form == FormNamed)
            {
                _ = reader.ReadRaw(reader.ReadCount());
            }

            _ = reader.ReadRawValue(out _, out _);
        }

        return StatementParameters.None;
    }

    private static StatementParameters ReadParameters(ref WireReader reader, int form)
    {
        var count = reader.ReadCount();
        switch (form)
        {
            case FormPositional:
                return count == 0 ? StatementParameters.None : StatementParameters.FromPositional(PackedValues.Read(ref reader, count));
            case FormNamed:
                var named = new KeyValuePair<string, SqlValue>[count];
                for (var i = 0; i < count; i++)
                {
                    var name = reader.ReadText();
                    named[i] = new(name, reader.ReadValue());
                }

                try
                {
                    return StatementParameters.FromBareNames(named);
                }
                catch (ArgumentException e)
                {
                    throw new InvalidDataException(e.Message, e);
                }

            default:
                throw new InvalidDataException($"Unknown parameter format {form}.");
        }
    }
}
