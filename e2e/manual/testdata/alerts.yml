# Unit tests for docs/observability/alerts.yml. Run them with: promtool test rules e2e/manual/testdata/alerts.yml
#
# Each test has the metrics of a cluster, one value per minute, and which alerts fire when.
rule_files: [../../../docs/observability/alerts.yml]
evaluation_interval: 1m
tests:
  - name: no metrics
    interval: 1m
    promql_expr_test:
      - {eval_time: 1m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 3m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBNoMetrics"}', value: 1}]}

  - name: whole clusters are down while another is up
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="up", instance="i1"}', values: 1x1600}
      - {series: 'kissvdb_build_info{job="up", instance="i2"}', values: 1x9 stale}
      - {series: 'kissvdb_build_info{job="down", instance="i3"}', values: 1x9 stale _x1540 1x50}
      - {series: 'up{job="down", instance="i3"}', values: 1x9 0x1540 1x50}
      - {series: 'kissvdb_build_info{job="no targets", instance="i4"}', values: 1x9 stale}
      - {series: 'up{job="no targets", instance="i4"}', values: 1x9 stale}
      - {series: 'up{job="another program", instance="i1"}', values: 1x9 0x1600}
    promql_expr_test:
      - {eval_time: 11m, expr: 'ALERTS{alertstate="firing"}'}
      - eval_time: 13m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="KissVDBClusterDown", job="down"}', value: 1}
          - {labels: '{alertname="KissVDBClusterDown", job="no targets"}', value: 1}
      - {eval_time: 25h, expr: 'count by (alertname, job) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBClusterDown", job="down"}', value: 1}]}
      - {eval_time: 26h, expr: 'ALERTS{alertstate="firing"}'}

  - name: a healthy cluster does not hide the problems of another
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x60}
      - {series: 'kissvdb_leader_known{job="a", instance="i1"}', values: 1x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i1", member="n1"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i1", member="n1"}', values: 1x60}
      - {series: 'kissvdb_applied_offset{job="a", instance="i1"}', values: 9000x60}
      - {series: 'kissvdb_backup_age_seconds{job="a", instance="i1"}', values: 1x60}
      - {series: 'kissvdb_store_time_behind_seconds{job="a", instance="i1"}', values: 0x60}
      - {series: 'kissvdb_build_info{job="b"}', values: 1x60}
      - {series: 'kissvdb_leader_known{job="b", instance="i2"}', values: 0x60}
      - {series: 'kissvdb_member_reachable{job="b", instance="i2", member="n1"}', values: 0x60}
      - {series: 'kissvdb_member_voter{job="b", instance="i2", member="n1"}', values: 1x60}
      - {series: 'kissvdb_applied_offset{job="b", instance="i2"}', values: 5x60}
      - {series: 'kissvdb_member_applied_offset{job="b", instance="i2", member="n2"}', values: 5x60}
      - {series: 'kissvdb_backup_age_seconds{job="b", instance="i2"}', values: 900x60}
      - {series: 'kissvdb_store_time_behind_seconds{job="b", instance="i2"}', values: 90x60}
    promql_expr_test:
      - eval_time: 40m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="KissVDBNoMajority", job="b"}', value: 1}
          - {labels: '{alertname="KissVDBNoLeader", job="b"}', value: 1}
          - {labels: '{alertname="KissVDBMemberDown", job="b"}', value: 1}
          - {labels: '{alertname="KissVDBBackupOld", job="b"}', value: 1}
          - {labels: '{alertname="KissVDBExpiryLate", job="b"}', value: 1}

  - name: one voter of three is lost, then another
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i1", member="n1"}', values: 1x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i1", member="n2"}', values: 1x29 0x30}
      - {series: 'kissvdb_member_reachable{job="a", instance="i1", member="n3"}', values: 1x9 0x50}
      - {series: 'kissvdb_member_voter{job="a", instance="i1", member="n1"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i1", member="n2"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i1", member="n3"}', values: 1x60}
      - {series: 'kissvdb_leader_known{job="a", instance="i1"}', values: 1x29 0x30}
    promql_expr_test:
      - {eval_time: 11m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 20m, expr: 'count by (alertname, member) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBMemberDown", member="n3"}', value: 1}]}
      - eval_time: 40m
        expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="KissVDBMemberDown", member="n2"}', value: 1}
          - {labels: '{alertname="KissVDBMemberDown", member="n3"}', value: 1}
          - {labels: '{alertname="KissVDBNoMajority"}', value: 1}
          - {labels: '{alertname="KissVDBNoLeader"}', value: 1}

  - name: one node is cut off from the others, which have a majority
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i1", member="n1"}', values: 1x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i1", member="n2"}', values: 1x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i1", member="n3"}', values: 0x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i3", member="n1"}', values: 0x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i3", member="n2"}', values: 0x60}
      - {series: 'kissvdb_member_reachable{job="a", instance="i3", member="n3"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i1", member="n1"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i1", member="n2"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i1", member="n3"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i3", member="n1"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i3", member="n2"}', values: 1x60}
      - {series: 'kissvdb_member_voter{job="a", instance="i3", member="n3"}', values: 1x60}
      - {series: 'kissvdb_leader_known{job="a", instance="i1"}', values: 1x60}
      - {series: 'kissvdb_leader_known{job="a", instance="i3"}', values: 0x60}
      # n1 and n2 keep applying events, while n3 is stuck at offset 1000.
      - {series: 'kissvdb_applied_offset{job="a", instance="i1"}', values: 0+100x60}
      - {series: 'kissvdb_applied_offset{job="a", instance="i3"}', values: 0+100x10 1000x50}
      - {series: 'kissvdb_member_applied_offset{job="a", instance="i1", member="n1"}', values: 0+100x60}
      - {series: 'kissvdb_member_applied_offset{job="a", instance="i1", member="n2"}', values: 0+100x60}
      - {series: 'kissvdb_member_applied_offset{job="a", instance="i3", member="n3"}', values: 0+100x10 1000x50}
    promql_expr_test:
      - {eval_time: 10m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 20m, expr: 'count by (alertname, member) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBMemberLags", member="n3"}', value: 1}]}

  - name: disk and memory
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x600}
      - {series: 'kissvdb_disk_reserve_bytes{job="a", instance="full"}', values: 268435456x600}
      - {series: 'kissvdb_disk_free_bytes{job="a", instance="full"}', values: 90000000000x99 500000000x99 200000000x400}
      - {series: 'kissvdb_warning{job="a", instance="full", check="disk"}', values: 0x99 1x500}
      - {series: 'kissvdb_no_space{job="a", instance="full", resource="disk"}', values: 0x199 1x400}
      - {series: 'kissvdb_disk_bytes{job="a", instance="full"}', values: 100000000000x600}
      - {series: 'kissvdb_disk_reserve_bytes{job="a", instance="filling"}', values: 268435456x600}
      - {series: 'kissvdb_disk_free_bytes{job="a", instance="filling"}', values: 28000000000-20000000x600} # 28 GB, and 29 GB less per day
      - {series: 'kissvdb_disk_bytes{job="a", instance="filling"}', values: 100000000000x600}
      - {series: 'kissvdb_disk_reserve_bytes{job="a", instance="busy"}', values: 268435456x600}
      - {series: 'kissvdb_disk_free_bytes{job="a", instance="busy"}', values: 80000000000-100000000x300 50000000000x300} # fills quickly, but is half empty
      - {series: 'kissvdb_disk_bytes{job="a", instance="busy"}', values: 100000000000x600}
      - {series: 'kissvdb_memory_limit_bytes{job="a", instance="memory"}', values: 1000x600}
      - {series: 'kissvdb_memory_live_bytes{job="a", instance="memory"}', values: 500x299 650x99 750x200}
      - {series: 'kissvdb_warning{job="a", instance="memory", check="memory"}', values: 0x299 1x300}
      - {series: 'kissvdb_no_space{job="a", instance="memory", resource="memory"}', values: 0x399 1x200}
      - {series: 'kissvdb_memory_limit_bytes{job="a", instance="no limit"}', values: 0x600}
      - {series: 'kissvdb_memory_live_bytes{job="a", instance="no limit"}', values: 650x600}
      - {series: 'kissvdb_disk_free_bytes{job="a", instance="no limit"}', values: 0x600}
      - {series: 'kissvdb_disk_reserve_bytes{job="a", instance="no limit"}', values: 0x600}
    promql_expr_test:
      - {eval_time: 90m, expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBDiskLow", instance="filling"}', value: 1}]}
      - {eval_time: 150m, expr: 'count by (alertname) (ALERTS{alertstate="firing", instance="full"})', exp_samples: [{labels: '{alertname="KissVDBDiskLow"}', value: 1}]}
      - {eval_time: 201m, expr: 'count by (alertname) (ALERTS{alertstate="firing", severity="critical"})', exp_samples: [{labels: '{alertname="KissVDBNoSpace"}', value: 1}]}
      - {eval_time: 350m, expr: 'count by (alertname) (ALERTS{alertstate="firing", instance="memory"})', exp_samples: [{labels: '{alertname="KissVDBMemoryLow"}', value: 1}]}
      - eval_time: 450m
        expr: count by (alertname) (ALERTS{alertstate="firing", instance=~"memory|busy|no limit"})
        exp_samples: [{labels: '{alertname="KissVDBMemoryLow"}', value: 1}, {labels: '{alertname="KissVDBNoSpace"}', value: 1}]

  - name: the node decides whether it lacks space
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a", instance="i1"}', values: 1x60}
      - {series: 'kissvdb_memory_limit_bytes{job="a", instance="i1"}', values: 1000x60}
      - {series: 'kissvdb_memory_live_bytes{job="a", instance="i1"}', values: 750x60} # not all of it is data
      - {series: 'kissvdb_warning{job="a", instance="i1", check="memory"}', values: 0x60}
      - {series: 'kissvdb_no_space{job="a", instance="i1", resource="memory"}', values: 0x60}
      - {series: 'kissvdb_disk_reserve_bytes{job="a", instance="i1"}', values: 268435456x60}
      - {series: 'kissvdb_disk_free_bytes{job="a", instance="i1"}', values: 5000000000x60}
      - {series: 'kissvdb_warning{job="a", instance="i1", check="disk"}', values: 0x29 1x30} # a vacuum would not fit
    promql_expr_test:
      - {eval_time: 25m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 50m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBDiskLow"}', value: 1}]}

  - name: data and backup
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x100}
      - {series: 'kissvdb_data_differs{job="a", instance="i1"}', values: 0x9 1x9 0x80}
      - {series: 'kissvdb_halted{job="a", instance="i1"}', values: 0x21 1x5 0x72}
      - {series: 'kissvdb_halted_offset{job="a", instance="i1"}', values: 0x21 884212x5 0x72}
      - {series: 'kissvdb_data_rebuilding{job="a", instance="i1"}', values: 0x29 1x9 0x60}
      - {series: 'kissvdb_backup_age_seconds{job="a", instance="i1"}', values: 1x49 0+60x50}
      - {series: 'kissvdb_backup_age_seconds{job="a", instance="i2"}', values: 5000x100} # it cannot ask the leader
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 15m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBDataDiffers"}', value: 1}]}
      - {eval_time: 25m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBNodeHalted"}', value: 1}]}
      - {eval_time: 35m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBDataRebuilding"}', value: 1}]}
      - {eval_time: 70m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBBackupOld"}', value: 1}]}

  - name: clocks, certificates, checks and files
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a", instance="i1"}', values: 1x200}
      - {series: 'kissvdb_clock_ahead_seconds{job="a", instance="i1"}', values: 0x9 -3x20 0x170}
      - {series: 'kissvdb_store_time_behind_seconds{job="a", instance="i1"}', values: 0x39 90x50 0x120}
      - {series: 'kissvdb_warning{job="a", instance="i1", check="files"}', values: 1x200} # has an alert of its own
      - {series: 'kissvdb_warning{job="a", instance="i1", check="member"}', values: 0x99 1x20 0x80}
      - {series: 'kissvdb_warning{job="a", instance="i1", check="voters"}', values: _x29 1x10 stale}
      - {series: 'process_open_fds{job="a", instance="i1"}', values: 10x129 80x20 10x50}
      - {series: 'process_max_fds{job="a", instance="i1"}', values: 100x200}
      - {series: 'process_open_fds{job="another program", instance="i1"}', values: 99x200}
      - {series: 'process_max_fds{job="another program", instance="i1"}', values: 100x200}
      - {series: 'kissvdb_certificate_expiry_timestamp_seconds{job="a", instance="i1", use="peers"}', values: 2602000x200} # 30 days and 10000 s
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 25m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBClockWrong"}', value: 1}]}
      - {eval_time: 37m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBVoteMissing"}', value: 1}]}
      - {eval_time: 80m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBExpiryLate"}', value: 1}]}
      - {eval_time: 110m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBWarning"}', value: 1}]}
      - {eval_time: 140m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBFewFilesLeft"}', value: 1}]}
      - {eval_time: 190m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBCertificateExpires"}', value: 1}]}

  - name: requests, streams, elections and slow disks
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x300}
      - {series: 'kissvdb_http_requests_total{job="a", instance="i1", method="PUT", route="/v1/state/{key}", code="200"}', values: 0+1000x300}
      - {series: 'kissvdb_http_requests_total{job="a", instance="i1", method="PUT", route="/v1/state/{key}", code="503"}', values: 0x19 0+20x15 300x270}
      - {series: 'kissvdb_http_requests_total{job="a", instance="i1", method="GET", route="/readyz", code="503"}', values: 0+100x300} # probes of a load balancer
      - {series: 'kissvdb_stream_gaps_total{job="a", instance="i1"}', values: 0x59 1x240}
      - {series: 'kissvdb_raft_term{job="a", instance="i1"}', values: 2x99 2+1x10 12x200}
      - {series: 'kissvdb_snapshot_failures_total{job="a", instance="i1"}', values: 0x139 0+1x10 10x160}
      - {series: 'kissvdb_raft_log_sync_duration_seconds_bucket{job="a", instance="i1", le="0.1"}', values: 0+100x219 22000x100}
      - {series: 'kissvdb_raft_log_sync_duration_seconds_bucket{job="a", instance="i1", le="0.2"}', values: 0+100x300}
      - {series: 'kissvdb_raft_log_sync_duration_seconds_bucket{job="a", instance="i1", le="+Inf"}', values: 0+100x300}
    promql_expr_test:
      - {eval_time: 15m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 33m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBRequestsFail"}', value: 1}]}
      - {eval_time: 65m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBStreamGaps"}', value: 1}]}
      - {eval_time: 110m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBElections"}', value: 1}]}
      - {eval_time: 160m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBSnapshotsFail"}', value: 1}]}
      - {eval_time: 250m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBSlowDisk"}', value: 1}]}

  - name: overload, but not a short burst or a long queue of patient callers
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x100}
      - {series: 'kissvdb_requests_waiting{job="a", instance="i1", queue="reads"}', values: 1000x100}
      - {series: 'kissvdb_requests_refused_total{job="a", instance="i1", queue="reads"}', values: 0x9 5000x90}
      - {series: 'kissvdb_requests_abandoned_total{job="a", instance="i1", queue="reads"}', values: 0x39 0+600x20 12000x39}
    promql_expr_test:
      - {eval_time: 12m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 55m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBOverloaded"}', value: 1}]}
      - {eval_time: 70m, expr: 'ALERTS{alertstate="firing"}'}

  - name: questions that lose their vectors, but not a few among many or a single one
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x120}
      - {series: 'kissvdb_ask_questions_total{job="a", instance="i1"}', values: 0+100x120}
      - {series: 'kissvdb_ask_words_only_total{job="a", instance="i1"}', values: 0+2x40 180+100x19 2080x60}
      - {series: 'kissvdb_ask_questions_total{job="a", instance="i2"}', values: 0x9 1x110}
      - {series: 'kissvdb_ask_words_only_total{job="a", instance="i2"}', values: 0x9 1x110}
    promql_expr_test:
      - {eval_time: 35m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 58m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBQuestionsWithoutVectors"}', value: 1}]}
      - {eval_time: 100m, expr: 'ALERTS{alertstate="firing"}'}

  - name: an embedding that is stuck, but not a long build or a single node that is cut off
    interval: 1m
    input_series:
      - {series: 'kissvdb_build_info{job="a"}', values: 1x120}
      - {series: 'kissvdb_embed_queued{job="a", instance="i1", collection="c"}', values: 0x9 5000-100x40 1000x39 0x30}
      - {series: 'kissvdb_embed_queued{job="a", instance="i2", collection="c"}', values: 0x9 5000x110}
    promql_expr_test:
      - {eval_time: 21m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 50m, expr: 'ALERTS{alertstate="firing"}'}
      - {eval_time: 80m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="KissVDBEmbeddingStuck"}', value: 1}]}
      - {eval_time: 95m, expr: 'ALERTS{alertstate="firing"}'}
