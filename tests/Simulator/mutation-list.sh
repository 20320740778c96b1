# The deliberate bugs of mutations.sh. Each has a name, a seed that has found it or "-", a file relative to Node, and pairs of code and
# its replacement. In a replacement, @ stands for the original code, and BUG is true only while this mutation is selected. All mutations are
# compiled together, so a replacement must behave like the original code whenever BUG is false.

# Broken rules of repair.
mutate waits-for-dead-sender 1 Replication/Snapshots/SnapshotReceiver.cs '|| isArriving ||' \
  '|| (BUG ? now - _transfer?.ReceivedAtMs < 10_000 : isArriving) ||'
mutate outdated-file-kept 1 Database/DatabaseSet.cs 'else if (PositionOf(name) == position' '@ || BUG'
mutate log-not-kept - Replication/MemberHoldings.cs 'isReadReplica ? null : FindDispensableByVoters' 'BUG || @'
mutate skipped-entries-forgotten 8 Replication/Writes/WriteSteps.cs 'entries.TryCatchUp(worker, snapshot.Index)' 'BUG || @'
mutate snapshot-skips-needed-entries 8 Replication/MemberHoldings.cs 'LogIndex.Max(dispensable, deleted)' 'BUG ? index : @'

# Broken rules for replicas that differ.
mutate one-database-unready 4 Replication/Status/NodeReadiness.cs 'IsCatchingUp ||' '(BUG ? preference.HasMoreTrouble : IsCatchingUp) ||'
mutate backup-needs-all 2 Replication/Transfers/DatabaseBackups.cs 'Refusal(name ?? DatabaseName.Cluster)' \
  'Refusal(BUG ? name : name ?? DatabaseName.Cluster)'
mutate marked-file-counts 4 Replication/Integrity/ComparisonTally.cs 'MarkOf(voter) is null' 'BUG || @'
mutate alarm-allows-writes - Replication/Writes/Authority.cs '?? CheckAlarm(database);' '?? (BUG ? null : CheckAlarm(database));'
mutate mark-is-trouble - Replication/Integrity/FileHealth.cs ': !CanRead ? 2' ': !(BUG ? CanServe : CanRead) ? 2'
mutate template-not-confirmed 3 Replication/Transfers/DatabaseBackups.cs 'failure ??= await sources' 'if (!BUG) @'
mutate move-not-confirmed - Replication/Transfers/DatabaseMoves.cs 'await confirming ?? await writing' 'BUG ? await writing : @'
mutate snapshot-reads-not-checked 36 Database/Writes/DatabaseWriter.cs 'transaction.IsBasisLocal ? _version : 0' 'BUG || @'

# Broken promises of members, disks, readiness and retries.
mutate founder-does-not-listen - Replication/Members/FormationWatch.cs '&& !cluster.HasNewSecret' '@ && !BUG'
mutate hanging-disk-leads 22 Disk/DiskWatch.cs 'bool IsHanging =>' '@ BUG ? false :'
mutate ready-without-vote 1 Replication/Status/NodeReadiness.cs '&& !availability.AwaitsVote' '&& (BUG || !availability.AwaitsVote)'
mutate ready-while-behind 1 Replication/Status/NodeReadiness.cs '&& trips.AreInTime;' '&& (BUG || trips.AreInTime);'
mutate read-joins-round 2 Replication/Consensus/ReadIndexBatcher.cs '(waiter, _round + 1,' '(waiter, BUG ? _round : _round + 1,'
mutate refusal-without-tombstone 39 ../Clients/Data/Routing/Cluster.cs 'await AttemptAsync(KeyTombstone(' 'if (!BUG) @'
mutate failed-key-unused 1 Api/Hrana/UnusedKeys.cs 'key is not null && _keys' '!BUG && @'
mutate page-not-checked 5 Database/Native/CountedVfs.cs 'return isUnwritten ||' '@ BUG ||'

# Broken rules of leases.
lease=Replication/Consensus/ReadLease.cs
mutate lease-counts-from-answer 3 $lease 'new(askedAt +' 'new((BUG ? runtime.Uptime : askedAt) +'
mutate lease-of-earlier-round 34 Replication/Consensus/ReadIndexBatcher.cs ' && confirmed.Context == _round' \
  ' && (BUG || confirmed.Context == _round)'
mutate lease-not-held 1 Raft/LeaseHolders.cs 'limit = LogIndex.Min(limit, match);' 'if (!BUG) @'
mutate lease-ignores-drift 2 Raft/LeaseHolders.cs 'FromMilliseconds(64)' 'FromMilliseconds(BUG ? 50 : 64)'
mutate lease-ignores-confirmed 1 $lease 'Interlocked.Read(ref _confirmed)' '(BUG ? 0 : @)'
mutate lease-of-earlier-term 2 Raft/LeaseHolders.cs 'now < earlierEndAt' '!BUG && @'
mutate lease-of-removed-node 2 Raft/LeaseHolders.cs 'now < holder.HeldUntil' \
  '@ && (!BUG || progress.GetValueOrDefault(id) is { RemovedAt: null })'
mutate lease-pauses-in-sleep 4 $lease 'runtime.Uptime < grant' '(BUG ? runtime.Time.GetElapsedTime(0) : runtime.Uptime) < grant'

# Broken rules of numbered ids.
mutate outdated-number-executed 2 Database/Writes/IdempotencyStore.cs 'number > last ? null' '(BUG && number < last) || @'

# Broken rules of the delegated lock.
transactions=Replication/Transactions
mutate lock-delegated-on-entry 1 $transactions/LeaderTransactions.cs 'waiting.Request!.Statement is null' \
  '(@ && !(BUG && waiting.Request.RequestsLock))'
mutate delegated-lock-not-exclusive 3 $transactions/LeaderTransactions.cs '|| request.RequestsLock' '|| (request.RequestsLock && !BUG)'
mutate lost-lock-commits 3 $transactions/LeaderTransactions.cs 'Expire(transaction, timeout);' \
  'if (BUG && transaction.Stage is Delegated) queue.ReleaseLock(transaction); else @'
mutate returned-work-dropped 2 $transactions/LeaderTransactions.cs 'TakeBack(transaction, request.Delegated)' \
  'TakeBack(transaction, BUG ? null : request.Delegated)'
mutate lock-holder-behind 0 $transactions/DelegatedLocks.cs 'start, grant, point' \
  'start, BUG ? grant with { Position = new(databases.PositionOf(start.Database)) } : grant, point'
mutate lock-holder-ahead 3 $transactions/DelegatedLocks.cs 'databases.PositionOf(database) == call.Lock.Position.Value' '(BUG || @)'
mutate lock-holder-has-own-seed 1 $transactions/DelegatedLock.cs 'start, grant.Context' \
  'start, BUG ? grant.Context with { Seed = 0 } : grant.Context'
mutate delegated-work-not-compared 3 Database/Writes/TransactionSteps.cs '!seen.Matches(' '(!BUG || transaction.IsResumed) && @'

# Broken rules of resumed transactions.
mutate transaction-not-resumed 1 $transactions/Transaction.cs '_history = new(start, first, owner.Time);' 'if (!BUG) @'
mutate resumed-holder-waits 1 $transactions/LeaderTransactions.cs 'isFirst: true' 'isFirst: !BUG'
mutate resumed-work-not-compared 4 Database/Writes/TransactionSteps.cs '!seen.Matches(' '!(BUG && transaction.IsResumed) && @'
mutate resumed-with-new-seed 2 $transactions/LeaderTransactions.cs 'resumption?.Point.Context ?? new(' \
  '(BUG ? null : resumption)?.Point.Context ?? new('
mutate resumed-without-last-statement 1 $transactions/TransactionHistory.cs '[.. _seen]' '[.. _seen.SkipLast(BUG ? 1 : 0)]'
mutate resumption-not-awaited 4 $transactions/ResumptionWait.cs 'return _awaited.Count > 0' '@ && !BUG'
mutate commit-not-resumed 4 $transactions/Transaction.cs '|| _place is not OnLeader current' '|| (BUG && _stage is not Open) @'
mutate resumed-commit-keeps-lock - $transactions/Transaction.cs ' || leader.Resumed is not null' '@ && !BUG'
mutate resumed-after-restore 4 $transactions/TransactionExecutor.cs '&& databases.MayBeReplacedAfter(' '&& !BUG @'
mutate resumed-time-goes-back - $transactions/LeaderTransactions.cs 'resumption?.Point.Context.TimeMs ?? 0' 'BUG ? 0 : @'
mutate resumed-with-new-age 4 $transactions/LeaderTransactions.cs 'resumption?.AgeMs ?? 0' 'BUG ? 0 : @'
mutate stop-does-not-drain 2 $transactions/TransactionRegistry.cs 'open => !open.IsIdle' '@ && !BUG'

# Broken rules of groups.
writer=Database/Writes/DatabaseWriter.cs
mutate group-after-other-write - Replication/Writes/BatchExecutor.cs 'batch.Succeeded.Count == 0 && databases.PositionOf' 'BUG || @'
mutate member-without-predecessor 4 Replication/Writes/BatchExecutor.cs ': batch.Succeeded.LastOrDefault()' \
  ': BUG || batch.Succeeded.LastOrDefault()'
mutate rollback-does-not-wait 7 $transactions/Transaction.cs 'return _passed is { Settled: var settled }' '@ && !BUG'
mutate reader-does-not-wait 7 $transactions/Transaction.cs 'return AwaitPredecessorsAsync(settled, commit.Limit, cancellationToken);' \
  'if (BUG) return Task.FromResult<WriteResult>(new WriteResult.Done(default, [])); @'
mutate error-from-lost-row 0 $transactions/DelegatedLocks.cs 'delegated.Passed is not null || ' '!BUG && @'
mutate group-outlives-suspension 4 $writer 'withPredecessors: isOnGroup' '@ && !BUG'
mutate violation-in-group 4 $writer '_connection.HasForeignKeyViolation || ' '!BUG && @'
mutate member-gets-later-time 1 Replication/Writes/BatchExecutor.cs 'timeMs ?? clock.Next' '(BUG ? null : timeMs) ?? clock.Next'
mutate used-key-precedes 11 $writer '_writes.IsUsed(key)' '!BUG && @'
mutate group-is-split 29 Replication/Writes/WriteQueue.cs 'next.IsSuccessor || ' '!BUG && @'
mutate group-waits-for-idle 4 $transactions/CommitGroup.cs '(2 * owner.PassingTime)' '((BUG ? 50 : 1) * @)'
mutate heir-not-named 7 $transactions/CommitGroup.cs 'first.Position.Value, _holder)' 'first.Position.Value, BUG ? null : _holder)'
mutate heir-before-group 4 Replication/Writes/WriteQueue.cs '(other.FollowsGroup || (!one.FollowsGroup && ' \
  '(!BUG && other.FollowsGroup || (!(BUG ? other : one).FollowsGroup && '
mutate old-leader-not-awaited 7 $transactions/ResumptionWait.cs ' && !leadership.LeadsByTransfer' ' && (BUG || !leadership.LeadsByTransfer)'

# Broken rules for what a lock holder sees on other connections.
mutate read-ignores-group 7 $transactions/CommitGroup.cs 'owner.Add(this);' 'if (!BUG) @'
mutate lock-given-on-entry 16 $transactions/LeaderTransactions.cs 'AnswerExecuted(transaction, outcome, entry);' \
  'AnswerExecuted(transaction, outcome, BUG && request.Statement is null ? null : entry);' \
  'waiting.Request!.Statement is null' '(BUG ? waiting.Request!.RequestsLock || waiting.Request.Resumption is not null : @)'
mutate overtaken-holder-commits - $transactions/TransactionExecutor.cs '&& HasLostLock(start, point)' '&& !BUG @'
mutate overtaken-heir-commits 27 $transactions/Transaction.cs 'isSettled && last <= (entry ?? granted)' 'BUG || @'

# Broken rules where two features meet.
mutate stale-rowid 1 Database/Writes/TransactionJournal.cs '_ownsRowid |= _rowid is not null' \
  'if (BUG) _ownsRowid &= _rowid is not null; else @'
mutate violations-not-reset 1 Database/Writes/StatementExecutor.cs 'connection.ResetForeignKeyViolations();' 'if (!BUG) @'
mutate offline-ignores-schema 21 Database/Statements/UsedSchema.cs 'current.Hash != table.Hash' '@ && !BUG'
mutate offline-ignores-results 4 Commands/GeneratedKeys.cs 'FindDifference(results[i]) is { } difference' '@ && !BUG'

# Broken rules in the code around the Raft core. For those of votes, conflicts and membership, see its own SabotageTests.
loop=Replication/Consensus/RaftLoop.cs
mutate messages-before-write 1 $loop 'in ready.MessagesBeforeSync)' 'in ready.MessagesBeforeSync.Concat(BUG ? ready.Messages : []))'
mutate uncommitted-applied 1 $loop 'PublishCommit(ready.CommitIndex);' 'PublishCommit(BUG ? _storage.LastIndex : ready.CommitIndex);'
mutate reads-unconfirmed 1 $loop '_reads.Add(' 'if (BUG && _leadership.IsLeader) waiter.TrySetResult(CommitIndex); else @'
mutate log-not-synced 1 Storage/DiskFile.cs 'void Sync() =>' 'void Sync() { if (!BUG) ReallySync(); } void ReallySync() =>'
mutate databases-not-synced 1 Database/Files/DatabaseFile.cs 'FileSync.Sync(log, path + "-wal");' 'if (!BUG) @'
mutate restart-commits-all 4 Replication/Replica.cs 'LogIndex.Max(committed, Log.CommitIndex)' 'BUG ? Log.LastIndex : @'
mutate installation-forgotten - Replication/Replica.cs 'SnapshotInstallation.Recover(folder, Log);' 'if (!BUG) @'
mutate snapshot-index-wrong 2 Replication/Snapshots/SnapshotSource.cs '= new LogIndex(content.Index);' \
  '= new LogIndex(content.Index - (BUG ? 1 : 0));'
