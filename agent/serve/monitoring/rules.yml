# Alert rules for Prometheus. The scrape job must have the name `souverain`.
groups:
  - name: souverain
    rules:
      - alert: SouverainDown
        expr: up{job="souverain"} == 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "The server does not answer, so it runs no plan and sends no alert." }
      - alert: SouverainRunFailed
        expr: souverain_plan_last_run_failed == 1
        for: 1m
        labels: { severity: error }
        annotations: { summary: "The last run of {{ $labels.tenant }}/{{ $labels.plan }} failed." }
      - alert: SouverainSnapshotTooOld
        expr: time() - souverain_plan_last_success_timestamp_seconds > 1.5 * souverain_plan_expected_interval_seconds
        for: 15m
        labels: { severity: error }
        annotations: { summary: "{{ $labels.tenant }}/{{ $labels.plan }} has no recent snapshot." }
      - alert: SouverainDataAtRisk
        expr: souverain_open_alerts{kind=~"damage|log_conflict"} > 0
        for: 0m
        labels: { severity: critical }
        annotations: { summary: "The server has an incident of the kind {{ $labels.kind }}." }
      - alert: SouverainDeliveriesFail
        expr: sum by (instance) (souverain_delivery_tenants{state=~"stopped|failed|overdue"}) > 0
        for: 1m
        labels: { severity: error }
        annotations: { summary: "The deliveries of {{ $value }} tenants fail. `souverain status` names the causes." }
      - alert: SouverainCopyFailed
        expr: sum by (instance, holder) (souverain_holder_copies{state=~"failed|unconfirmed"}) > 0
        for: 15m
        labels: { severity: error }
        annotations: { summary: "{{ $value }} copies at {{ $labels.holder }} have failed, or are unconfirmed." }
      - alert: SouverainQuotaAlmostUsed
        expr: souverain_store_bytes > 0.9 * souverain_store_quota_bytes
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.tenant }} has used more than 90 % of its quota." }
      - alert: SouverainDiskFillsUp
        expr: min by (instance) (predict_linear(souverain_disk_free_bytes[3d], 7 * 86400)) < 0
        for: 6h
        labels: { severity: warning }
        annotations: { summary: "At the present rate, the disk is full within a week." }
      - alert: SouverainAlertsStuck
        expr: souverain_pending_alerts > 0
        for: 15m
        labels: { severity: error }
        annotations: { summary: "The channel {{ $labels.channel }} does not accept alerts." }
