# Alert rules for Prometheus: one job for each volume, with "safefile" in its name. See docs/monitoring.md.
# The external label `safefile_docs` is the URL of your copy of the docs folder.
groups:
  - name: safefile
    rules:
      - alert: SafefileReplicaDown
        expr: up{job=~".*safefile.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#the-service-does-not-start'
      # Service discovery removes the series of a pod that is gone. A job is missed for a day, the last one for ever.
      - alert: SafefileNoReplica
        expr: (sum by (job) (up{job=~".*safefile.*"}) or 0 * max by (job) (max_over_time(up{job=~".*safefile.*"}[1d])) or 0 * absent_over_time(up{job=~".*safefile.*"}[1d])) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica of the volume runs."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#the-service-does-not-start'
      - alert: SafefileChangesRefused
        expr: safefile_replica_health{check="changes"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} takes no changes."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#calls-are-refused-with-unavailable'
      - alert: SafefileHistoryRootBehind
        expr: min by (job) (safefile_replica_health{check="history"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The history root is full, or lacks the newest changes."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#the-volume-is-full'
      - alert: SafefileChangeUnpublished
        expr: min by (job) (safefile_replica_health{check="publication"}) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A committed change is not visible in the files."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#a-change-is-committed-but-not-visible'
      - alert: SafefileNotServing
        expr: safefile_replica_serving == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} runs, but takes no calls."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#calls-are-refused-with-unavailable'
      - alert: SafefileCallsFailing
        expr: sum by (job) (rate(safefile_calls_total{result="failed"}[5m])) / sum by (job) (rate(safefile_calls_total{result!="rejected"}[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls fail."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#calls-are-refused-with-unavailable'
      - alert: SafefileRedisDown
        expr: min by (job, server) (safefile_redis_up) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Redis at {{ $labels.server }} does not answer, or refuses writes."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#calls-are-refused-with-unavailable'
      - alert: SafefileVolumeAlmostFull
        expr: min by (job) (safefile_volume_free / safefile_volume_size) < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the volume is free."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#the-volume-is-full'
      - alert: SafefileVolumeSlow
        expr: safefile_volume_latency > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The volume takes {{ $value | humanizeDuration }} for a small file at {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#changes-are-slow'
      - alert: SafefileEventLoopLate
        expr: nodejs_eventloop_delay_p99{job=~".*safefile.*"} > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} lacks processor time."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#changes-are-slow'
      - alert: SafefileLockWaitsLong
        expr: histogram_quantile(0.99, sum by (job, le) (rate(safefile_lock_wait_bucket[5m]))) > 2.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Changes wait {{ $value | humanizeDuration }} for locks."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#a-change-waits-or-ends-with-lock_timeout'
      - alert: SafefileReplayLarge
        expr: safefile_journal_replay > 1024 * 1024 * 1024
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The checkpoints of {{ $labels.instance }} do not advance."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#a-restart-takes-long'
      - alert: SafefileCorruption
        expr: time() - max by (job) (safefile_incident_last{kind="CORRUPTION"}) < 3600
        labels: { severity: critical }
        annotations:
          summary: "A stored revision does not match its digest."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#a-file-is-reported-as-revision_corrupt'
      - alert: SafefileFlushFailed
        expr: time() - max by (job) (safefile_incident_last{kind="DURABILITY"}) < 3600
        labels: { severity: critical }
        annotations:
          summary: "A write to the volume could not be made durable."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#a-replica-died'
      - alert: SafefileReplicaDied
        expr: time() - max by (job) (safefile_incident_last{kind="REPLICA_DEAD"}) < 900
        labels: { severity: warning }
        annotations:
          summary: "A replica ended without draining."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#a-replica-died'
      - alert: SafefileTreeDamaged
        expr: max by (job) (safefile_incident_open{kind="ALARM"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "Other programs have deleted or rewritten a large share of a tree. `safefile incidents` names the way back."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#an-alarm-is-open'
      - alert: SafefileCaptureFailing
        expr: max by (job) (safefile_incident_open{kind="CAPTURE"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A scheduled capture fails, so changes of other programs are not protected."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#a-scheduled-capture-fails'
      - alert: SafefileMirrorBehind
        expr: max by (job) (safefile_incident_open{kind="MIRROR"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The mirror lags or fails, so the newest changes have no second copy."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#the-mirror-lags-or-fails'
      - alert: SafefileWebhookBehind
        expr: safefile_webhook_pending > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The webhook does not take the events of {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#the-webhook-gets-nothing'
      - alert: SafefileDependencyFailing
        expr: max by (job) (safefile_incident_open{kind="ACCESS"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A certificate is about to expire; or a file, an issuer, the webhook or the collector fails."
          runbook_url: '{{ or $externalLabels.safefile_docs "docs" }}/troubleshooting.md#an-incident-of-the-kind-access-is-open'
