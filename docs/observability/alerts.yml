# Alerts for Prometheus. Each cluster should be a scrape job of its own.
groups:
  - name: kissvdb
    rules:
      # Clients are affected.
      - alert: KissVDBNoMetrics
        expr: absent(kissvdb_build_info)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus gets no metrics from any node
          description: Check whether the nodes run, and whether Prometheus has their addresses and a token for the metrics.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/MONITORING.md#metrics
      # A scrape job counts as a cluster if it has reported KissVDB metrics within the last week.
      # If its targets were removed, that period is one day.
      - alert: KissVDBClusterDown
        expr: |
          (
            group by (job) (last_over_time(kissvdb_build_info[7d])) and on (job) up
              or group by (job) (last_over_time(kissvdb_build_info[1d]))
          ) unless on (job) kissvdb_build_info
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus gets no metrics from any node of {{ $labels.job }}
          description: Start the nodes. If they run, check the network to them, and whether the token for the metrics has expired.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/MONITORING.md#metrics
      - alert: KissVDBNoMajority
        expr: |
          max by (job) (
            sum by (job, instance) (kissvdb_member_reachable * kissvdb_member_voter)
              / sum by (job, instance) (kissvdb_member_voter)
          ) <= 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has lost its majority and cannot write"
          description: Start the missing nodes with their data directories, and repair the network between them.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#lost-majority
      - alert: KissVDBNoLeader
        expr: max by (job) (kissvdb_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader and cannot write"
          description: Run kissvdb status. It says what keeps the nodes from electing a leader.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#lost-majority
      - alert: KissVDBNoSpace
        expr: kissvdb_no_space == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no space for more data ({{ $labels.resource }})"
          description: Delete data, or give the node a larger disk or more memory. Reads and deletes still work.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#full-disk-or-memory
      - alert: KissVDBDataDiffers
        expr: max by (job) (kissvdb_data_differs) == 1
        labels: {severity: critical}
        annotations:
          summary: The nodes of {{ $labels.job }} have different data, and none of the versions has a majority
          description: Compare the nodes with kissvdb verify, and replace the nodes whose data is wrong.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/RELIABILITY.md#damaged-data
      - alert: KissVDBNodeHalted
        expr: kissvdb_halted_offset and kissvdb_halted == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has halted, because its data differs at offset {{ $value | printf "%.0f" }}'
          description: The node keeps its data and serves only backups. Back up each node before you choose which data to keep.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#a-node-has-halted
      - alert: KissVDBRequestsFail
        expr: |
          sum by (job, instance) (rate(kissvdb_http_requests_total{route=~"/v1/.*", code=~"5.."}[5m]))
            / sum by (job, instance) (rate(kissvdb_http_requests_total{route=~"/v1/.*"}[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanizePercentage }} of its requests"
          description: The node's log lists the failed requests. Each error response says what to do.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/HTTP.md#errors
      - alert: KissVDBStreamGaps
        expr: increase(kissvdb_stream_gaps_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Clients of {{ $labels.instance }} have missed events
          description: The clients were disconnected for longer than the node's stream history covers. Raise WAL_RETENTION_SEGMENTS on all nodes.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/SIZING.md#stream-history

      # The next failure would affect clients.
      - alert: KissVDBMemberDown
        expr: max by (job, member) (kissvdb_member_reachable) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.job }} does not answer the other nodes"
          description: Start the node with its data directory. If the machine is lost, replace it.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#replace-a-lost-machine
      - alert: KissVDBVoteMissing
        expr: max by (job) (kissvdb_warning{check="voters"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} is a non-voter, although nobody demoted it
          description: Run kissvdb status. It names the node, and says what to do. Do not stop other nodes until that node is a voter again.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#replace-a-lost-machine
      - alert: KissVDBMemberLags
        expr: |
          max by (job, member) (kissvdb_member_applied_offset)
            < on (job) group_left max by (job) (kissvdb_applied_offset offset 1m)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.job }} is more than a minute behind"
          description: Check the node's disk, CPU and network. A lag is normal while a node copies a snapshot.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/SIZING.md#disk-and-memory
      - alert: KissVDBElections
        expr: max by (job) (changes(kissvdb_raft_term[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has elected a leader {{ $value }} times in 15 minutes"
          description: Look for nodes that restart, slow disks, and an unreliable network between the nodes.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/MONITORING.md#health-checks
      - alert: KissVDBBackupOld
        expr: min by (job) (kissvdb_backup_age_seconds) > 300
        labels: {severity: warning}
        annotations:
          summary: The continuous backup of {{ $labels.job }} lacks the last {{ $value | humanizeDuration }}
          description: Run kissvdb status. It says why the nodes cannot write to the backup.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/BACKUP.md#continuous-backup
      - alert: KissVDBDataRebuilding
        expr: kissvdb_data_rebuilding == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} had damaged data and is copying the data from the other nodes"
          description: Check the node's disk. Do not stop other nodes before the copy has finished.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/RELIABILITY.md#damaged-data
      - alert: KissVDBWarning
        expr: kissvdb_warning{check!~"disk|memory|log|files|clock|backup|voters|.*_certificate"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a problem with: {{ $labels.check }}"
          description: Run kissvdb status. It says what to do.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/MONITORING.md#health-checks

      # Action is needed soon.
      - alert: KissVDBDiskLow
        expr: |
          max without (check) (kissvdb_warning{check="disk"}) == 1
            or predict_linear(kissvdb_disk_free_bytes[6h], 24 * 3600) < kissvdb_disk_reserve_bytes
              and kissvdb_disk_free_bytes < 0.3 * kissvdb_disk_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A disk of {{ $labels.instance }} is short of space, or will be full within a day
          description: Run kissvdb status. It says if a vacuum or a snapshot does not fit. Delete data or enlarge the disk. Writes fail once it is full.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#full-disk-or-memory
      - alert: KissVDBMemoryLow
        expr: kissvdb_warning{check="memory"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses most of its memory"
          description: Run `kissvdb status --memory` to see what uses the memory. Delete data, or give all nodes more memory. Writes fail when data takes 70 %.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#full-disk-or-memory
      - alert: KissVDBOverloaded
        expr: |
          sum by (job, instance, queue) (
            rate(kissvdb_requests_refused_total[2m]) + rate(kissvdb_requests_abandoned_total[2m])
          ) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses {{ $value | humanize }} requests per second in the queue {{ $labels.queue }}"
          description: The node gets more expensive requests than it can serve. Send fewer or cheaper requests, or add capacity.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/OVERLOAD.md#what-to-do
      - alert: KissVDBSlowDisk
        expr: |
          histogram_quantile(0.5,
            sum by (job, instance, le) (rate(kissvdb_raft_log_sync_duration_seconds_bucket[5m]))
          ) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} typically takes {{ $value | humanizeDuration }} for a write
          description: Use a faster disk, or share it with fewer programs. Every write waits for it.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/PRODUCTION.md#operating-a-cluster
      - alert: KissVDBSnapshotsFail
        expr: increase(kissvdb_snapshot_failures_total[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write snapshots"
          description: The node's log gives the reason. Without snapshots the Raft log grows, and starts take longer.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/SIZING.md#disk-and-memory
      - alert: KissVDBCertificateExpires
        expr: kissvdb_certificate_expiry_timestamp_seconds - time() < 30 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.instance }} ({{ $labels.use }}) expires in {{ $value | humanizeDuration }}
          description: Renew the certificate, and send the node SIGHUP.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/SECURITY.md#certificates-between-nodes
      - alert: KissVDBSignInKeysUnavailable
        expr: kissvdb_oidc_fetch_failing == 1 or kissvdb_oidc_keys == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets no keys from the OpenID provider"
          description: The node's log gives the reason. Avoid restarting the node, which would forget the keys that it knows.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/SIGNIN.md#outages
      - alert: KissVDBEmbeddingStuck
        expr: >-
          min by (job, collection) (min_over_time(kissvdb_embed_queued[10m])) > 0
          and min by (job, collection) (delta(kissvdb_embed_queued[10m])) >= 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The documents of {{ $labels.collection }} in {{ $labels.job }} wait to be embedded, and their queue does not shrink
          description: Answers lack the newest texts. Run kissvdb embed status to see the last error.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/MONITORING.md#embedding
      - alert: KissVDBQuestionsWithoutVectors
        expr: >-
          increase(kissvdb_ask_words_only_total[30m]) > 2
          and increase(kissvdb_ask_words_only_total[30m]) > increase(kissvdb_ask_questions_total[30m]) / 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} ranks the passages of many questions by words alone'
          description: Answers are worse. If the provider fails or is slow, the node's log and kissvdb embed status give the reason. Otherwise the questions exceed PUBLIC_QUESTIONS.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/MONITORING.md#embedding
      - alert: KissVDBQuestionsWithoutVectors
        expr: >-
          increase(kissvdb_ask_words_only_total[30m]) > 2
          and increase(kissvdb_ask_words_only_total[30m]) > increase(kissvdb_ask_questions_total[30m]) / 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} ranks the passages of many questions by words alone'
          description: Answers are worse. If the provider fails or is slow, the node's log and kissvdb embed status give the reason. Otherwise the questions exceed PUBLIC_QUESTIONS.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/MONITORING.md#embedding
      - alert: KissVDBClockWrong
        expr: abs(kissvdb_clock_ahead_seconds) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} differs from the clocks of most other nodes by {{ $value | humanizeDuration }}
          description: Synchronize the clock with NTP.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#clocks
      - alert: KissVDBExpiryLate
        expr: min by (job) (kissvdb_store_time_behind_seconds) > 60
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Keys of {{ $labels.job }} expire {{ $value | humanizeDuration }} late
          description: If the clocks of all machines are right, stop all nodes and delete the file CLOCK in their data directories.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/EMERGENCIES.md#clocks
      - alert: KissVDBFewFilesLeft
        expr: process_open_fds / process_max_fds > 0.75 and on (job, instance) kissvdb_build_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of open files"
          description: Raise the node's limit of open files. New clients are refused at the limit.
          runbook_url: https://github.com/kissvdb/kissvdb/blob/main/docs/SIZING.md#open-files
