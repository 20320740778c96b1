# Recommended alerts for DistDb. Add this file to "rule_files" in prometheus.yml; see monitoring.md.
# The rule DistDbNodeDown assumes that the scrape job is named "distdb".
groups:
  - name: distdb-availability
    rules:
      - alert: DistDbNodeDown
        expr: up{job="distdb"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The node {{ $labels.instance }} does not respond. If more nodes fail, the cluster may lose its quorum.
      # Prometheus may not know a node at all, for example after service discovery has removed it. Its peers still miss it.
      - alert: DistDbPeerUnreachable
        expr: distdb_peer_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The node {{ $labels.instance }} cannot reach node {{ $labels.peer }}. Start that node, or remove it from the cluster.
      - alert: DistDbNodeNotReady
        expr: distdb_ready == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The node {{ $labels.instance }} does not serve requests. GET /health/ready has the reason.
      - alert: DistDbDataStale
        expr: distdb_staleness_seconds > 10
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The data of {{ $labels.instance }} is old. The node is disconnected or too slow, or there is no quorum.
      - alert: DistDbPeerLagging
        expr: distdb_peer_lag_entries > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} is too slow to keep up with the writes.
      - alert: DistDbLeaderChangesOften
        expr: increase(distdb_raft_leader_changes_total[10m]) > 3
        labels: { severity: warning }
        annotations:
          summary: The leader keeps changing, usually because the disks or the network are slow.
      - alert: DistDbWriteQueueAlmostFull
        expr: distdb_pending_writes / distdb_pending_writes_limit > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The node {{ $labels.instance }} will soon reject writes.
      - alert: DistDbMoveUnfinished
        expr: distdb_databases_moving > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: A move was interrupted, and its database accepts no writes. Run distdb move again.

  - name: distdb-data
    rules:
      - alert: DistDbDiskAlmostFull
        expr: distdb_disk_free_bytes < 4 * distdb_disk_reserve_bytes
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} will soon be full.
      - alert: DistDbDiskFull
        expr: distdb_disk_stalled == 1
        labels: { severity: critical }
        annotations:
          summary: The node {{ $labels.instance }} waits for room on its disk, and its data is getting old.
      - alert: DistDbDiskHanging
        expr: distdb_disk_hanging == 1
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} has stopped responding (event 448). The other nodes continue without it.
      - alert: DistDbDiskSlow
        expr: histogram_quantile(0.99, rate(distdb_log_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Syncs on {{ $labels.instance }} are slow, and so are writes.
      - alert: DistDbAlarm
        expr: max by (job, database, reason) (distdb_alarm) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The replicas of {{ $labels.database }} differ, so it refuses writes and strong reads.
          description: >-
            {{ $labels.reason }} Run distdb doctor, which advises a node, and then
            distdb verify --keep NODE --database {{ $labels.database }}.
      - alert: DistDbReplicasDiffer
        expr: distdb_verification_healthy == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: In the last verification, a replica differed or could not be checked. Run distdb doctor.
      - alert: DistDbOutboxConflict
        expr: distdb_outbox_conflicts > 0
        labels: { severity: warning }
        annotations:
          summary: An offline write on {{ $labels.instance }} was rejected, and later ones may wait behind it.

  - name: distdb-backups
    rules:
      # The age is infinite until the first backup, which a new cluster gets a quarter of an hour to make.
      - alert: DistDbBackupTooOld
        expr: distdb_backup_age_seconds > 2 * distdb_backup_interval_seconds
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no recent backup. Event 802 in the log of {{ $labels.instance }} has the reason.
      - alert: DistDbBackupFailing
        expr: distdb_backup_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The last backup has failed, or lacks a database (events 802 and 806). Run distdb doctor.
      - alert: DistDbBackupDamaged
        expr: distdb_backup_damaged == 1
        labels: { severity: warning }
        annotations:
          summary: A stored backup file was damaged (event 809). Check the storage, and run distdb backup --check.
      - alert: DistDbBackupTargetShared
        expr: distdb_backup_other_writers > 0
        labels: { severity: warning }
        annotations:
          summary: Another cluster stores its backups in the same place (event 808). Give each cluster its own --backup-to.
      - alert: DistDbArchiveFailing
        expr: distdb_archive_failing == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The node {{ $labels.instance }} cannot archive its log. Event 452, 454 or 469 has the reason.
      - alert: DistDbArchiveBehind
        expr: distdb_applied_index offset 10m > distdb_archive_index
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The archive of {{ $labels.instance }} lacks writes from more than ten minutes ago. Raise this time with --archive-every.
