# Recommended alerts for DistDb. Add this file to "rule_files" in prometheus.yml; see monitoring.md.
# The rule DistDbNodeDown assumes that the scrape job is named "distdb".
groups:
  # Each node reports the problems that distdb doctor would find. These rules need no change when a release adds a problem.
  - name: distdb-problems
    rules:
      - alert: DistDbCriticalProblem
        expr: max by (job, code, runbook) (distdb_problem{severity="critical", code!="alarm"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has the problem {{ $labels.code }}. Run distdb doctor, and see {{ $labels.runbook }}.
      - alert: DistDbProblem
        expr: max by (job, code, runbook) (distdb_problem{severity!="critical"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The cluster has the problem {{ $labels.code }}. Run distdb doctor, and see {{ $labels.runbook }}.
      # An alarm has its own rule, so that the alert can name the database and the statement.
      - alert: DistDbAlarm
        expr: max by (job, database, reason) (distdb_alarm) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The replicas of {{ $labels.database }} differ, so it serves only local reads.
          description: >-
            {{ $labels.reason }} Run distdb doctor, which advises a node, and then
            distdb verify --keep NODE --database {{ $labels.database }}.

  # A dead node cannot report anything, and a single status cannot show a trend.
  - name: distdb-observations
    rules:
      - alert: DistDbNodeDown
        expr: up{job="distdb"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The node {{ $labels.instance }} does not respond. If more nodes fail, the cluster may lose its quorum.
      - alert: DistDbReplicasDiffer
        expr: distdb_verification_healthy == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: In the last verification, a replica differed or could not be checked. Run distdb verify.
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
