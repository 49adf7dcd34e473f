# Alert rules for Prometheus; list this file under `rule_files`. Each cluster must be a job of its own.
# The severity `page` means that writes fail or data is at risk; `ticket` can wait for working hours.
# The rules suit scrapes that are up to a minute apart, which is Prometheus' default.
groups:
  - name: raft-page
    rules:
      # This needs no `up`, which vanishes with the pods. Silence it for a day when you retire a cluster.
      - alert: RaftClusterDown
        expr: count by (job) (last_over_time(raft_ready[1d])) unless count by (job) (raft_ready)
        for: 1m
        labels: {severity: page}
        annotations: {summary: "No server of {{ $labels.job }} reports its metrics."}
      - alert: RaftNoLeader
        expr: count by (job) (raft_ready) unless max by (job) (raft_quorum_contact) == 1
        for: 30s
        labels: {severity: page}
        annotations: {summary: "No server of {{ $labels.job }} leads a majority."}
      # With a scrape each minute, the rate of one minute has no value, so these rules then take the last two samples.
      # The rate of five minutes would outlast `for`, and page for a single failure.
      - alert: RaftWritesRejected
        expr: >
          (rate(raft_writes_refused_total[1m]) or irate(raft_writes_refused_total[5m])) > 0
          and raft_quorum_contact == 1
        for: 2m
        labels: {severity: page}
        annotations: {summary: "The leader {{ $labels.instance }} rejects writes."}
      - alert: RaftWritesFailing
        expr: >
          (rate(raft_writes_failed_total{reason!="quota"}[1m]) or irate(raft_writes_failed_total{reason!="quota"}[5m]))
          > on (job) group_left
          0.01 * sum by (job) (rate(raft_writes_committed_total[1m]) or irate(raft_writes_committed_total[5m]))
          and ignoring (reason) raft_ready == 1
        for: 2m
        labels: {severity: page}
        annotations: {summary: "Writes at {{ $labels.instance }} fail as {{ $labels.reason }}: run raftctl status."}
      - alert: RaftWritesSlow
        expr: raft_server_problem{kind="slow_commits"} > 0
        for: 2m
        labels: {severity: page}
        annotations: {summary: "Commits at {{ $labels.instance }} are slow: run raftctl status."}
      - alert: RaftOverloaded
        expr: >
          (rate(raft_writes_failed_total{reason="overloaded"}[1m])
          or irate(raft_writes_failed_total{reason="overloaded"}[5m])) > 0
        for: 5m
        labels: {severity: page}
        annotations: {summary: "{{ $labels.instance }} rejects writes for overload: run raftctl status."}
      # This always fires for a cluster or group with fewer than three voters; remove it for those.
      - alert: RaftNoFaultTolerance
        expr: min by (job) (raft_failures_tolerated) == 0
        for: 5m
        labels: {severity: page}
        annotations: {summary: "One more failure stops {{ $labels.job }}, or one of its groups."}
      # A host that is cut off cannot judge the groups.
      - alert: RaftGroupsUnavailable
        expr: raft_groups_unavailable > 0 unless raft_leader_known == 0
        for: 1m
        labels: {severity: page}
        annotations: {summary: "{{ $labels.instance }} knows groups that take no writes: run raftctl groups."}
      - alert: RaftDiskFull
        expr: raft_disk_short > 0
        labels: {severity: page}
        annotations: {summary: "The disk of {{ $labels.instance }} is nearly full."}
      - alert: RaftReplicasDiverged
        expr: raft_states_diverging > 0 or ignoring (kind) raft_groups_problems{kind="diverged"} > 0
        labels: {severity: page}
        annotations: {summary: "{{ $labels.instance }} has found replicas whose states differ."}
      - alert: RaftRepairWaiting
        expr: raft_repairs_waiting > 0
        for: 1m
        labels: {severity: page}
        annotations: {summary: "{{ $labels.instance }} has corrupt data that no peer supplies; see its log."}
  - name: raft-ticket
    rules:
      - alert: RaftServerDown
        expr: raft_peer_acknowledged_age_milliseconds > 2000
        for: 1m
        labels: {severity: ticket}
        annotations: {summary: "Server {{ $labels.peer }} does not respond to the leader {{ $labels.instance }}."}
      - alert: RaftServerNotReady
        expr: raft_ready == 0
        for: 5m
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.instance }} is not ready; its readiness probe says why."}
      - alert: RaftServerPartitioned
        expr: raft_leader_known == 0
        for: 30s
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.instance }} has no contact with a leader."}
      - alert: RaftApplyPaused
        expr: raft_apply_paused == 1 or ignoring (kind) raft_groups_problems{kind="paused"} > 0
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.instance }} has paused applying, and needs a newer build."}
      - alert: RaftClockSkewed
        expr: abs(raft_clock_skew_seconds)
        labels: {severity: ticket}
        annotations: {summary: "The clock of server {{ $labels.node }} is off."}
      - alert: RaftDataLost
        expr: raft_peer_replaced == 1
        for: 1m
        labels: {severity: ticket}
        annotations: {summary: "Server {{ $labels.peer }} has lost its data, and has not rejoined."}
      - alert: RaftReplicationFailing
        expr: raft_peer_trouble == 1
        for: 1m
        labels: {severity: ticket}
        annotations: {summary: "Replication to server {{ $labels.peer }} fails."}
      - alert: RaftFollowerLagging
        expr: raft_peer_lag > 10000
        for: 5m
        labels: {severity: ticket}
        annotations: {summary: "Server {{ $labels.peer }} lacks more than 10,000 entries."}
      - alert: RaftDiskFilling
        expr: >
          raft_server_problem{kind="disk_filling"} > 0
          or ignoring (kind) predict_linear(raft_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: {severity: ticket}
        annotations: {summary: "The disk of {{ $labels.instance }} has little space left, or will be full within a day."}
      - alert: RaftDiskStalled
        expr: raft_disk_stalled_milliseconds > 0
        labels: {severity: ticket}
        annotations: {summary: "The disk of {{ $labels.instance }} has stalled."}
      - alert: RaftDiskSlow
        expr: raft_server_problem{kind="slow_disk"} > 0
        for: 2m
        labels: {severity: ticket}
        annotations: {summary: "The disk of {{ $labels.instance }} takes over 100 ms for most syncs."}
      - alert: RaftQuotaReached
        expr: raft_server_problem{kind="quota"} > 0
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.instance }} rejects writes at a quota: run raftctl status."}
      - alert: RaftPlacementRisky
        expr: max by (job) (raft_server_problem{kind="placement"}) > 0
        for: 30m
        labels: {severity: ticket}
        annotations: {summary: "The zones or replicas of {{ $labels.job }} are badly placed: run raftctl status."}
      - alert: RaftCertificateFailing
        expr: raft_certificate_expiry_seconds < 7 * 86400 or raft_certificate_trouble == 1
        labels: {severity: ticket}
        annotations: {summary: "The certificate of {{ $labels.instance }} expires within a week, or is unusable."}
      - alert: RaftFrequentElections
        expr: max by (job) (raft_term - raft_term offset 1h) > 3
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.job }} has had more than three elections in an hour."}
      - alert: RaftMachineSlow
        expr: >
          raft_log_index_committed - raft_log_index_applied > 10000
          or ignoring (kind) raft_server_problem{kind="slow_machine"} > 0
        for: 1m
        labels: {severity: ticket}
        annotations: {summary: "The state machine of {{ $labels.instance }} is slow, or far behind."}
      - alert: RaftCallsSlow
        expr: sum by (job, kind, name) (increase(raft_slow_calls_total[15m])) > 5
        labels: {severity: ticket}
        annotations: {summary: "The {{ $labels.kind }} {{ $labels.name }} of {{ $labels.job }} is often slow: run raftctl top."}
      - alert: RaftCallStuck
        expr: raft_call_running_seconds > 60
        labels: {severity: ticket}
        annotations: {summary: "The {{ $labels.kind }} {{ $labels.name }} has run for over a minute at {{ $labels.instance }}."}
      # Most repairs precede the first scrape, so the rule also takes counters that are new.
      - alert: RaftDataRepaired
        expr: raft_repairs_total > 0 unless raft_repairs_total == raft_repairs_total offset 1h
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.instance }} has repaired corrupt data; check its disk."}
      - alert: RaftKeysNearlyFull
        expr: raft_idempotency_keys_used_percent > 80
        for: 5m
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.instance }} has over 80% of the idempotency keys that it may keep."}
      - alert: RaftArchiveBehind
        expr: raft_archive_age_seconds > 60 + 3 * raft_archive_interval_seconds
        for: 2m
        labels: {severity: ticket}
        annotations: {summary: "The archived log of {{ $labels.instance }} is behind; see 'raftctl status'."}
      # A new backup hides from the next rule that the older ones have vanished.
      - alert: RaftBackupFailing
        expr: raft_server_problem{kind="backup_failing"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations: {summary: "Backups of {{ $labels.instance }} fail or were lost; see 'raftctl status'."}
      # Only for clusters with scheduled backups. A time in the future is that of a wrong clock.
      - alert: RaftBackupOverdue
        expr: >
          time() - max by (job) (raft_backup_last_success_timestamp_seconds < time() + 600)
          > 2 * max by (job) (raft_backup_interval_seconds)
        for: 15m
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.job }} has had no backup for two intervals; see the leader's log."}
      - alert: RaftTimersFailing
        expr: max by (job) (raft_timers_failing) > 0
        for: 10m
        labels: {severity: ticket}
        annotations: {summary: "Timers of {{ $labels.job }} keep failing: run raftctl timers."}
      # Writes are rejected once ServerOptions.effectCountMax effects are pending.
      - alert: RaftEffectsFailing
        expr: max by (job) (raft_effects_failing) > 0
        for: 30m
        labels: {severity: ticket}
        annotations: {summary: "Effects of {{ $labels.job }} keep failing: run raftctl effects."}
      - alert: RaftEffectsHeld
        expr: max by (job) (raft_effects_held) > 0
        for: 30m
        labels: {severity: ticket}
        annotations: {summary: "Effects of {{ $labels.job }} are paused or restored: run raftctl effects resume."}
      - alert: RaftGroupsTroubled
        expr: raft_groups_troubled > 0
        for: 30m
        labels: {severity: ticket}
        annotations: {summary: "{{ $labels.instance }} knows groups with a problem: run raftctl groups."}
