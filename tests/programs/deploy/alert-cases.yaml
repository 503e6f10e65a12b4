# For `promtool test rules`. Each alert must fire for the instance "bad" and not for "good". The clock starts at 0.
rule_files: [../../../deploy/monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="holdfast",instance="bad"}', values: 0x60}
      - {series: 'up{job="holdfast",instance="good"}', values: 1x58 0 0}
    alert_rule_test:
      - alertname: HoldfastDown
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical, job: holdfast}
            exp_annotations:
              summary: Prometheus cannot scrape the node.
  - interval: 1m
    input_series:
      - {series: 'holdfast_deliveries_failed_total{instance="bad"}', values: 0+9x60}
      - {series: 'holdfast_deliveries_total{instance="bad"}', values: 0+1x60}
      - {series: 'holdfast_deliveries_failed_total{instance="good"}', values: 0+1x60}
      - {series: 'holdfast_deliveries_total{instance="good"}', values: 0+9x60}
    alert_rule_test:
      - alertname: HoldfastDeliveriesFailing
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: Most deliveries fail.
  - interval: 1m
    input_series:
      - {series: 'holdfast_engine_disk_full_refusals_total{instance="bad"}', values: 0x55 3x4}
      - {series: 'holdfast_engine_disk_full_refusals_total{instance="good"}', values: 0 3x59}
    alert_rule_test:
      - alertname: HoldfastDiskFull
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: The node refuses writes because its disk is full.
  - interval: 1m
    input_series:
      - {series: 'holdfast_rows_lost_total{instance="bad"}', values: 0x60}
      - {series: 'holdfast_contents_missing_total{instance="bad"}', values: 0x30 1x29}
      - {series: 'holdfast_rows_lost_total{instance="good"}', values: 2x60}
      - {series: 'holdfast_contents_missing_total{instance="good"}', values: 0x60}
    alert_rule_test:
      - alertname: HoldfastMailDamaged
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: Stored mail is damaged or missing.
  - interval: 1m
    input_series:
      - {series: 'holdfast_certificate_end_seconds{instance="bad"}', values: 80000x60}
      - {series: 'holdfast_certificate_end_seconds{instance="good"}', values: 200000x60}
    alert_rule_test:
      - alertname: HoldfastCertificateExpiring
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: A server certificate expires within a day.
  - interval: 1m
    input_series:
      - {series: 'holdfast_mail_probe_age_seconds{instance="bad"}', values: 0+60x60}
      - {series: 'holdfast_mail_probe_age_seconds{instance="good"}', values: 120x60}
    alert_rule_test:
      - alertname: HoldfastMailProbeFailing
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: The mail-to-self check has not succeeded for 15 minutes.
  - interval: 1m
    input_series:
      - {series: 'holdfast_data_centres_unreachable{instance="bad"}', values: 1x60}
      - {series: 'holdfast_data_centres_unreachable{instance="good"}', values: 0x57 1x2}
    alert_rule_test:
      - alertname: HoldfastDataCentreUnreachable
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: A data centre does not respond.
  - interval: 1m
    input_series:
      - {series: 'holdfast_certificate_end_seconds{instance="bad"}', values: 1000000x60}
      - {series: 'holdfast_certificate_end_seconds{instance="good"}', values: 2000000x60}
    alert_rule_test:
      - alertname: HoldfastCertificateNotRenewed
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: A server certificate expires within two weeks.
  - interval: 1m
    input_series:
      - {series: 'holdfast_disk_free_bytes{instance="bad"}', values: 9x60}
      - {series: 'holdfast_disk_size_bytes{instance="bad"}', values: 100x60}
      - {series: 'holdfast_disk_free_bytes{instance="good"}', values: 11x60}
      - {series: 'holdfast_disk_size_bytes{instance="good"}', values: 100x60}
    alert_rule_test:
      - alertname: HoldfastDiskLow
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: Less than 10% of the data directory's disk is free.
  - interval: 1m
    input_series:
      - {series: 'holdfast_backup_age_seconds{instance="bad"}', values: 180000x60}
      - {series: 'holdfast_backup_age_seconds{instance="good"}', values: -1x60}
    alert_rule_test:
      - alertname: HoldfastBackupOld
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: The last backup is more than two days old.
  - interval: 1m
    input_series:
      - {series: 'holdfast_ledger_entries{instance="bad"}', values: 2x60}
      - {series: 'holdfast_ledger_entries{instance="good"}', values: 0x55 2x4}
    alert_rule_test:
      - alertname: HoldfastUncertainCommits
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: The store does not confirm commits.
  - interval: 1m
    input_series:
      - {series: 'holdfast_cassandra_repaired_microseconds{job="bad",instance="bad"}', values: -700000000000x60}
      - {series: 'holdfast_cassandra_repaired_microseconds{job="good",instance="good"}', values: -600000000000x60}
    alert_rule_test:
      - alertname: HoldfastCassandraRepairOverdue
        eval_time: 1h
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: The keyspace has had no full repair for eight days.
  - interval: 1m
    input_series:
      - {series: 'holdfast_queue_overdue{instance="bad"}', values: 1x60}
      - {series: 'holdfast_queue_overdue{instance="good"}', values: 0x60}
    alert_rule_test:
      - alertname: HoldfastQueueOverdue
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: Queued mail is damaged or older than queue.overdue_after.
  - interval: 1m
    input_series:
      - {series: 'holdfast_dead_letters{instance="bad"}', values: 1x60}
      - {series: 'holdfast_dead_letters{instance="good"}', values: 0x60}
    alert_rule_test:
      - alertname: HoldfastDeadLetters
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: Webhook events or index updates failed permanently.
  - interval: 1m
    input_series:
      - {series: 'holdfast_index_lag_seconds_sum{instance="bad"}', values: 0+90x60}
      - {series: 'holdfast_index_lag_seconds_count{instance="bad"}', values: 0+1x60}
      - {series: 'holdfast_index_lag_seconds_sum{instance="good"}', values: 0+30x60}
      - {series: 'holdfast_index_lag_seconds_count{instance="good"}', values: 0+1x60}
    alert_rule_test:
      - alertname: HoldfastIndexLagging
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: The search index lags by more than a minute.
  - interval: 1m
    input_series:
      - {series: 'holdfast_consumer_lag_seconds_sum{instance="bad"}', values: 0+90x60}
      - {series: 'holdfast_consumer_lag_seconds_count{instance="bad"}', values: 0+1x60}
      - {series: 'holdfast_consumer_lag_seconds_sum{instance="good"}', values: 0+30x60}
      - {series: 'holdfast_consumer_lag_seconds_count{instance="good"}', values: 0+1x60}
    alert_rule_test:
      - alertname: HoldfastConsumerLagging
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: An event receiver lags by more than a minute.
  - interval: 1m
    input_series:
      - {series: 'holdfast_consumer_gaps_total{instance="bad"}', values: 0x30 1x29}
      - {series: 'holdfast_consumer_gaps_total{instance="good"}', values: 1x60}
    alert_rule_test:
      - alertname: HoldfastEventsMissed
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: An event receiver missed events.
  - interval: 1m
    input_series:
      - {series: 'holdfast_bus_connected{instance="bad"}', values: 0x60}
      - {series: 'holdfast_bus_connected{instance="good"}', values: 1x55 0x4}
    alert_rule_test:
      - alertname: HoldfastBusDisconnected
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: The node is not connected to RabbitMQ.
  - interval: 1m
    input_series:
      - {series: 'holdfast_tasks_ended_total{state="failed",instance="bad"}', values: 0x30 1x29}
      - {series: 'holdfast_tasks_ended_total{state="done",instance="good"}', values: 0+1x60}
    alert_rule_test:
      - alertname: HoldfastTaskFailed
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning, state: failed}
            exp_annotations:
              summary: A task failed.
  - interval: 1m
    input_series:
      - {series: 'holdfast_engine_write_seconds_sum{instance="bad"}', values: 0+0.2x60}
      - {series: 'holdfast_engine_write_seconds_count{instance="bad"}', values: 0+1x60}
      - {series: 'holdfast_engine_write_seconds_sum{instance="good"}', values: 0+0.05x60}
      - {series: 'holdfast_engine_write_seconds_count{instance="good"}', values: 0+1x60}
    alert_rule_test:
      - alertname: HoldfastSlowWrites
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: Durable writes take more than 100 ms on average.
  - interval: 1m
    input_series:
      - {series: 'holdfast_health_findings{concern="filters",instance="bad"}', values: 1x60}
      - {series: 'holdfast_health_findings{concern="filters",instance="good"}', values: 0x58 1 1}
    alert_rule_test:
      - alertname: HoldfastFilterDown
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical, concern: filters}
            exp_annotations:
              summary: A spam or virus filter is failing, which by default defers all mail.
  - interval: 1m
    input_series:
      - {series: 'holdfast_health_findings{concern="queue",instance="bad"}', values: 1x60}
      - {series: 'holdfast_health_findings{concern="queue",instance="good"}', values: 0x58 1 1}
    alert_rule_test:
      - alertname: HoldfastUnhealthy
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning, concern: queue}
            exp_annotations:
              summary: The health check has a finding; run holdfastctl health.
