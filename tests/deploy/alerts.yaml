# Input of `promtool test rules`. Each namespace is a cluster. In the tests of compactors, one falls behind and the other catches up.
rule_files: [../../deploy/helm/skald/files/rules.yaml]
evaluation_interval: 5m
tests:
  - interval: 5m
    input_series:
      - {series: 'skald_compactor_tail_age_seconds{namespace="behind", pod="a"}', values: 0+300x17 0}
      - {series: 'skald_compactor_tail_age_seconds{namespace="behind", pod="b"}', values: 0+0x18}
      - {series: 'skald_compactor_tail_age_seconds{namespace="busy", pod="a"}', values: 0+300x14 0+300x3}
    promql_expr_test:
      - {expr: &firing 'count by (alertname, namespace) (ALERTS{alertstate="firing"})', eval_time: 75m}
      - expr: *firing
        eval_time: 80m
        exp_samples: [{labels: '{alertname="SkaldCompactionLags", namespace="behind"}', value: 1}]
      - {expr: *firing, eval_time: 90m}
  - interval: 5m
    input_series:
      - {series: 'skald_compactor_merge_backlog_bytes{namespace="behind", pod="a"}', values: 9+9x37 0}
      - {series: 'skald_compactor_merge_backlog_bytes{namespace="behind", pod="b"}', values: 0+0x38}
      - {series: 'skald_compactor_merge_backlog_bytes{namespace="busy", pod="a"}', values: 9+0x22 0 9+0x14}
    promql_expr_test:
      - {expr: *firing, eval_time: 175m}
      - expr: *firing
        eval_time: 180m
        exp_samples: [{labels: '{alertname="SkaldMergesLag", namespace="behind"}', value: 1}]
      - {expr: *firing, eval_time: 190m}
  - interval: 5m
    input_series:
      - {series: 'skald_compactor_clock_doubt_seconds{namespace="behind", pod="a"}', values: 0 86400+0x3 0}
      - {series: 'skald_compactor_clock_doubt_seconds{namespace="behind", pod="b"}', values: 0+0x5}
      - {series: 'skald_compactor_clock_doubt_seconds{namespace="busy", pod="a"}', values: 0 86400 0+0x3}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m}
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="SkaldClockInDoubt", namespace="behind"}', value: 1}]
      - {expr: *firing, eval_time: 25m}
  # A shorter retention stays in one cluster, and is undone at once in the other.
  - interval: 5m
    input_series:
      - {series: 'skald_compactor_retention_removal_timestamp_seconds{namespace="behind", tenant="a"}', values: 86400+0x2 stale}
      - {series: 'skald_compactor_retention_removal_timestamp_seconds{namespace="busy", tenant="a"}', values: 86400 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: [{labels: '{alertname="SkaldRetentionShortened", namespace="behind"}', value: 1}]
      - {expr: *firing, eval_time: 15m}
  # One catalog grows by 2 % of its limit a day, one has stopped growing, and one is nearly full.
  - interval: 5m
    input_series:
      - {series: 'skald_compactor_catalog_memory_bytes{namespace="growing"}', values: 6336+1x300}
      - {series: 'skald_compactor_catalog_memory_bytes{namespace="slow"}', values: 1000+1x300}
      - {series: 'skald_compactor_catalog_memory_bytes{namespace="steady"}', values: 10000+0x300}
      - {series: 'skald_compactor_catalog_memory_bytes{namespace="full"}', values: 12000+0x300}
      - {series: 'skald_compactor_catalog_memory_limit_bytes{namespace="growing"}', values: 14400+0x300}
      - {series: 'skald_compactor_catalog_memory_limit_bytes{namespace="slow"}', values: 14400+0x300}
      - {series: 'skald_compactor_catalog_memory_limit_bytes{namespace="steady"}', values: 14400+0x300}
      - {series: 'skald_compactor_catalog_memory_limit_bytes{namespace="full"}', values: 14400+0x300}
      - {series: 'skald_compactor_catalog_root_bytes{namespace="full"}', values: 70000000+0x300}
      - {series: 'skald_compactor_catalog_root_bytes{namespace="steady"}', values: 60000000+0x300}
    promql_expr_test:
      - expr: *firing
        eval_time: 24h
        exp_samples:
          - {labels: '{alertname="SkaldCatalogOutgrowsMemory", namespace="growing"}', value: 1}
          - {labels: '{alertname="SkaldCatalogOutgrowsMemory", namespace="full"}', value: 1}
          - {labels: '{alertname="SkaldCatalogRootLarge", namespace="full"}', value: 1}
  # Compactors of 1.0.0 do not say whether a jump is harmless.
  - interval: 5m
    input_series:
      - {series: 'skald_compactor_clock_doubt_seconds{namespace="old"}', values: 86400+0x2}
      - {series: 'skald_compactor_clock_doubt_seconds{namespace="removing"}', values: 86400+0x2}
      - {series: 'skald_compactor_clock_doubt_harmless{namespace="removing"}', values: 0+0x2}
      - {series: 'skald_compactor_clock_doubt_seconds{namespace="keeping"}', values: 86400+0x2}
      - {series: 'skald_compactor_clock_doubt_harmless{namespace="keeping"}', values: 1+0x2}
    promql_expr_test:
      - expr: count by (namespace, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{namespace="old", severity="critical"}', value: 1}
          - {labels: '{namespace="removing", severity="critical"}', value: 1}
          - {labels: '{namespace="keeping", severity="warning"}', value: 1}
  # Messages wait for a webhook that is down, and none is dropped.
  - interval: 1m
    input_series:
      - {series: 'loki_prometheus_notifications_queue_length{namespace="behind"}', values: 1+0x15}
      - {series: 'loki_prometheus_notifications_queue_length{namespace="busy"}', values: 1 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="SkaldAlertsNotSent", namespace="behind"}', value: 1}]
  # One push a second is refused on each route. A scanner, a few bad lines among many and failed queries are normal.
  - interval: 1m
    input_series:
      - {series: 'loki_request_duration_seconds_count{namespace="token", route="loki_api_v1_push", status_code="401"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="legacy", route="api_prom_push", status_code="400"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="otlp", route="otlp_v1_logs", status_code="403"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="grpc", route="/opentelemetry.proto.collector.logs.v1.LogsService/Export", status_code="Unauthenticated"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="grpc-over-http", route="opentelemetry_proto_collector_logs_v1_LogsService_Export", status_code="401"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="bulk", route="elasticsearch_index__bulk", status_code="413"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="lines", route="insert_jsonline", status_code="429"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="journal", route="insert_journald_upload", status_code="401"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="otlp", route="loki_api_v1_push", status_code="204"}', values: 0+60000x30}
      - {series: 'loki_request_duration_seconds_count{namespace="token", route="loki_api_v1_push", status_code="204"}', values: 0+300x30}
      - {series: 'loki_request_duration_seconds_count{namespace="scanner", route="insert_jsonline", status_code="401"}', values: 0+1x30}
      - {series: 'loki_request_duration_seconds_count{namespace="few", route="loki_api_v1_push", status_code="400"}', values: 0+60x30}
      - {series: 'loki_request_duration_seconds_count{namespace="few", route="loki_api_v1_push", status_code="204"}', values: 0+6000x30}
      - {series: 'loki_request_duration_seconds_count{namespace="queries", route="loki_api_v1_query_range", status_code="400"}', values: 0+60x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="SkaldPushesRefused", namespace="token"}', value: 1}
          - {labels: '{alertname="SkaldPushesRefused", namespace="legacy"}', value: 1}
          - {labels: '{alertname="SkaldPushesRefused", namespace="otlp"}', value: 1}
          - {labels: '{alertname="SkaldPushesRefused", namespace="grpc"}', value: 1}
          - {labels: '{alertname="SkaldPushesRefused", namespace="grpc-over-http"}', value: 1}
          - {labels: '{alertname="SkaldPushesRefused", namespace="bulk"}', value: 1}
          - {labels: '{alertname="SkaldPushesRefused", namespace="lines"}', value: 1}
          - {labels: '{alertname="SkaldPushesRefused", namespace="journal"}', value: 1}
  # Two tenants stop after 25 hours, and the distributor of one restarts. The others go on, are new, or pause every day.
  - interval: 5m
    input_series:
      - {series: 'loki_distributor_lines_received_total{namespace="stopped", tenant="t"}', values: 0+9x300 2700x180}
      - {series: 'loki_distributor_lines_received_total{namespace="restarted", tenant="t"}', values: 0+9x300 stale}
      - {series: 'loki_distributor_lines_received_total{namespace="steady", tenant="t"}', values: 0+9x480}
      - {series: 'loki_distributor_lines_received_total{namespace="new", tenant="t"}', values: _x200 0+9x100 900x180}
      - {series: 'loki_distributor_lines_received_total{namespace="nightly", tenant="t"}', values: 0+9x12 108x275 108+9x12 216x180}
      - {series: 'loki_distributor_lines_received_total{namespace="daytime", tenant="t"}', values: 0+9x240 2160x47 2160+9x100 3060x90}
    promql_expr_test:
      - {expr: *firing, eval_time: 25h20m}
      - expr: *firing
        eval_time: 25h40m
        exp_samples: &silent
          - {labels: '{alertname="SkaldTenantSilent", namespace="stopped"}', value: 1}
          - {labels: '{alertname="SkaldTenantSilent", namespace="restarted"}', value: 1}
      - {expr: *firing, eval_time: 36h, exp_samples: *silent}
      - {expr: *firing, eval_time: 38h}
