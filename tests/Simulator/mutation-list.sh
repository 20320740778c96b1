# The deliberate bugs of mutations.sh. Each has a name, a seed that has found it, a file relative to Node, and pairs of code and its
# replacement. In a replacement, @ stands for the original code, and BUG is true only while this mutation is selected. All mutations are
# compiled together, so a replacement must behave like the original code whenever BUG is false.

# Broken rules of repair.
mutate copy-is-independent 0 Replication/Integrity/IndependentReplicas.cs 'voters.Values.Distinct().Count()' '(BUG ? voters.Count : @)'
mutate waits-for-dead-sender 0 Replication/Snapshots/SnapshotReceiver.cs '|| isArriving ||' \
  '|| (BUG ? now - _transfer?.ReceivedAtMs < 10_000 : isArriving) ||'
mutate outdated-file-kept 0 Database/DatabaseSet.cs 'else if (PositionOf(name) == position' '@ || BUG'
mutate log-not-kept 0 Replication/MemberHoldings.cs 'isReadReplica ? null : FindDispensableByVoters' 'BUG || @'
mutate skipped-entries-forgotten 0 Replication/Writes/WriteSteps.cs 'entries.TryCatchUp(worker, snapshot.Index)' 'BUG || @'
mutate snapshot-skips-needed-entries 0 Replication/MemberHoldings.cs 'LogIndex.Max(dispensable, deleted)' 'BUG ? index : @'

# Broken rules for replicas that differ.
mutate one-database-unready 0 Replication/Status/NodeReadiness.cs 'IsCatchingUp ||' '(BUG ? preference.HasMoreTrouble : IsCatchingUp) ||'
mutate backup-needs-all 0 Replication/Transfers/DatabaseBackups.cs 'Refusal(name ?? DatabaseName.Cluster)' \
  'Refusal(BUG ? name : name ?? DatabaseName.Cluster)'
mutate lost-tie-discards-file 0 Replication/Integrity/RepairCoordinator.cs 'if (name == DatabaseName.Cluster)' \
  'if (BUG && name != DatabaseName.Cluster) Condemn(new(reason, name), unfitDonors); else @'
mutate template-not-confirmed 0 Replication/Transfers/DatabaseBackups.cs 'failure ??= await sources' 'if (!BUG) @'
mutate move-not-confirmed 0 Replication/Transfers/DatabaseMoves.cs 'await confirming ?? await writing' 'BUG ? await writing : @'
mutate difference-allows-writes 0 Replication/Integrity/FileHealth.cs '!IsDisputed && DifferenceAt is null' \
  '!IsDisputed && (BUG || DifferenceAt is null)'
mutate changed-transaction-applied 0 Database/Writes/OverruledEntry.cs '&& effect != write.Effect' '@ && !BUG'
mutate snapshot-reads-not-checked 0 Database/Writes/DatabaseWriter.cs 'transaction.IsBasisLocal ? _version : 0' 'BUG || @'

# Broken promises of members, disks, readiness and retries.
mutate founder-does-not-listen 0 Replication/Members/FormationWatch.cs '&& !cluster.HasNewSecret' '@ && !BUG'
mutate hanging-disk-leads 0 Disk/DiskWatch.cs 'bool IsHanging =>' '@ BUG ? false :'
mutate ready-without-vote 0 Replication/Status/NodeReadiness.cs '&& !availability.AwaitsVote' '&& (BUG || !availability.AwaitsVote)'
mutate ready-while-behind 0 Replication/Status/NodeReadiness.cs '&& trips.AreInTime;' '&& (BUG || trips.AreInTime);'
mutate read-joins-round 0 Replication/Consensus/ReadIndexBatcher.cs '(waiter, _round + 1,' '(waiter, BUG ? _round : _round + 1,'
mutate refusal-without-tombstone 0 ../Clients/Data/Routing/Cluster.cs 'await AttemptAsync(KeyTombstone(' 'if (!BUG) @'
mutate failed-key-unused 0 Api/Hrana/UnusedKeys.cs 'key is not null && _keys' '!BUG && @'

# Broken rules of leases.
lease=Replication/Consensus/ReadLease.cs
mutate lease-counts-from-answer 0 $lease 'new(askedAt +' 'new((BUG ? runtime.Uptime : askedAt) +'
mutate lease-of-earlier-round 0 Replication/Consensus/ReadIndexBatcher.cs ' && confirmed.Context == _round' \
  ' && (BUG || confirmed.Context == _round)'
mutate lease-not-held 0 Raft/LeaseHolders.cs 'limit = LogIndex.Min(limit, match);' 'if (!BUG) @'
mutate lease-ignores-drift 0 Raft/LeaseHolders.cs 'FromMilliseconds(64)' 'FromMilliseconds(BUG ? 50 : 64)'
mutate lease-ignores-confirmed 0 $lease 'Interlocked.Read(ref _confirmed)' '(BUG ? 0 : @)'
mutate lease-of-earlier-term 0 Raft/LeaseHolders.cs 'now < earlierEndAt' '!BUG && @'
mutate lease-of-removed-node 0 Raft/LeaseHolders.cs 'now < holder.HeldUntil' \
  '@ && (!BUG || progress.GetValueOrDefault(id) is { RemovedAt: null })'
mutate lease-pauses-in-sleep 0 $lease 'runtime.Uptime < grant' '(BUG ? runtime.Time.GetElapsedTime(0) : runtime.Uptime) < grant'

# Broken rules of numbered ids.
mutate outdated-number-executed 0 Database/Writes/IdempotencyStore.cs 'number > last ? null' '(BUG && number < last) || @'

# Broken rules of the delegated lock.
transactions=Replication/Transactions
mutate lock-delegated-on-entry 0 $transactions/LeaderTransactions.cs 'waiting.Request!.Statement is null' \
  '(@ && !(BUG && waiting.Request.RequestsLock))'
mutate delegated-lock-not-exclusive 0 $transactions/LeaderTransactions.cs '|| request.RequestsLock' '|| (request.RequestsLock && !BUG)'
mutate lost-lock-commits 0 $transactions/LeaderTransactions.cs 'Expire(transaction, timeout);' \
  'if (BUG && transaction.Stage is Delegated) queue.ReleaseLock(transaction); else @'
mutate returned-work-dropped 0 $transactions/LeaderTransactions.cs 'TakeBack(transaction, request.Delegated)' \
  'TakeBack(transaction, BUG ? null : request.Delegated)'
mutate lock-holder-behind 0 $transactions/DelegatedLocks.cs 'start, grant, point' \
  'start, BUG ? grant with { Position = new(databases.PositionOf(start.Database)) } : grant, point'
mutate lock-holder-ahead 0 $transactions/DelegatedLocks.cs 'databases.PositionOf(database) == call.Lock.Position.Value' '(BUG || @)'
mutate lock-holder-has-own-seed 0 $transactions/DelegatedLock.cs 'start, grant.Context' \
  'start, BUG ? grant.Context with { Seed = 0 } : grant.Context'
mutate delegated-work-not-compared 0 Database/Writes/TransactionSteps.cs '!seen.Matches(' '(!BUG || transaction.IsResumed) && @'

# Broken rules of resumed transactions.
mutate transaction-not-resumed 0 $transactions/Transaction.cs '_history = new(start, first, owner.Time);' 'if (!BUG) @'
mutate resumed-holder-waits 0 $transactions/LeaderTransactions.cs 'isFirst: true' 'isFirst: !BUG'
mutate resumed-work-not-compared 0 Database/Writes/TransactionSteps.cs '!seen.Matches(' '!(BUG && transaction.IsResumed) && @'
mutate resumed-with-new-seed 0 $transactions/LeaderTransactions.cs 'resumption?.Point.Context ?? new(' \
  '(BUG ? null : resumption)?.Point.Context ?? new('
mutate resumed-without-last-statement 0 $transactions/TransactionHistory.cs '[.. _seen]' '[.. _seen.SkipLast(BUG ? 1 : 0)]'
mutate resumption-not-awaited 0 $transactions/ResumptionWait.cs 'return _awaited.Count > 0' '@ && !BUG'
mutate commit-not-resumed 0 $transactions/Transaction.cs '|| _place is not OnLeader current' '|| (BUG && _stage is not Open) @'
mutate resumed-commit-keeps-lock 0 $transactions/Transaction.cs ' || leader.Resumed is not null' '@ && !BUG'
mutate resumed-after-restore 0 $transactions/TransactionExecutor.cs '&& databases.MayBeReplacedAfter(' '&& !BUG @'
mutate resumed-time-goes-back 0 $transactions/LeaderTransactions.cs 'resumption?.Point.Context.TimeMs ?? 0' 'BUG ? 0 : @'
mutate resumed-with-new-age 0 $transactions/LeaderTransactions.cs 'resumption?.AgeMs ?? 0' 'BUG ? 0 : @'
mutate stop-does-not-drain 0 $transactions/TransactionRegistry.cs 'open => !open.IsIdle' '@ && !BUG'

# Broken rules of groups.
writer=Database/Writes/DatabaseWriter.cs
mutate group-after-other-write 0 Replication/Writes/BatchExecutor.cs 'batch.Succeeded.Count == 0 && databases.PositionOf' 'BUG || @'
mutate member-without-predecessor 0 Replication/Writes/BatchExecutor.cs ': batch.Succeeded.LastOrDefault()' \
  ': BUG || batch.Succeeded.LastOrDefault()'
mutate rollback-does-not-wait 0 $transactions/Transaction.cs 'return _passed is { Settled: var settled }' '@ && !BUG'
mutate reader-does-not-wait 0 $transactions/Transaction.cs 'return AwaitPredecessorsAsync(settled, commit.Limit, cancellationToken);' \
  'if (BUG) return Task.FromResult<WriteResult>(new WriteResult.Done(default, [])); @'
mutate error-from-lost-row 0 $transactions/DelegatedLocks.cs 'delegated.Passed is not null || ' '!BUG && @'
mutate group-outlives-suspension 0 $writer 'withPredecessors: isOnGroup' '@ && !BUG'
mutate violation-in-group 0 $writer '_connection.HasForeignKeyViolation || ' '!BUG && @'
mutate member-gets-later-time 0 Replication/Writes/BatchExecutor.cs 'timeMs ?? clock.Next' '(BUG ? null : timeMs) ?? clock.Next'
mutate used-key-precedes 0 $writer '_writes.IsUsed(key)' '!BUG && @'
mutate group-is-split 0 Replication/Writes/WriteQueue.cs 'next.IsSuccessor || ' '!BUG && @'
mutate group-waits-for-idle 0 $transactions/CommitGroup.cs '(2 * owner.PassingTime)' '((BUG ? 50 : 1) * @)'
mutate heir-not-named 0 $transactions/CommitGroup.cs 'first.Position.Value, _holder)' 'first.Position.Value, BUG ? null : _holder)'
mutate heir-before-group 0 Replication/Writes/WriteQueue.cs '(other.FollowsGroup || (!one.FollowsGroup && ' \
  '(!BUG && other.FollowsGroup || (!(BUG ? other : one).FollowsGroup && '
mutate old-leader-not-awaited 0 $transactions/ResumptionWait.cs ' && !leadership.LeadsByTransfer' ' && (BUG || !leadership.LeadsByTransfer)'
mutate successor-of-overruled 0 Database/Writes/OverruledEntry.cs 'if (MayFollowLostMember(i))' 'if (!BUG && MayFollowLostMember(i))'

# Broken rules for what a lock holder sees on other connections.
mutate read-ignores-group 0 $transactions/CommitGroup.cs 'owner.Add(this);' 'if (!BUG) @'
mutate lock-given-on-entry 0 $transactions/LeaderTransactions.cs 'AnswerExecuted(transaction, outcome, entry);' \
  'AnswerExecuted(transaction, outcome, BUG && request.Statement is null ? null : entry);' \
  'waiting.Request!.Statement is null' '(BUG ? waiting.Request!.RequestsLock || waiting.Request.Resumption is not null : @)'
mutate overtaken-holder-commits 0 $transactions/TransactionExecutor.cs '&& HasLostLock(start, point)' '&& !BUG @'
mutate overtaken-heir-commits 0 $transactions/Transaction.cs 'isSettled && last <= (entry ?? granted)' 'BUG || @'

# Broken rules where two features meet.
mutate stale-rowid 0 Database/Writes/TransactionJournal.cs '_ownsRowid |= _rowid is not null' \
  'if (BUG) _ownsRowid &= _rowid is not null; else @'
mutate violations-not-reset 0 Database/Writes/StatementExecutor.cs 'connection.ResetForeignKeyViolations();' 'if (!BUG) @'
mutate offline-ignores-schema 0 Database/Statements/UsedSchema.cs 'current.Hash != table.Hash' '@ && !BUG'
mutate offline-ignores-results 0 Commands/GeneratedKeys.cs 'FindDifference(results[i]) is { } difference' '@ && !BUG'

# Broken rules in the code around the Raft core. For those of votes, conflicts and membership, see its own SabotageTests.
loop=Replication/Consensus/RaftLoop.cs
mutate messages-before-write 0 $loop 'in ready.MessagesBeforeSync)' 'in ready.MessagesBeforeSync.Concat(BUG ? ready.Messages : []))'
mutate uncommitted-applied 0 $loop 'PublishCommit(ready.CommitIndex);' 'PublishCommit(BUG ? _storage.LastIndex : ready.CommitIndex);'
mutate reads-unconfirmed 0 $loop '_reads.Add(' 'if (BUG && _leadership.IsLeader) waiter.TrySetResult(CommitIndex); else @'
mutate log-not-synced 0 Storage/DiskFile.cs 'void Sync() =>' 'void Sync() { if (!BUG) ReallySync(); } void ReallySync() =>'
mutate databases-not-synced 0 Database/Files/DatabaseFile.cs 'FileSync.Sync(log, path + "-wal");' 'if (!BUG) @'
mutate restart-commits-all 0 Replication/Replica.cs 'LogIndex.Max(committed, Log.CommitIndex)' 'BUG ? Log.LastIndex : @'
mutate installation-forgotten 0 Replication/Replica.cs 'SnapshotInstallation.Recover(folder, Log);' 'if (!BUG) @'
mutate snapshot-index-wrong 0 Replication/Snapshots/SnapshotSource.cs '= new LogIndex(content.Index);' \
  '= new LogIndex(content.Index - (BUG ? 1 : 0));'
