# SPDX-License-Identifier: MIT
# For `promtool test rules`: each example alert fires for the queue "bad" and none for "good".
rule_files: [../../../examples/deploy/prometheus-alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="jobqueue"}', values: 0x70}
      - {series: 'jobqueue_store_up{instance="down"}', values: 0x70}
      - {series: 'jobqueue_sample_age_seconds{instance="down"}', values: 900x70}
      - {series: 'jobqueue_store_up{instance="stale"}', values: 1x70}
      - {series: 'jobqueue_sample_age_seconds{instance="stale"}', values: 900x70}
      - {series: 'jobqueue_jobs{queue="bad",state="ready"}', values: 95x70}
      - {series: 'jobqueue_jobs{queue="bad",state="dead"}', values: 0+1x70}
      - {series: 'jobqueue_queue_workers{queue="bad"}', values: 0x70}
      - {series: 'jobqueue_queue_paused{queue="bad"}', values: 0x70}
      - {series: 'jobqueue_queue_capacity{queue="bad"}', values: 100x70}
      - {series: 'jobqueue_oldest_due_age_seconds{queue="bad"}', values: 900x64 0 900x4}
      - {series: 'jobqueue_jobs_done_total{queue="bad"}', values: 0+10x70}
      - {series: 'jobqueue_attempts_failed_total{queue="bad"}', values: 0+5x70}
      - {series: 'jobqueue_attempts_crashed_total{queue="bad"}', values: 0+1x70}
      - {series: 'jobqueue_jobs{queue="good",state="ready"}', values: 95x70}
      - {series: 'jobqueue_jobs{queue="good",state="dead"}', values: 7x70}
      - {series: 'jobqueue_queue_workers{queue="good"}', values: 1x70}
      - {series: 'jobqueue_queue_paused{queue="good"}', values: 0x70}
      - {series: 'jobqueue_queue_capacity{queue="good"}', values: 0x70}
      - {series: 'jobqueue_oldest_due_age_seconds{queue="good"}', values: 5x70}
      - {series: 'jobqueue_jobs_done_total{queue="good"}', values: 0+1000x70}
      - {series: 'jobqueue_attempts_failed_total{queue="good"}', values: 0+5x70}
      - {series: 'jobqueue_attempts_crashed_total{queue="good"}', values: 3x70}
      - {series: 'jobqueue_schedules_overdue{queue="bad"}', values: 1x70}
      - {series: 'jobqueue_schedules_overdue{queue="good"}', values: 0x70}
      - {series: 'jobqueue_schedules_overdue{queue="paused"}', values: 1x70}
      - {series: 'jobqueue_queue_paused{queue="paused"}', values: 1x70}
      - {series: 'jobqueue_oldest_due_info{queue="bad",waiting_for="queue_rate"}', values: 1x70}
      - {series: 'jobqueue_recently_dead_jobs{queue="bad"}', values: 1x70}
      - {series: 'jobqueue_recently_dead_jobs{queue="good"}', values: 0x70}
      - {series: 'jobqueue_workers', values: 0x70}
      - {series: 'jobqueue_workers_unresponsive', values: 1x70}
    alert_rule_test:
      - alertname: JobqueueJobsWaiting
        eval_time: 5m
        exp_alerts:
          - exp_labels: {queue: bad, severity: warning}
            exp_annotations: {summary: A job in queue bad has waited for 15m 0s., waiting_for: queue_rate}
    promql_expr_test:
      - expr: count by (alertname, queue, instance) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="JobqueueServerDown"}', value: 1}
          - {labels: '{alertname="JobqueueStoreDown",instance="down"}', value: 1}
          - {labels: '{alertname="JobqueueMetricsStale",instance="stale"}', value: 1}
          - {labels: '{alertname="JobqueueNoWorkers"}', value: 1}
          - {labels: '{alertname="JobqueueWorkerUnresponsive"}', value: 1}
          - {labels: '{alertname="JobqueueQueueWithoutWorker",queue="bad"}', value: 1}
          - {labels: '{alertname="JobqueueJobsWaiting",queue="bad"}', value: 1}
          - {labels: '{alertname="JobqueueFailureRateHigh",queue="bad"}', value: 1}
          - {labels: '{alertname="JobqueueCrashes",queue="bad"}', value: 1}
          - {labels: '{alertname="JobqueueNewDeadJobs",queue="bad"}', value: 1}
          - {labels: '{alertname="JobqueueNearCapacity",queue="bad"}', value: 1}
          - {labels: '{alertname="JobqueueSchedulesOverdue",queue="bad"}', value: 1}
          - {labels: '{alertname="JobqueuePausedTooLong",queue="paused"}', value: 1}
