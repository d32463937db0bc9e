# Alert rules for Prometheus, explained in docs/monitoring.md. They expect the schedulers in a scrape job "aurora".
groups:
  - name: aurora
    rules:
      - alert: AuroraSchedulerDown
        expr: up{job="aurora"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The scheduler {{ $labels.instance }} does not respond.
      - alert: AuroraNoLeader
        expr: (sum(aurora_lifecycle_state{state="ACTIVE"}) or vector(0)) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: There is no leader. Tasks keep running, but none is started or replaced.
      - alert: AuroraSchedulerCutOff
        expr: aurora_log_quorum_reachable == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach a quorum of schedulers, and cannot lead."
      - alert: AuroraMesosUnreachable
        expr: aurora_framework_registered == 0 and on (instance) aurora_lifecycle_state{state="ACTIVE"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The leader {{ $labels.instance }} is not registered with Mesos, and starts no tasks."
      - alert: AuroraZooKeeperUnreachable
        expr: sum by (instance) (aurora_zookeeper_state{state=~"CONNECTED|RECONNECTED"}) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach ZooKeeper, and cannot be elected."
      - alert: AuroraMassFailure
        expr: aurora_mass_failure_waiting_tasks > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} tasks are held by the mass-failure circuit breaker. See /massfailure."
      - alert: AuroraTasksPending
        expr: aurora_tasks{status="PENDING"} > 0 and min_over_time(aurora_tasks{status="PENDING"}[30m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tasks are pending, and some have been for half an hour. /pendingtasks says why."
      - alert: AuroraTasksLost
        expr: sum(increase(aurora_tasks_lost_total[10m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} tasks were lost within ten minutes."
      - alert: AuroraAgentsResting
        expr: aurora_resting_agents > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} agents are quarantined because tasks fail on them at startup."
      - alert: AuroraLogErrors
        expr: sum by (instance) (increase(aurora_log_operation_errors_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: operations of the replicated log fail."
      - alert: AuroraLogSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(aurora_log_commit_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the 99th percentile of log writes is {{ $value | humanizeDuration }}. Is the disk busy?"
      - alert: AuroraLogLags
        expr: min_over_time(aurora_log_lag_positions[10m]) > 1000
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} log positions behind, which would delay a failover."
      - alert: AuroraLoopSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(aurora_loop_pass_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} responds slowly: its event loop is busy for {{ $value | humanizeDuration }} at a time."
      - alert: AuroraReplicaFault
        expr: aurora_log_replica_faults_total{kind!="torn"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a fault of its log replica ({{ $labels.kind }}); check its disk."
      - alert: AuroraQuorumFlagOutdated
        expr: aurora_log_quorum_flag_outdated > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs with an outdated -native_log_quorum_size; set the size that `aurora_admin replica list` shows, and restart it."
      - alert: AuroraBackupFailed
        expr: increase(aurora_backups_total{result="failure"}[2h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a backup could not be written."
      - alert: AuroraFilesOpen
        expr: process_open_fds{job="aurora"} / process_max_fds{job="aurora"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of open files."
  # The leader's list of problems: docs/reference/monitoring.md. These alerts have no label "instance", and look three
  # minutes back, so that a failover neither ends nor repeats them. "for" includes those minutes.
  - name: aurora-problems
    rules:
      - alert: AuroraJobCrashing
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="job_crashing"}[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} keeps crashing."
      - alert: AuroraJobUnavailable
        expr: max without (instance) (max_over_time(aurora_job_problem{kind=~"job_unavailable|job_pending"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} lacks instances ({{ $labels.kind }})."
      - alert: AuroraJobFailingRequests
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="job_failing_requests"}[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Many requests for {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} get a status of 5xx."
      - alert: AuroraJobUnreachable
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="job_unreachable"}[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An edge cannot connect to {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }}. See `aurora status`."
      - alert: AuroraJobOutOfMemory
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="job_out_of_memory"}[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A process of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} was killed for memory. See `aurora status`."
      - alert: AuroraJobBlocked
        expr: max without (instance) (max_over_time(aurora_job_problem{kind=~"successor_blocked|update_stuck|lock_wait"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Instances of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} cannot be replaced ({{ $labels.kind }})."
      - alert: AuroraRouteLocked
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="route_locked"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No visitor can log in to a route of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }}."
      - alert: AuroraJobExposed
        expr: max without (instance) (max_over_time(aurora_job_problem{kind=~"route_undecided|user_shared"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} is more open than it may seem ({{ $labels.kind }})."
      - alert: AuroraCertificateFailing
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="certificate_failing"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A host of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} gets no new certificate."
      - alert: AuroraJobConcentrated
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="job_concentrated"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "All instances of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} run on one agent or in one rack."
      - alert: AuroraVolumeBackup
        expr: max without (instance) (max_over_time(aurora_job_problem{kind=~"volume_backup_failing|volume_backup_overdue|volume_backup_ended|volume_backup_shrunk"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A volume of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} lacks a good off-site copy ({{ $labels.kind }})."
      - alert: AuroraVolumeProblem
        expr: max without (instance) (max_over_time(aurora_job_problem{kind=~"volume_nearly_full|volume_not_grown"}[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A volume of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} is too small ({{ $labels.kind }})."
      - alert: AuroraRunFailed
        expr: max without (instance) (max_over_time(aurora_job_problem{kind=~"run_failed|run_overdue"}[3m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A run of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} has failed or is overdue ({{ $labels.kind }})."
      - alert: AuroraReleaseFailed
        expr: max without (instance) (max_over_time(aurora_job_problem{kind=~"release_failed|destruction_failed|image_gone"}[3m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A release of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} has failed, or lost its image."
      - alert: AuroraUpdateFailed
        expr: max without (instance) (max_over_time(aurora_job_problem{kind="update_failed"}[3m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "An update of {{ $labels.role }}/{{ $labels.environment }}/{{ $labels.job_name }} has failed."
      - alert: AuroraAgentProblem
        expr: max without (instance) (max_over_time(aurora_host_problem{kind=~"launches_failing|agent_suspect|agent_lost|agent_disk_nearly_full|agent_notice|drain_stuck"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The agent {{ $labels.host }} has the problem {{ $labels.kind }}. See `aurora status`."
      - alert: AuroraSchedulerProblem
        expr: max without (instance) (max_over_time(aurora_host_problem{kind=~"secrets_unreadable|certificate_expired|certificate_expiring|rotation_unfinished|disk_nearly_full"}[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The scheduler {{ $labels.host }} has the problem {{ $labels.kind }}. See `aurora status`."
      - alert: AuroraClusterProblem
        expr: max without (instance) (max_over_time(aurora_problems{kind=~"earlier_framework|data_disk_missing|data_awaited|scheduler_missing|zookeeper_missing|master_missing|settings_differ|edge_missing|backup_failing|backup_overdue|backup_corrupt|offsite_failing|offsite_overdue|offsite_rival|offsite_ended|offsite_shrunk|offsite_password|offsite_cleanup_failing|snapshot_failing|log_nearly_full|edge_behind|edge_full|addresses_behind|addresses_missing|name_misleads|mesos_certificate|token_expiring|token_orphaned|notify_failing"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has the problem {{ $labels.kind }}. See `aurora status`."
      - alert: AuroraNoUsableAgent
        expr: max without (instance) (max_over_time(aurora_problems{kind="no_usable_agent"}[3m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No agent can take a task. See `aurora status`."
      - alert: AuroraDockerDown
        expr: max without (instance) (max_over_time(aurora_problems{kind="docker_down"}[3m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Docker or containerd is not responding. See `aurora status`."
      - alert: AuroraManyProblems
        expr: max without (instance) (max_over_time(aurora_problems[3m])) > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "There are {{ $value }} problems of the kind {{ $labels.kind }}; only 100 have an alert of their own."
