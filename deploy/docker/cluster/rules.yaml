# A process that is down reports no metrics, so the chart's other alerts cannot fire for it.
groups:
  - name: skald-components
    rules:
      - alert: SkaldComponentDown
        expr: up{job="skald"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus cannot scrape {{ $labels.instance }}.'
          description: Its other alerts cannot fire. Check `docker compose ps --all`, and the log of that service.
          runbook: docs/runbooks.md#skaldcomponentdown
