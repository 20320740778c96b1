#!/usr/bin/env bash
# Tests the simulator: builds the node with one deliberate bug after the other, and requires a seed that fails.
#
# Usage: tests/Simulator/mutations.sh [NAME...]
# SEEDS sets how many seeds may run for each bug (default 500), and FROM the first one (default 0).
set -euo pipefail
cd "$(dirname "$0")/../.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -cf - -T - | tar -xf - -C "$work"
cd "$work"
dotnet build tests/Full -c Release -p:BuildConsole=false --verbosity quiet --nologo >build.log || { cat build.log; exit 1; }
cp -r tests/Full/bin/Release/net10.0 sound
names=" $* "
missed=0

mutate() { # name, file relative to Node, pairs of code and its replacement
  [[ $names == "  " || $names == *" $1 "* ]] || return 0
  local original mutated output seed i
  original=$(<"Node/$2")
  mutated=$original
  for ((i = 3; i < $#; i += 2)); do
    [[ $mutated == *"${!i}"* ]] || { echo "$1: Node/$2 no longer contains: ${!i}" >&2; exit 1; }
    mutated=${mutated/"${!i}"/"${@:i+1:1}"}
  done
  printf '%s\n' "$mutated" >"Node/$2"
  dotnet build Node -c Release -p:BuildConsole=false -p:TreatWarningsAsErrors=false --no-restore --verbosity quiet --nologo >build.log ||
    { cat build.log; exit 1; }
  printf '%s\n' "$original" >"Node/$2"
  cp bin/node/Release/net10.0/DistDb.{Node,Data}.dll tests/Full/bin/Release/net10.0/
  output=$(tests/Full/bin/Release/net10.0/DistDb.FullTests simulate --from "${FROM:-0}" --seeds "${SEEDS:-500}" --until-failure || true)
  seed=$(sed -n 's/^Seed \([0-9]*\) has failed.*/\1/p' <<<"$output")
  if [[ -z $seed ]]; then
    echo "$1: NOT FOUND"
    missed=1
  elif ! sound/DistDb.FullTests simulate --seed "$seed" >/dev/null; then
    echo "$1: seed $seed also fails without the bug"
    missed=1
  else
    echo "$1: $(grep -m 1 '^Seed .* has failed' <<<"$output" | cut -c 1-200)"
  fi
}

# Broken rules of repair.
mutate copy-is-independent Replication/Integrity/IndependentReplicas.cs 'voters.Values.Distinct().Count()' 'voters.Count'
mutate waits-for-dead-sender Replication/Snapshots/SnapshotReceiver.cs '|| isArriving ||' '|| now - _transfer?.ReceivedAtMs < 10_000 ||'
mutate outdated-file-kept Database/DatabaseSet.cs 'else if (PositionOf(name) == position)' 'else if (true)'
mutate log-not-kept Replication/MemberHoldings.cs 'isReadReplica ? null : FindDispensableByVoters' 'true ? null : FindDispensableByVoters'
mutate skipped-entries-forgotten Replication/Writes/WriteSteps.cs 'entries.TryCatchUp(worker, snapshot.Index)' 'true'
mutate snapshot-skips-needed-entries Replication/MemberHoldings.cs 'LogIndex.Max(dispensable, deleted)' 'index'

# Broken rules for replicas that differ.
mutate one-database-unready Replication/Status/NodeReadiness.cs 'IsCatchingUp ||' 'preference.HasMoreTrouble ||'
mutate backup-needs-all Replication/Transfers/DatabaseBackups.cs 'Refusal(name ?? DatabaseName.Cluster)' 'Refusal(name)'
mutate lost-tie-discards-file Replication/Integrity/RepairCoordinator.cs 'if (name == DatabaseName.Cluster)' \
  'if (name != DatabaseName.Cluster) Condemn(new(reason, name), unfitDonors); else if (true)'
mutate template-not-confirmed Replication/Transfers/DatabaseBackups.cs 'failure ??= await sources' 'if (name == "") await sources'
mutate move-not-confirmed Replication/Transfers/DatabaseMoves.cs 'await confirming ?? await writing' 'await writing'
mutate difference-allows-writes Replication/Integrity/FileHealth.cs '!IsDisputed && DifferenceAt is null' '!IsDisputed'
mutate changed-transaction-applied Database/Writes/OverruledEntry.cs '&& effect != write.Effect' '&& false'
mutate snapshot-reads-not-checked Database/Writes/DatabaseWriter.cs 'transaction.IsBasisLocal ? _version : 0' '_version'

# Broken promises of members, disks, readiness and retries.
mutate founder-does-not-listen Replication/Members/FormationWatch.cs '&& !cluster.HasNewSecret' '&& false'
mutate hanging-disk-leads Disk/DiskWatch.cs 'bool IsHanging =>' 'bool IsHanging => false; public bool Unused =>'
mutate ready-without-vote Replication/Status/NodeReadiness.cs '&& !availability.AwaitsVote' ''
mutate ready-while-behind Replication/Status/NodeReadiness.cs '&& trips.AreInTime;' ';'
mutate read-joins-round Replication/Consensus/ReadIndexBatcher.cs '(waiter, _round + 1,' '(waiter, _round,'
mutate refusal-without-tombstone ../Clients/Data/Routing/Cluster.cs 'await AttemptAsync(KeyTombstone(' \
  'if (left < TimeSpan.Zero) await AttemptAsync(KeyTombstone('
mutate failed-key-unused Api/Hrana/UnusedKeys.cs 'key is not null && _keys' 'false && _keys'

# Broken rules of leases.
lease=Replication/Consensus/ReadLease.cs
mutate lease-counts-from-answer $lease 'new(askedAt +' 'new(runtime.Uptime +'
mutate lease-of-earlier-round Replication/Consensus/ReadIndexBatcher.cs ' && confirmed.Context == _round' ''
mutate lease-not-held Raft/LeaseHolders.cs 'limit = LogIndex.Min(limit, match);' ''
mutate lease-ignores-drift Raft/LeaseHolders.cs 'FromMilliseconds(64)' 'FromMilliseconds(50)'
mutate lease-ignores-confirmed $lease 'Interlocked.Read(ref _confirmed)' '0'
mutate lease-of-earlier-term Raft/LeaseHolders.cs 'now < earlierEndAt' 'false'
mutate lease-of-removed-node Raft/LeaseHolders.cs 'now < holder.HeldUntil' \
  'now < holder.HeldUntil && progress.GetValueOrDefault(id) is { RemovedAt: null }'
mutate lease-pauses-in-sleep $lease 'runtime.Uptime < grant' 'runtime.Time.GetElapsedTime(0) < grant'

# Broken rules of numbered ids.
mutate outdated-number-executed Database/Writes/IdempotencyStore.cs 'number > last ? null' 'number != last ? null'

# Broken rules of the delegated lock.
transactions=Replication/Transactions
mutate lock-delegated-on-entry $transactions/LeaderTransactions.cs '|| waiting.Request!.Statement is null' \
  '|| waiting.Request is { Statement: null, RequestsLock: false }'
mutate delegated-lock-not-exclusive $transactions/LeaderTransactions.cs '|| request.RequestsLock' ''
mutate lost-lock-commits $transactions/LeaderTransactions.cs 'Expire(transaction, timeout);' \
  'if (transaction.Stage is Delegated) queue.ReleaseLock(transaction); else Expire(transaction, timeout);'
mutate returned-work-dropped $transactions/LeaderTransactions.cs 'TakeBack(transaction, request.Delegated)' 'TakeBack(transaction, null)'
mutate lock-holder-behind $transactions/DelegatedLocks.cs 'start, grant, point' \
  'start, grant with { Position = new(databases.PositionOf(start.Database)) }, point'
mutate lock-holder-ahead $transactions/DelegatedLocks.cs 'databases.PositionOf(database) == call.Lock.Position.Value' 'true'
mutate lock-holder-has-own-seed $transactions/DelegatedLock.cs 'start, grant.Context' 'start, grant.Context with { Seed = 0 }'
mutate delegated-work-not-compared Database/Writes/TransactionSteps.cs '!seen.Matches(' 'transaction.IsResumed && !seen.Matches('

# Broken rules of resumed transactions.
mutate transaction-not-resumed $transactions/Transaction.cs '_history = new(start, first, owner.Time);' ''
mutate resumed-holder-waits $transactions/LeaderTransactions.cs 'isFirst: true' 'isFirst: false'
mutate resumed-work-not-compared Database/Writes/TransactionSteps.cs '!seen.Matches(' '!transaction.IsResumed && !seen.Matches('
mutate resumed-with-new-seed $transactions/LeaderTransactions.cs 'resumption?.Point.Context ?? new(' 'new TransactionContext('
mutate resumed-without-last-statement $transactions/TransactionHistory.cs '[.. _seen]' '[.. _seen.SkipLast(1)]'
mutate resumption-not-awaited $transactions/ResumptionWait.cs 'return _awaited.Count > 0;' 'return false;'
mutate commit-not-resumed $transactions/Transaction.cs '|| _place is not OnLeader current' \
  '|| _stage is not Open || _place is not OnLeader current'
mutate resumed-commit-keeps-lock $transactions/Transaction.cs ' || leader.Resumed is not null' ''
mutate resumed-after-restore $transactions/TransactionExecutor.cs '&& databases.MayBeReplacedAfter(' \
  '&& false && databases.MayBeReplacedAfter('
mutate resumed-time-goes-back $transactions/LeaderTransactions.cs 'resumption?.Point.Context.TimeMs ?? 0' '0'
mutate resumed-with-new-age $transactions/LeaderTransactions.cs 'resumption?.AgeMs ?? 0' '0'
mutate stop-does-not-drain $transactions/TransactionRegistry.cs 'open => !open.IsIdle' 'open => false'

# Broken rules of groups.
writer=Database/Writes/DatabaseWriter.cs
mutate group-after-other-write Replication/Writes/BatchExecutor.cs 'batch.Succeeded.Count == 0 && databases.PositionOf' \
  'true || databases.PositionOf'
mutate member-without-predecessor Replication/Writes/BatchExecutor.cs ': batch.Succeeded.LastOrDefault()' \
  ': true || batch.Succeeded.LastOrDefault()'
mutate rollback-does-not-wait $transactions/Transaction.cs 'return _passed is { Settled: var settled }' \
  'return _passed is { Settled: var settled } && false'
mutate reader-does-not-wait $transactions/Transaction.cs 'return AwaitPredecessorsAsync(settled, commit.Limit, cancellationToken);' \
  'return Task.FromResult<WriteResult>(new WriteResult.Done(default, []));'
mutate error-from-lost-row $transactions/DelegatedLocks.cs 'delegated.Passed is not null || ' ''
mutate group-outlives-suspension $writer 'withPredecessors: isOnGroup' 'withPredecessors: false'
mutate violation-in-group $writer '_connection.HasForeignKeyViolation || ' ''
mutate member-gets-later-time Replication/Writes/BatchExecutor.cs 'timeMs ?? clock.Next' 'clock.Next'
mutate used-key-precedes $writer '_writes.IsUsed(key)' 'false'
mutate group-is-split Replication/Writes/WriteQueue.cs 'next.IsSuccessor || ' ''
mutate group-waits-for-idle $transactions/CommitGroup.cs '(2 * owner.PassingTime)' '(100 * owner.PassingTime)'
mutate heir-not-named $transactions/CommitGroup.cs 'first.Position.Value, _holder)' 'first.Position.Value, null)'
mutate heir-before-group Replication/Writes/WriteQueue.cs '(other.FollowsGroup || (!one.FollowsGroup && ' '(!other.FollowsGroup && ('
mutate old-leader-not-awaited $transactions/ResumptionWait.cs ' && !leadership.LeadsByTransfer' ''
mutate successor-of-overruled Database/Writes/OverruledEntry.cs 'if (MayFollowLostMember(i))' 'if (i < 0)'

# Broken rules for what a lock holder sees on other connections.
mutate read-ignores-group $transactions/CommitGroup.cs 'owner.Add(this);' ''
mutate lock-given-on-entry $transactions/LeaderTransactions.cs 'AnswerExecuted(transaction, outcome, entry);' \
  'AnswerExecuted(transaction, outcome, request.Statement is null ? null : entry);' \
  '|| waiting.Request!.Statement is null' '|| waiting.Request!.RequestsLock || waiting.Request.Resumption is not null'
mutate overtaken-holder-commits $transactions/TransactionExecutor.cs '&& HasLostLock(start, point)' '&& false'
mutate overtaken-heir-commits $transactions/Transaction.cs 'isSettled && last <= (entry ?? granted)' 'true'

# Broken rules where two features meet.
mutate stale-rowid Database/Writes/TransactionJournal.cs '_ownsRowid |= _rowid is not null' '_ownsRowid &= _rowid is not null'
mutate violations-not-reset Database/Writes/StatementExecutor.cs 'connection.ResetForeignKeyViolations();' ''
mutate offline-ignores-schema Database/Statements/UsedSchema.cs 'current.Hash != table.Hash' 'false'
mutate offline-ignores-results Commands/GeneratedKeys.cs 'FindDifference(results[i]) is { } difference' \
  'FindDifference(results[i]) is { Length: 0 } difference'

# Broken rules in the code around the Raft core. For those of votes, conflicts and membership, see its own SabotageTests.
loop=Replication/Consensus/RaftLoop.cs
mutate messages-before-write $loop 'in ready.MessagesBeforeSync)' 'in ready.MessagesBeforeSync.Concat(ready.Messages))'
mutate uncommitted-applied $loop 'PublishCommit(ready.CommitIndex);' 'PublishCommit(_storage.LastIndex);'
mutate reads-unconfirmed $loop '_reads.Add(' 'if (_leadership.IsLeader) waiter.TrySetResult(CommitIndex); else _reads.Add('
mutate log-not-synced Storage/DiskFile.cs 'void Sync() =>' 'void Sync() { } void Unused() =>'
mutate databases-not-synced Database/Files/DatabaseFile.cs 'FileSync.Sync(log, path + "-wal");' ''
mutate restart-commits-all Replication/Replica.cs 'LogIndex.Max(committed, Log.CommitIndex)' 'Log.LastIndex'
mutate installation-forgotten Replication/Replica.cs 'SnapshotInstallation.Recover(folder, Log);' ''
mutate snapshot-index-wrong Replication/Snapshots/SnapshotSource.cs '= new LogIndex(content.Index);' '= new LogIndex(content.Index - 1);'

exit $missed
