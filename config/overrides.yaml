# Overrides of limits_config. runtime_config.file names this file, which is reloaded when it changes.
# A tenant inherits the keys that it does not list from defaults, and then from limits_config. An invalid
# file is rejected as a whole, and the previous overrides stay in effect.

# For all tenants:
# defaults:
#   max_query_series: 1000

overrides:
  # A tenant with a high log volume.
  team-large:
    ingestion_rate_mb: 40
    ingestion_burst_size_mb: 60
    max_global_streams_per_user: 50000
    per_stream_rate_limit: 10MB
    per_stream_rate_limit_burst: 30MB

  # A tenant whose dashboards query long ranges.
  team-analysts:
    max_query_length: 90d
    max_query_series: 5000
    query_timeout: 5m

  # A tenant with tight limits.
  team-trial:
    ingestion_rate_mb: 0.5
    ingestion_burst_size_mb: 1
    max_global_streams_per_user: 500
    max_query_parallelism: 4
    max_query_memory: 128MB

  # A tenant whose applications log too much, with secrets and request ids in labels. See docs/ingestion.md.
  team-noisy:
    ingestion_rules:
      - name: health-checks
        action: drop
        selector: '{service_name="gateway"} |= "GET /healthz"'
      - name: debug
        action: sample
        selector: '{} | detected_level="debug"'
        ratio: 0.1
      - name: tokens
        action: replace
        regex: '(?i)(bearer )[\w.~+/=%:|-]+'
        replacement: '$1<redacted>'
    demote_labels:
      max_values: 500
