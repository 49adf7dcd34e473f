# For `promtool test rules`. Each case is healthy for five minutes, and then has the fault of its alert.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: "raft_ready{job='kv',instance='a'}", values: 1x20 stale}
      - {series: "raft_ready{job='kv',instance='b'}", values: 1x8 stale}
      - {series: "raft_ready{job='other',instance='a'}", values: 1x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftClusterDown}
      - eval_time: 12m
        alertname: RaftClusterDown
        exp_alerts:
          - exp_labels: {severity: page, job: kv}
            exp_annotations: {summary: "No server of kv reports its metrics."}
  - interval: 15s
    input_series:
      - {series: "raft_ready{job='kv',instance='a'}", values: 0x60}
      - {series: "raft_quorum_contact{job='kv',instance='a'}", values: 1x20 stale}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftNoLeader}
      - eval_time: 12m
        alertname: RaftNoLeader
        exp_alerts:
          - exp_labels: {severity: page, job: kv}
            exp_annotations: {summary: "No server of kv leads a majority."}
  - interval: 15s
    input_series:
      - {series: "raft_writes_refused_total{job='kv',instance='a'}", values: 0x20 1+1x40}
      - {series: "raft_quorum_contact{job='kv',instance='a'}", values: 1x60}
      - {series: "raft_writes_refused_total{job='kv',instance='b'}", values: 0+1x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftWritesRejected}
      - eval_time: 12m
        alertname: RaftWritesRejected
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a}
            exp_annotations: {summary: "The leader a rejects writes."}
  - interval: 15s
    input_series:
      - {series: "raft_writes_failed_total{job='kv',instance='a',reason='overloaded'}", values: 0x20 1+1x40}
      - {series: "raft_writes_failed_total{job='kv',instance='b',reason='unavailable'}", values: 0+1x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftOverloaded}
      - eval_time: 12m
        alertname: RaftOverloaded
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a, reason: overloaded}
            exp_annotations: {summary: "a rejects writes for overload: run raftctl status."}
  - interval: 15s
    input_series:
      - {series: "raft_failures_tolerated{job='kv',instance='a'}", values: 1x20 0x40}
      - {series: "raft_failures_tolerated{job='kv',instance='b'}", values: 1x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftNoFaultTolerance}
      - eval_time: 12m
        alertname: RaftNoFaultTolerance
        exp_alerts:
          - exp_labels: {severity: page, job: kv}
            exp_annotations: {summary: "One more failure stops kv, or one of its groups."}
  - interval: 15s
    input_series:
      - {series: "raft_groups_unavailable{job='kv',instance='a'}", values: 0x20 2x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftGroupsUnavailable}
      - eval_time: 12m
        alertname: RaftGroupsUnavailable
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a}
            exp_annotations: {summary: "a knows groups that take no writes: run raftctl groups."}
  - interval: 15s
    input_series:
      - {series: "raft_disk_short{job='kv',instance='a'}", values: 0x20 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftDiskFull}
      - eval_time: 12m
        alertname: RaftDiskFull
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a}
            exp_annotations: {summary: "The disk of a is nearly full."}
  - interval: 15m
    input_series:
      - {series: "raft_disk_free_bytes{job='kv',instance='a'}", values: 9000x24 9000-300x24}
    alert_rule_test:
      - {eval_time: 6h, alertname: RaftDiskFilling}
      - eval_time: 12h
        alertname: RaftDiskFilling
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "The disk of a has little space left, or will be full within a day."}
  - interval: 15s
    input_series:
      - {series: "raft_states_diverging{job='kv',instance='a'}", values: 0x20 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftReplicasDiverged}
      - eval_time: 12m
        alertname: RaftReplicasDiverged
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a}
            exp_annotations: {summary: "a has found replicas whose states differ."}
  - interval: 15s
    input_series:
      - {series: "raft_peer_acknowledged_age_milliseconds{job='kv',instance='a',peer='2'}", values: 90x20 15000+15000x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftServerDown}
      - eval_time: 12m
        alertname: RaftServerDown
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, peer: '2'}
            exp_annotations: {summary: "Server 2 does not respond to the leader a."}
  - interval: 15s
    input_series:
      - {series: "raft_ready{job='kv',instance='a'}", values: 0x10 1x9 0x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftServerNotReady}
      - eval_time: 12m
        alertname: RaftServerNotReady
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "a is not ready; its readiness probe says why."}
  - interval: 15s
    input_series:
      - {series: "raft_leader_known{job='kv',instance='a'}", values: 1x20 0x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftServerPartitioned}
      - eval_time: 12m
        alertname: RaftServerPartitioned
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "a has no contact with a leader."}
  - interval: 15s
    input_series:
      - {series: "raft_apply_paused{job='kv',instance='a'}", values: 0x20 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftApplyPaused}
      - eval_time: 12m
        alertname: RaftApplyPaused
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "a has paused applying, and needs a newer build."}
  - interval: 15s
    input_series:
      - {series: "raft_clock_skew_seconds{job='kv',instance='a',node='2'}", values: _x21 -40x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftClockSkewed}
      - eval_time: 12m
        alertname: RaftClockSkewed
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, node: '2'}
            exp_annotations: {summary: "The clock of server 2 is off."}
  - interval: 15s
    input_series:
      - {series: "raft_peer_replaced{job='kv',instance='a',peer='2'}", values: 0x20 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftDataLost}
      - eval_time: 12m
        alertname: RaftDataLost
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, peer: '2'}
            exp_annotations: {summary: "Server 2 has lost its data, and has not rejoined."}
  - interval: 15s
    input_series:
      - {series: "raft_peer_trouble{job='kv',instance='a',peer='2'}", values: 0x20 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftReplicationFailing}
      - eval_time: 12m
        alertname: RaftReplicationFailing
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, peer: '2'}
            exp_annotations: {summary: "Replication to server 2 fails."}
  - interval: 15s
    input_series:
      - {series: "raft_peer_lag{job='kv',instance='a',peer='2'}", values: 50x20 20000x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftFollowerLagging}
      - eval_time: 12m
        alertname: RaftFollowerLagging
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, peer: '2'}
            exp_annotations: {summary: "Server 2 lacks more than 10,000 entries."}
  - interval: 15s
    input_series:
      - {series: "raft_disk_stalled_milliseconds{job='kv',instance='a'}", values: 0x20 4000x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftDiskStalled}
      - eval_time: 12m
        alertname: RaftDiskStalled
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "The disk of a has stalled."}
  - interval: 15s
    input_series:
      - {series: "raft_certificate_expiry_seconds{job='kv',instance='a'}", values: 605115-15x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftCertificateFailing}
      - eval_time: 12m
        alertname: RaftCertificateFailing
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "The certificate of a expires within a week, or is unusable."}
  - interval: 15s
    input_series:
      - {series: "raft_term{job='kv',instance='a'}", values: 1x20 2x240 6x60}
    alert_rule_test:
      - {eval_time: 62m, alertname: RaftFrequentElections}
      - eval_time: 70m
        alertname: RaftFrequentElections
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv}
            exp_annotations: {summary: "kv has had more than three elections in an hour."}
  - interval: 15s
    input_series:
      - {series: "raft_log_index_committed{job='kv',instance='a'}", values: 0x20 20000x40}
      - {series: "raft_log_index_applied{job='kv',instance='a'}", values: 0x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftMachineSlow}
      - eval_time: 12m
        alertname: RaftMachineSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "The state machine of a is slow, or far behind."}
  - interval: 15s
    input_series:
      - {series: "raft_slow_calls_total{job='kv',instance='a',kind='query',name='report'}", values: 0x20 4x40}
      - {series: "raft_slow_calls_total{job='kv',instance='b',kind='query',name='report'}", values: 0x30 4x30}
      - {series: "raft_slow_calls_total{job='kv',instance='a',kind='operation',name='order'}", values: 0x20 1x40}
      - {series: "raft_call_running_seconds{job='kv',instance='a',kind='operation',name='order'}", values: 5x20 15+15x40}
    alert_rule_test:
      - {eval_time: 6m, alertname: RaftCallsSlow}
      - eval_time: 12m
        alertname: RaftCallsSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, kind: query, name: report}
            exp_annotations: {summary: "The query report of kv is often slow: run raftctl top."}
      - {eval_time: 5m, alertname: RaftCallStuck}
      - eval_time: 12m
        alertname: RaftCallStuck
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, kind: operation, name: order}
            exp_annotations: {summary: "The operation order has run for over a minute at a."}
  - interval: 15s
    input_series:
      - {series: "raft_repairs_waiting{job='kv',instance='a'}", values: 1x20 0x400}
      - {series: "raft_repairs_total{job='kv',instance='a'}", values: 0x20 1x400}
    alert_rule_test:
      - eval_time: 3m
        alertname: RaftRepairWaiting
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a}
            exp_annotations: {summary: "a has corrupt data that no peer supplies; see its log."}
      - {eval_time: 3m, alertname: RaftDataRepaired}
      - {eval_time: 10m, alertname: RaftRepairWaiting}
      - eval_time: 10m
        alertname: RaftDataRepaired
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "a has repaired corrupt data; check its disk."}
      - {eval_time: 70m, alertname: RaftDataRepaired}
  - interval: 15s
    input_series:
      - {series: "raft_idempotency_keys_used_percent{job='kv',instance='a'}", values: 50x20 90x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftKeysNearlyFull}
      - eval_time: 12m
        alertname: RaftKeysNearlyFull
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "a has over 80% of the idempotency keys that it may keep."}
  - interval: 15s
    input_series:
      - {series: "raft_groups_troubled{job='kv',instance='a'}", values: 0x20 1x150}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftGroupsTroubled}
      - eval_time: 40m
        alertname: RaftGroupsTroubled
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a}
            exp_annotations: {summary: "a knows groups with a problem: run raftctl groups."}
  # The archive of a stops after ten minutes; that of b is written every five minutes.
  - interval: 1m
    input_series:
      - {series: "raft_archive_age_seconds{job='kv',instance='a'}", values: 8x10 68+60x20}
      - {series: "raft_archive_interval_seconds{job='kv',instance='a'}", values: 10x31}
      - {series: "raft_archive_age_seconds{job='kv',instance='b'}", values: 600x31}
      - {series: "raft_archive_interval_seconds{job='kv',instance='b'}", values: 300x31}
    alert_rule_test:
      - {eval_time: 12m, alertname: RaftArchiveBehind}
      - eval_time: 15m
        alertname: RaftArchiveBehind
        exp_alerts:
          - exp_labels: {job: kv, instance: a, severity: ticket}
            exp_annotations: {summary: "The archived log of a is behind; see 'raftctl status'."}

  - interval: 1m
    input_series:
      - {series: "raft_server_problem{job='kv',instance='a',kind='backup_failing'}", values: 1x5 0x5 1x20}
    alert_rule_test:
      - {eval_time: 15m, alertname: RaftBackupFailing}
      - eval_time: 25m
        alertname: RaftBackupFailing
        exp_alerts:
          - exp_labels: {job: kv, instance: a, kind: backup_failing, severity: ticket}
            exp_annotations: {summary: "Backups of a fail or were lost; see 'raftctl status'."}

  # Only a takes backups of kv, until the third hour, and c has a wrong clock. The job new never has one.
  - interval: 1m
    input_series:
      - {series: "raft_backup_last_success_timestamp_seconds{job='kv',instance='a'}", values: 0x59 3600x59 7200x200}
      - {series: "raft_backup_last_success_timestamp_seconds{job='kv',instance='b'}", values: 0x320}
      - {series: "raft_backup_last_success_timestamp_seconds{job='kv',instance='c'}", values: 900000x320}
      - {series: "raft_backup_interval_seconds{job='kv',instance='a'}", values: 3600x320}
      - {series: "raft_backup_last_success_timestamp_seconds{job='new',instance='d'}", values: _x270 0x50}
      - {series: "raft_backup_interval_seconds{job='new',instance='d'}", values: _x270 3600x50}
    alert_rule_test:
      - {eval_time: 250m, alertname: RaftBackupOverdue}
      - eval_time: 260m
        alertname: RaftBackupOverdue
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv}
            exp_annotations: {summary: "kv has had no backup for two intervals; see the leader's log."}
      - eval_time: 290m
        alertname: RaftBackupOverdue
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv}
            exp_annotations: {summary: "kv has had no backup for two intervals; see the leader's log."}
          - exp_labels: {severity: ticket, job: new}
            exp_annotations: {summary: "new has had no backup for two intervals; see the leader's log."}

  - interval: 1m
    input_series:
      - {series: "raft_effects_failing{job='kv',instance='a'}", values: 1x10 0x10 3x60}
    alert_rule_test:
      - {eval_time: 40m, alertname: RaftEffectsFailing}
      - eval_time: 60m
        alertname: RaftEffectsFailing
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv}
            exp_annotations: {summary: "Effects of kv keep failing: run raftctl effects."}
  - interval: 1m
    input_series:
      - {series: "raft_effects_held{job='kv',instance='a'}", values: 1x10 0x10 1x60}
    alert_rule_test:
      - {eval_time: 40m, alertname: RaftEffectsHeld}
      - eval_time: 60m
        alertname: RaftEffectsHeld
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv}
            exp_annotations: {summary: "Effects of kv are paused or restored: run raftctl effects resume."}
  - interval: 1m
    input_series:
      - {series: "raft_timers_failing{job='kv',instance='a'}", values: 1x5 0x10 3x60}
    alert_rule_test:
      - {eval_time: 20m, alertname: RaftTimersFailing}
      - eval_time: 30m
        alertname: RaftTimersFailing
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv}
            exp_annotations: {summary: "Timers of kv keep failing: run raftctl timers."}
  - interval: 15s
    input_series:
      - {series: "raft_writes_failed_total{job='kv',instance='a',reason='overloaded'}", values: 0x20 0+5x40}
      - {series: "raft_writes_committed_total{job='kv',instance='a'}", values: 0+200x60}
      - {series: "raft_writes_committed_total{job='kv',instance='b'}", values: 0x60}
      - {series: "raft_writes_failed_total{job='kv',instance='a',reason='unavailable'}", values: 0+1x60}
      - {series: "raft_writes_failed_total{job='kv',instance='a',reason='quota'}", values: 0+5x60}
      - {series: "raft_ready{job='kv',instance='a'}", values: 1x60}
      - {series: "raft_writes_failed_total{job='kv',instance='b',reason='unavailable'}", values: 0+5x60}
      - {series: "raft_ready{job='kv',instance='b'}", values: 0x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftWritesFailing}
      - eval_time: 12m
        alertname: RaftWritesFailing
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a, reason: overloaded}
            exp_annotations: {summary: "Writes at a fail as overloaded: run raftctl status."}
  - interval: 15s
    input_series:
      - {series: "raft_server_problem{job='kv',instance='a',kind='slow_commits'}", values: _x21 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftWritesSlow}
      - eval_time: 12m
        alertname: RaftWritesSlow
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a, kind: slow_commits}
            exp_annotations: {summary: "Commits at a are slow: run raftctl status."}
  - interval: 15s
    input_series:
      - {series: "raft_server_problem{job='kv',instance='a',kind='slow_disk'}", values: _x21 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftDiskSlow}
      - eval_time: 12m
        alertname: RaftDiskSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, kind: slow_disk}
            exp_annotations: {summary: "The disk of a takes over 100 ms for most syncs."}
  - interval: 15s
    input_series:
      - {series: "raft_server_problem{job='kv',instance='a',kind='quota'}", values: _x21 1x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftQuotaReached}
      - eval_time: 12m
        alertname: RaftQuotaReached
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, kind: quota}
            exp_annotations: {summary: "a rejects writes at a quota: run raftctl status."}
  - interval: 15s
    input_series:
      - {series: "raft_server_problem{job='kv',instance='a',kind='placement'}", values: 1x200}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftPlacementRisky}
      - eval_time: 40m
        alertname: RaftPlacementRisky
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv}
            exp_annotations: {summary: "The zones or replicas of kv are badly placed: run raftctl status."}
  - interval: 15s
    input_series:
      - {series: "raft_groups_problems{job='kv',instance='a',kind='paused'}", values: 0x20 2x40}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftApplyPaused}
      - eval_time: 12m
        alertname: RaftApplyPaused
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, instance: a, kind: paused}
            exp_annotations: {summary: "a has paused applying, and needs a newer build."}
  - interval: 15s
    input_series:
      - {series: "raft_groups_unavailable{job='kv',instance='a'}", values: 0x20 2x40}
      - {series: "raft_groups_unavailable{job='kv',instance='b'}", values: 9x60}
      - {series: "raft_leader_known{job='kv',instance='b'}", values: 0x60}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftGroupsUnavailable}
      - eval_time: 12m
        alertname: RaftGroupsUnavailable
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a}
            exp_annotations: {summary: "a knows groups that take no writes: run raftctl groups."}
  # Prometheus' default of a scrape each minute. The fault of a lasts, and that of b is a single burst.
  - interval: 1m
    input_series:
      - {series: "raft_writes_refused_total{job='kv',instance='a'}", values: 0x5 60+60x15}
      - {series: "raft_writes_failed_total{job='kv',instance='a',reason='overloaded'}", values: 0x5 60+60x15}
      - {series: "raft_writes_failed_total{job='kv',instance='a',reason='unavailable'}", values: 0+1x21}
      - {series: "raft_slow_calls_total{job='kv',instance='a',kind='query',name='report'}", values: 0x5 2+2x15}
      - {series: "raft_writes_committed_total{job='kv',instance='a'}", values: 0+600x21}
      - {series: "raft_quorum_contact{job='kv',instance='a'}", values: 1x21}
      - {series: "raft_ready{job='kv',instance='a'}", values: 1x21}
      - {series: "raft_writes_refused_total{job='other',instance='b'}", values: 0x5 600x15}
      - {series: "raft_writes_failed_total{job='other',instance='b',reason='overloaded'}", values: 0x5 600x15}
      - {series: "raft_writes_committed_total{job='other',instance='b'}", values: 0+600x21}
      - {series: "raft_quorum_contact{job='other',instance='b'}", values: 1x21}
      - {series: "raft_ready{job='other',instance='b'}", values: 1x21}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftWritesRejected}
      - eval_time: 8m30s
        alertname: RaftWritesRejected
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a}
            exp_annotations: {summary: "The leader a rejects writes."}
      - {eval_time: 5m, alertname: RaftWritesFailing}
      - eval_time: 8m30s
        alertname: RaftWritesFailing
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a, reason: overloaded}
            exp_annotations: {summary: "Writes at a fail as overloaded: run raftctl status."}
      - {eval_time: 5m, alertname: RaftOverloaded}
      - eval_time: 11m30s
        alertname: RaftOverloaded
        exp_alerts:
          - exp_labels: {severity: page, job: kv, instance: a, reason: overloaded}
            exp_annotations: {summary: "a rejects writes for overload: run raftctl status."}
      - {eval_time: 5m, alertname: RaftCallsSlow}
      - eval_time: 11m30s
        alertname: RaftCallsSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: kv, kind: query, name: report}
            exp_annotations: {summary: "The query report of kv is often slow: run raftctl top."}
