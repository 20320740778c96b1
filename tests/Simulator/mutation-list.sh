# The deliberate bugs of mutations.sh. Each has a name, a seed that has found it or "-", a file relative to Node, and pairs of code and
# its replacement. In a replacement, @ stands for the original code, and BUG is true only while this mutation is selected. All mutations are
# compiled together, so a replacement must behave like the original code whenever BUG is false.

# Broken rules of repair.
mutate waits-for-dead-sender 1 Repair/Snapshots/SnapshotReceiver.cs '|| isArriving ||' \
  '|| (BUG ? now - _transfer?.ReceivedAtMs < 10_000 : isArriving) ||'
mutate outdated-file-kept 1 Database/MissingDatabases.cs 'else if (list.PositionOf(name) == position' '@ || BUG'
mutate log-not-kept 5 Repair/MemberHoldings.cs 'isReadReplica ? null : FindDispensableByVoters' 'BUG || @'
mutate skipped-entries-forgotten 8 Host/WriteSteps.cs 'entries.TryCatchUp(worker, snapshot.Index)' 'BUG || @'
mutate snapshot-skips-needed-entries 115 Repair/MemberHoldings.cs 'LogIndex.Max(dispensable, deleted)' 'BUG ? index : @'

# Broken rules for replicas that differ.
mutate one-database-unready 8 Requests/Readiness/NodeReadiness.cs 'IsCatchingUp ||' '(BUG ? preference.HasMoreTrouble : IsCatchingUp) ||'
mutate backup-needs-all 3 Backups/DatabaseBackups.cs 'Refusal(name ?? DatabaseName.Cluster)' \
  'Refusal(BUG ? name : name ?? DatabaseName.Cluster)'
mutate marked-file-counts 12 Repair/Integrity/ComparisonTally.cs 'MarkOf(voter) is null' 'BUG || @'
mutate alarm-allows-writes 10 Cluster/Authority.cs '?? CheckAlarm(database);' '?? (BUG ? null : CheckAlarm(database));'
mutate mark-is-trouble 7 Cluster/Health/FileHealth.cs ': !CanRead ? 2' ': !(BUG ? CanServe : CanRead) ? 2'
mutate template-not-confirmed 1 Backups/DatabaseBackups.cs 'failure ??= await sources' 'if (!BUG) @'
mutate move-not-confirmed 29 ../Master/DatabaseMoves.cs 'await confirming ?? await writing' 'BUG ? await writing : @'

# Broken promises of members, disks, readiness and retries.
mutate founder-does-not-listen 8 Cluster/Members/FormationWatch.cs '&& !cluster.HasNewSecret' '@ && !BUG'
mutate hanging-disk-leads 1 Machine/Disk/DiskWatch.cs 'bool IsHanging =>' '@ BUG ? false :'
mutate ready-without-vote 1 Requests/Readiness/NodeReadiness.cs '&& !availability.AwaitsVote' '&& (BUG || !availability.AwaitsVote)'
mutate ready-while-behind 0 Requests/Readiness/NodeReadiness.cs '&& trips.AreInTime;' '&& (BUG || trips.AreInTime);'
mutate read-joins-round 1 Cluster/Consensus/ReadIndexBatcher.cs '(waiter, _round + 1,' '(waiter, BUG ? _round : _round + 1,'
mutate refusal-without-tombstone 47 ../Clients/Data/Routing/Cluster.cs 'await AttemptAsync(KeyTombstone(' 'if (!BUG) @'
mutate failed-key-unused 1 Api/Hrana/StreamKeys.cs 'key is not null && _keys' '!BUG && @'
mutate page-not-checked 26 Engine/Native/CountedVfs.cs 'return isUnwritten ||' '@ BUG ||'

# Broken rules of leases.
lease=Cluster/Consensus/ReadLease.cs
mutate lease-counts-from-answer 3 $lease 'new(askedAt +' 'new((BUG ? runtime.Uptime : askedAt) +'
mutate lease-of-earlier-round 2 Cluster/Consensus/ReadIndexBatcher.cs ' && confirmed.Context == _round' \
  ' && (BUG || confirmed.Context == _round)'
mutate lease-not-held 0 Raft/LeaseHolders.cs 'limit = LogIndex.Min(limit, match);' 'if (!BUG) @'
mutate lease-ignores-drift 0 Raft/LeaseHolders.cs 'FromMilliseconds(64)' 'FromMilliseconds(BUG ? 50 : 64)'
mutate lease-ignores-confirmed 0 $lease 'Interlocked.Read(ref _confirmed)' '(BUG ? 0 : @)'
mutate lease-of-earlier-term 0 Raft/LeaseHolders.cs 'now < earlierEndAt' '!BUG && @'
mutate lease-of-removed-node 2 Raft/LeaseHolders.cs 'now < holder.HeldUntil' \
  '@ && (!BUG || progress.GetValueOrDefault(id) is { RemovedAt: null })'
mutate lease-pauses-in-sleep 9 $lease 'runtime.Uptime < grant' '(BUG ? runtime.Time.GetElapsedTime(0) : runtime.Uptime) < grant'

# Broken rules for one of two voters that reads alone.
mutate pair-ignores-received 7 Raft/RaftNode.Reads.cs 'LogIndex.Max(LastReceived,' 'LogIndex.Max(BUG ? default : LastReceived,'
mutate pair-forgets-own-commits 13 Raft/RaftNode.cs 'LastReceived = _log.LastIndex;' 'if (!BUG) @'
mutate pair-ignores-announcement 1 Raft/RaftNode.Reads.cs '!Membership.AnnouncesChange' '(BUG || @)'
mutate change-not-announced 1 Raft/MembershipRules.cs '!before.AnnouncesChange' '!BUG && @'

# Broken rules of ids.
mutate outdated-number-executed 0 Database/Writes/IdempotencyStore.cs 'number > last ||' '(BUG && number < last) || @'
mutate jump-expires-ids 130 Lanes/EntryClock.cs 'Math.Abs(nextMs - tickMs - _steadyOffsetMs)' '!BUG && @'
mutate lag-of-ids-not-stored 239 Database/Writes/IdempotencyStore.cs 'if (clock.HasNewLag' '@ && !BUG'

# Broken rules of the journal and the commit.
transactions=Requests/Transactions
locks=Lanes/Transactions
batches=Lanes/BatchExecutor.cs
mutate results-not-compared 0 Database/Writes/TransactionSteps.cs 'step.Digest is { } seen' '!BUG && @'
mutate commit-ignores-its-batch 2 $batches '= batch.Succeeded.Count == 0 && ' '= (BUG || batch.Succeeded.Count == 0) && '
mutate commit-ignores-position 2 $batches 'databases.PositionOf(name) <= commit.Position' '(BUG || @)'
mutate effect-not-checked 2 $batches 'Expected = journal.Effect' 'Expected = BUG ? null : journal.Effect'
mutate transaction-outlives-restore 3 $locks/TransactionRunner.cs 'return !hasSeenContent' \
  'return BUG && !isOvertaken || !hasSeenContent'
mutate transaction-time-goes-back 0 Database/Writes/TransactionSteps.cs '!transaction.IsPinned && ' '!BUG && @'

# Broken rules of the write lock.
mutate lock-holder-behind 2 $transactions/LockAcquirer.cs 'var grant = wanted.Grant!;' \
  '@ grant = BUG ? grant with { Position = new(databases.PositionOf(database)) } : grant;'
mutate lock-holder-ahead 4 $locks/TransactionRunner.cs 'isOvertaken: journal.IsPinned && ' '@!BUG && '
mutate overtaken-holder-commits 8 $batches 'isOvertaken: journal.IsPinned' '@ && !BUG'
mutate deposed-leader-grants-lock 0 $locks/LockTable.cs 'raft.LeasedIndexAsync(stopped)' \
  'BUG ? Task.FromResult(LogIndex.Zero) : @'
mutate lock-not-exclusive 0 Lanes/WriteQueue.cs 'lane.LockHolder = granted;' 'if (!BUG) @'
mutate silent-holder-keeps-lock 1 $locks/LockTable.cs 'if (held.AskedAt is { } askedAt' 'if (!BUG && held.AskedAt is { } askedAt'
mutate hanging-node-keeps-lock 1 Host/LaneParts.cs '() => disks.IsHanging' '@ && !BUG'
mutate unknown-lock-not-released 10 $transactions/NodeLocks.cs 'return reply.Grant is null' '@ || BUG'
mutate awaited-holder-has-no-limit 1 $transactions/Transaction.cs '_held.WriteLock is { IsAwaited: true }' '!BUG && @'
mutate stop-does-not-drain 0 $transactions/TransactionRegistry.cs 'open => !open.IsIdle' '@ && !BUG'

# Broken rules for a new leader.
mutate lock-not-resumed 0 $transactions/NodeLocks.cs 'one.GrantedIn != _leader?.Term' '@ && !(BUG && one.Grant is not null)'
mutate resumed-holder-waits 0 $locks/LockTable.cs 'request.Action == LockAction.Resume ||' '!BUG && @'
mutate resumption-not-awaited 0 $locks/ResumptionWait.cs 'return _awaited.Count > 0' '@ && !BUG'
mutate old-leader-not-awaited 0 $locks/ResumptionWait.cs ' && !leadership.LeadsByTransfer' ' && (BUG || !leadership.LeadsByTransfer)'

# Broken rules for a client that resumes its transaction on another node.
mutate claim-waits-in-line 0 $locks/LockTable.cs 'claim is not null' '@ && !BUG'
mutate claim-at-any-position 9 $locks/LockTable.cs 'databases.PositionOf(wanted.Database) <= position' 'BUG || @'
mutate database-not-reserved 3 $locks/LockTable.cs 'isReserved: true' 'isReserved: !BUG'
mutate resumed-with-new-seed 0 $transactions/Transaction.cs 'options.Resumes?.Context ??' '(BUG ? null : options.Resumes?.Context) ??'

# Broken rules where two features meet.
mutate stale-rowid 0 Database/Writes/TransactionJournal.cs '_ownsRowid |= _rowid is not null' \
  'if (BUG) _ownsRowid &= _rowid is not null; else @'
mutate violations-not-reset 0 Database/Writes/StatementExecutor.cs 'connection.ResetForeignKeyViolations();' 'if (!BUG) @'
mutate offline-ignores-schema 5 Engine/Statements/UsedSchema.cs 'current.Hash != table.Hash' '@ && !BUG'
mutate offline-ignores-results 1 Commands/GeneratedKeys.cs 'FindDifference(results[i]) is { } difference' '@ && !BUG'

# Broken rules for deferred entries and closed databases.
scheduler=Lanes/WriteScheduler.cs
mutate read-misses-deferred 0 $scheduler 'return deferral is { IsLate' 'return !BUG && deferral is { IsLate'
mutate subscriber-is-deferred 0 $scheduler '!_host.HasSubscribers(lane)' '(BUG || @)'
mutate own-write-is-deferred 0 $scheduler '!_pending.HasWritesTo(lane)' '(BUG || @)' '&& _pending.HasWritesTo(name)' '@ && !BUG'
mutate deferral-outlasts-pause 11 Lanes/Deferral.cs '|| !traffic.IsBusy' '@ && !BUG'
mutate deferred-entries-lag 0 Lanes/Deferral.cs 'bool IsLate =>' '@ BUG ||'
mutate closed-database-not-synced 0 Database/DatabaseSet.cs 'using var lease = _databases.LeaseToSync(name);' \
  'if (BUG && !HasOpen(name)) return; @'

# Broken rules in the code around the Raft core. For those of votes, conflicts and membership, see its own SabotageTests.
loop=Cluster/Consensus/RaftLoop.cs
mutate messages-before-write 0 $loop 'in ready.MessagesBeforeSync)' 'in ready.MessagesBeforeSync.Concat(BUG ? ready.Messages : []))'
mutate uncommitted-applied 0 $loop 'PublishCommit(ready.CommitIndex);' 'PublishCommit(BUG ? _storage.LastIndex : ready.CommitIndex);'
mutate reads-unconfirmed 0 $loop '_reads.Add(' 'if (BUG && _leadership.IsLeader) waiter.TrySetResult(CommitIndex); else @'
mutate log-not-synced 0 Storage/DiskFile.cs 'void Sync() =>' 'void Sync() { if (!BUG) ReallySync(); } void ReallySync() =>'
mutate databases-not-synced 0 Database/Files/DatabaseFile.cs 'FileSync.Sync(log, path + "-wal");' 'if (!BUG) @'
mutate restart-commits-all 3 Host/ClusterParts.cs 'LogIndex.Max(committed, log.CommitIndex)' 'BUG ? log.LastIndex : @'
mutate installation-forgotten 2 Host/StorageParts.cs 'SnapshotInstallation.Recover(folder, Log);' 'if (!BUG) @'
mutate snapshot-index-wrong 1 Repair/Snapshots/SnapshotSource.cs '= new LogIndex(content.Index);' \
  '= new LogIndex(content.Index - (BUG ? 1 : 0));'
