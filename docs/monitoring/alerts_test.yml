# Run it with `promtool test rules docs/monitoring/alerts_test.yml`.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a scheduler ends, and nobody takes over for five minutes
    interval: 1m
    input_series:
      - {series: 'up{job="aurora",instance="a"}', values: '1 1 0x20'}
      - {series: 'up{job="aurora",instance="b"}', values: '1x22'}
      - {series: 'aurora_lifecycle_state{state="ACTIVE",instance="a"}', values: '1 1 stale'}
      - {series: 'aurora_lifecycle_state{state="ACTIVE",instance="b"}', values: '0x6 1x15'}
    alert_rule_test:
      - {eval_time: 1m, alertname: AuroraNoLeader}
      - eval_time: 5m
        alertname: AuroraNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "There is no leader. Tasks keep running, but none is started or replaced."}
      - {eval_time: 10m, alertname: AuroraNoLeader}
      - eval_time: 10m
        alertname: AuroraSchedulerDown
        exp_alerts:
          - exp_labels: {severity: warning, job: aurora, instance: a}
            exp_annotations: {summary: "The scheduler a does not respond."}

  - name: the leader loses Mesos, and a standby loses its peers and ZooKeeper
    interval: 1m
    input_series:
      - {series: 'aurora_lifecycle_state{state="ACTIVE",instance="a"}', values: '1x9'}
      - {series: 'aurora_lifecycle_state{state="ACTIVE",instance="b"}', values: '0x9'}
      - {series: 'aurora_framework_registered{instance="a"}', values: '1x3 0x5'}
      - {series: 'aurora_framework_registered{instance="b"}', values: '0x9'}
      - {series: 'aurora_log_quorum_reachable{instance="b"}', values: '1x3 0x5'}
      - {series: 'aurora_zookeeper_state{state="CONNECTED",instance="b"}', values: '0x9'}
      - {series: 'aurora_zookeeper_state{state="RECONNECTED",instance="b"}', values: '1x3 0x5'}
    alert_rule_test:
      - {eval_time: 3m, alertname: AuroraMesosUnreachable}
      - {eval_time: 3m, alertname: AuroraSchedulerCutOff}
      - {eval_time: 3m, alertname: AuroraZooKeeperUnreachable}
      - eval_time: 7m
        alertname: AuroraMesosUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The leader a is not registered with Mesos, and starts no tasks."}
      - eval_time: 7m
        alertname: AuroraSchedulerCutOff
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations: {summary: "b does not reach a quorum of schedulers, and cannot lead."}
      - eval_time: 7m
        alertname: AuroraZooKeeperUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations: {summary: "b does not reach ZooKeeper, and cannot be elected."}

  - name: the last scheduler ends
    interval: 1m
    input_series:
      - {series: 'aurora_lifecycle_state{state="ACTIVE",instance="a"}', values: '1 1 stale'}
    alert_rule_test:
      - eval_time: 5m
        alertname: AuroraNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "There is no leader. Tasks keep running, but none is started or replaced."}

  - name: tasks that wait for a few minutes are normal, those that wait for long are not
    interval: 1m
    input_series:
      - {series: 'aurora_tasks{status="PENDING",instance="a"}', values: '0x10 3x40'}
    alert_rule_test:
      - {eval_time: 30m, alertname: AuroraTasksPending}
      - eval_time: 50m
        alertname: AuroraTasksPending
        exp_alerts:
          - exp_labels: {severity: warning, status: PENDING, instance: a}
            exp_annotations: {summary: "3 tasks are pending, and some have been for half an hour. /pendingtasks says why."}

  - name: a slow disk
    interval: 1m
    input_series:
      - {series: 'aurora_log_commit_duration_seconds_bucket{instance="a",le="0.5"}', values: '0+100x30'}
      - {series: 'aurora_log_commit_duration_seconds_bucket{instance="a",le="1"}', values: '0+200x30'}
      - {series: 'aurora_log_commit_duration_seconds_bucket{instance="a",le="+Inf"}', values: '0+200x30'}
      - {series: 'aurora_log_commit_duration_seconds_bucket{instance="b",le="0.5"}', values: '0+200x30'}
      - {series: 'aurora_log_commit_duration_seconds_bucket{instance="b",le="+Inf"}', values: '0+200x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraLogSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "a: the 99th percentile of log writes is 990ms. Is the disk busy?"}

  - name: everything is well
    interval: 1m
    input_series:
      - {series: 'up{job="aurora",instance="a"}', values: '1x60'}
      - {series: 'aurora_lifecycle_state{state="ACTIVE",instance="a"}', values: '1x60'}
      - {series: 'aurora_mass_failure_waiting_tasks{instance="a"}', values: '0x60'}
      - {series: 'aurora_log_operation_errors_total{instance="a",operation="append"}', values: '3x60'}
      - {series: 'aurora_log_lag_positions{instance="a"}', values: '0 5000 0x58'}
      - {series: 'aurora_backups_total{instance="a",result="failure"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 60m, alertname: AuroraNoLeader}
      - {eval_time: 60m, alertname: AuroraSchedulerDown}
      - {eval_time: 60m, alertname: AuroraMassFailure}
      - {eval_time: 60m, alertname: AuroraLogErrors}
      - {eval_time: 5m, alertname: AuroraLogLags}
      - {eval_time: 60m, alertname: AuroraBackupFailed}
  - interval: 1m
    input_series:
      - {series: 'aurora_log_replica_faults_total{instance="a",kind="corrupt"}', values: 1x5}
      - {series: 'aurora_log_replica_faults_total{instance="a",kind="torn"}', values: 1x5}
    alert_rule_test:
      - eval_time: 2m
        alertname: AuroraReplicaFault
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, kind: corrupt}
            exp_annotations: {summary: "a has found a fault of its log replica (corrupt); check its disk."}
  - name: a crash loop is one alert through a failover, and a brief one is none
    interval: 1m
    input_series:
      - series: 'aurora_job_problem{kind="job_crashing",role="shop",environment="prod",job_name="web",instance="a"}'
        values: '1x9 stale'
      - series: 'aurora_job_problem{kind="job_crashing",role="shop",environment="prod",job_name="web",instance="b"}'
        values: '_x12 1x8 stale'
      - series: 'aurora_job_problem{kind="job_crashing",role="shop",environment="prod",job_name="brief",instance="a"}'
        values: '_x8 1 stale'
    alert_rule_test:
      - eval_time: 11m
        alertname: AuroraJobCrashing
        exp_alerts: &crashing
          - exp_labels: {severity: warning, kind: job_crashing, role: shop, environment: prod, job_name: web}
            exp_annotations: {summary: shop/prod/web keeps crashing.}
      - {eval_time: 13m, alertname: AuroraJobCrashing, exp_alerts: *crashing}
      - {eval_time: 25m, alertname: AuroraJobCrashing}
