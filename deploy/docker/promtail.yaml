# Follows the generator's file.
server:
  disable: true
positions:
  filename: /tmp/positions.yaml
clients:
  - url: http://skald:3100/loki/api/v1/push
    backoff_config: {max_retries: 0} # no limit; otherwise lines are dropped after nine minutes
scrape_configs:
  - job_name: files
    static_configs:
      - targets: [localhost]
        labels:
          job: promtail
          app: shop
          __path__: /logs/*.log
    pipeline_stages:
      - json:
          expressions: {method: method, status: status}
      - labels: {method: ""}
