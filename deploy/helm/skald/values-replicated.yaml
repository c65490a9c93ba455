# Three equal pods on S3, with the logs of all pods and a data source for Grafana. See docs/kubernetes.md.
mode: replicated
existingSecret: skald-credentials
config:
  limits_config: {ingestion_rate_mb: 16, ingestion_burst_size_mb: 32}
collector: {enabled: true}
dataSource: {enabled: true}
