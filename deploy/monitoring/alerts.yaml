# Prometheus alert rules for the scrape job "holdfast". See docs/guides/monitoring.md.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        expr: up{job="holdfast"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape the node.
      - alert: HoldfastDeliveriesFailing
        expr: rate(holdfast_deliveries_failed_total[5m]) > rate(holdfast_deliveries_total[5m])
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Most deliveries fail.
      - alert: HoldfastFilterDown
        expr: holdfast_health_findings{concern="filters"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A spam or virus filter is failing, which by default defers all mail.
      - alert: HoldfastDiskFull
        expr: increase(holdfast_engine_disk_full_refusals_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The node refuses writes because its disk is full.
      - alert: HoldfastMailDamaged
        expr: increase(holdfast_rows_lost_total[1h]) > 0 or increase(holdfast_contents_missing_total[1h]) > 0 or increase(holdfast_held_contents_missing_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: Stored mail is damaged or missing.
      - alert: HoldfastCertificateExpiring
        expr: holdfast_certificate_end_seconds - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: A server certificate expires within a day.
      - alert: HoldfastMailProbeFailing
        expr: holdfast_mail_probe_age_seconds > 900
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The mail-to-self check has not succeeded for 15 minutes.
      - alert: HoldfastDataCentreUnreachable
        expr: holdfast_data_centres_unreachable > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A data centre does not respond.
      - alert: HoldfastUnhealthy
        expr: holdfast_health_findings{concern!="filters"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The health check has a finding; run holdfastctl health.
      - alert: HoldfastCertificateNotRenewed
        expr: holdfast_certificate_end_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: A server certificate expires within two weeks.
      - alert: HoldfastDiskLow
        expr: holdfast_disk_free_bytes / holdfast_disk_size_bytes < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Less than 10% of the data directory's disk is free.
      - alert: HoldfastBackupOld
        expr: holdfast_backup_age_seconds > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: The last backup is more than two days old.
      - alert: HoldfastUncertainCommits
        expr: holdfast_ledger_entries > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The store does not confirm commits.
      - alert: HoldfastCassandraRepairOverdue
        expr: time() - max by (job) (holdfast_cassandra_repaired_microseconds) / 1e6 > 8 * 86400
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The keyspace has had no full repair for eight days.
      - alert: HoldfastQueueOverdue
        expr: holdfast_queue_overdue > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Queued mail is damaged or older than queue.overdue_after.
      - alert: HoldfastDeadLetters
        expr: holdfast_dead_letters > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Webhook events or index updates failed permanently.
      - alert: HoldfastIndexLagging
        expr: rate(holdfast_index_lag_seconds_sum[10m]) / rate(holdfast_index_lag_seconds_count[10m]) > 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The search index lags by more than a minute.
      - alert: HoldfastConsumerLagging
        expr: rate(holdfast_consumer_lag_seconds_sum[10m]) / rate(holdfast_consumer_lag_seconds_count[10m]) > 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: An event receiver lags by more than a minute.
      - alert: HoldfastEventsMissed
        expr: increase(holdfast_consumer_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: An event receiver missed events.
      - alert: HoldfastBusDisconnected
        expr: holdfast_bus_connected == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The node is not connected to RabbitMQ.
      - alert: HoldfastTaskFailed
        expr: increase(holdfast_tasks_ended_total{state="failed"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A task failed.
      - alert: HoldfastSlowWrites
        expr: rate(holdfast_engine_write_seconds_sum[10m]) / rate(holdfast_engine_write_seconds_count[10m]) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Durable writes take more than 100 ms on average.
