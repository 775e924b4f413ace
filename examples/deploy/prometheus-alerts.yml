# SPDX-License-Identifier: MIT
# Example alert rules for the metrics of `jobqueue serve`. Adjust the thresholds to your queues.
groups:
  - name: jobqueue
    rules:
      - alert: JobqueueServerDown
        expr: up{job="jobqueue"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}, so no other jobqueue alert can fire."

      - alert: JobqueueStoreDown
        expr: jobqueue_store_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The store is not reachable from {{ $labels.instance }}."

      # Samples are at most five minutes apart, plus the time that they take.
      - alert: JobqueueMetricsStale
        expr: (jobqueue_sample_age_seconds > 600 or jobqueue_sample_complete == 0) and jobqueue_store_up == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The store is up, but its queues cannot be read. Run jobqueue doctor."

      # Remove this rule if workers start on demand.
      - alert: JobqueueNoWorkers
        expr: jobqueue_workers == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No live worker takes jobs."

      - alert: JobqueueQueueWithoutWorker
        expr: >
          sum without (state) (jobqueue_jobs{state!~"dead|cancelled"}) > 0
          and jobqueue_queue_workers == 0 and jobqueue_queue_paused == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Queue {{ $labels.queue }} has {{ $value }} jobs and no worker."

      - alert: JobqueueWorkerUnresponsive
        expr: jobqueue_workers_unresponsive > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A worker's master process is stuck. Run jobqueue workers."

      # To give a rate-limited queue its own threshold, append:
      #   unless max_over_time(jobqueue_oldest_due_age_seconds{queue="reports"}[2m]) < 7200
      - alert: JobqueueJobsWaiting
        # A throttled job has no age while it runs, which must not resolve the alert.
        expr: max_over_time(jobqueue_oldest_due_age_seconds[2m]) > 300
        labels: {severity: warning}
        annotations:
          summary: "A job in queue {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}."
          waiting_for: >-
            {{ range printf "jobqueue_oldest_due_info{instance=%q,queue=%q}" $labels.instance $labels.queue | query -}}
            {{ .Labels.waiting_for }}{{ end }}

      - alert: JobqueueFailureRateHigh
        expr: >
          rate(jobqueue_attempts_failed_total[10m])
          / (rate(jobqueue_attempts_failed_total[10m]) + rate(jobqueue_jobs_done_total[10m])) > 0.1
          and increase(jobqueue_attempts_failed_total[10m]) >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the attempts in queue {{ $labels.queue }} fail."

      - alert: JobqueueCrashes
        expr: increase(jobqueue_attempts_crashed_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Processes died while running jobs of queue {{ $labels.queue }}."

      - alert: JobqueueNewDeadJobs
        expr: jobqueue_recently_dead_jobs > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} jobs of queue {{ $labels.queue }} failed for good in the last 15 minutes."
          description: "Run jobqueue status, which says where they are kept."

      - alert: JobqueueNearCapacity
        expr: sum without (state) (jobqueue_jobs{state!="dead"}) / (jobqueue_queue_capacity > 0) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} is at {{ $value | humanizePercentage }} of its capacity."

      - alert: JobqueueSchedulesOverdue
        expr: jobqueue_schedules_overdue > 0 and jobqueue_queue_paused == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} has overdue schedules. Run jobqueue doctor."

      - alert: JobqueuePausedTooLong
        expr: jobqueue_queue_paused == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} has been paused for over an hour."
