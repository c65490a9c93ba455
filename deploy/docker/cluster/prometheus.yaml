global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [/etc/prometheus/rules.yaml, /etc/prometheus/components.yaml]
scrape_configs:
  - job_name: skald
    static_configs:
      - targets:
          - distributor:3100
          - ingester-1:3100
          - ingester-2:3100
          - ingester-3:3100
          - querier:3100
          - query-frontend:3100
          - query-scheduler:3100
          - index-gateway:3100
          - compactor:3100
          - ruler:3100
