global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [/etc/prometheus/rules.yaml]
scrape_configs:
  - job_name: skald
    scheme: https
    tls_config: {ca_file: /run/skald/ca.crt}
    authorization: {credentials_file: /run/skald/metrics.token}
    static_configs:
      - targets: [skald:3100]
