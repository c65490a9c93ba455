# Input of `promtool test rules`. Each namespace is a cluster. In the tests of compactors, one falls behind and the other catches up.
# faults.yaml tests when each alert begins and ends.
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
      - {series: 'loki_prometheus_notifications_queue_length{namespace="busy"}', values: 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0 1}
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
  # Each fault raises one alert, although it shows in the metrics of others.
  - interval: 1m
    input_series:
      - {series: 'skald_dependency_up{namespace="disk", instance="10.0.0.7:3100", dependency="wal_disk"}', values: 0x30}
      - {series: 'skald_ingester_info{namespace="disk", instance="10.0.0.7:3100", ingester="10.0.0.7:9095", member="a"}', values: 1x30}
      - {series: 'loki_ingester_wal_disk_usage_percent{namespace="disk", instance="10.0.0.7:3100"}', values: 100x30}
      - {series: 'loki_ingester_flush_queue_length{namespace="disk", instance="10.0.0.7:3100"}', values: 9x30}
      - {series: 'loki_distributor_ingester_appends_total{namespace="disk", ingester="10.0.0.7:9095"}', values: 0+60x30}
      - {series: 'loki_distributor_ingester_append_failures_total{namespace="disk", ingester="10.0.0.7:9095"}', values: 0+60x30}
      - {series: 'skald_dependency_up{namespace="kafka", instance="a", dependency="kafka"}', values: 0x30}
      - {series: 'skald_kafka_up{namespace="kafka", instance="a"}', values: 0x30}
      - {series: 'skald_dependency_up{namespace="clock", instance="a", dependency="clock"}', values: 0x30}
      - {series: 'skald_dependency_up{namespace="clock", instance="a", dependency="bucket_reads"}', values: 0x30}
      - {series: 'skald_dependency_up{namespace="two", instance="a", dependency="clock"}', values: 0x30}
      - {series: 'skald_dependency_up{namespace="two", instance="b", dependency="clock"}', values: 1x30}
      - {series: 'skald_dependency_up{namespace="two", instance="b", dependency="bucket_reads"}', values: 0x30}
      - {series: 'skald_ingester_flush_failures_total{namespace="flushes"}', values: 0+6x30}
      - {series: 'skald_ingester_flushes_total{namespace="flushes"}', values: 4x30}
      - {series: 'loki_ingester_flush_queue_length{namespace="flushes"}', values: 9x30}
      - {series: 'skald_ingester_flush_failures_total{namespace="some-flushes"}', values: 0+1x30}
      - {series: 'skald_ingester_flushes_total{namespace="some-flushes"}', values: 0+1x30}
      - {series: 'loki_ingester_flush_queue_length{namespace="some-flushes"}', values: 9x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SkaldIngesterDiskFilling", namespace="disk"}', value: 1}
          - {labels: '{alertname="SkaldKafkaUnreachable", namespace="kafka"}', value: 1}
          - {labels: '{alertname="SkaldClockIsWrong", namespace="clock"}', value: 1}
          - {labels: '{alertname="SkaldClockIsWrong", namespace="two"}', value: 1}
          - {labels: '{alertname="SkaldDependencyFails", namespace="two"}', value: 1}
          - {labels: '{alertname="SkaldIngesterFlushesFail", namespace="flushes"}', value: 1}
          - {labels: '{alertname="SkaldIngesterFlushesLag", namespace="some-flushes"}', value: 1}
  # Flushes fail for twelve minutes. A restart repairs that, with a new address or with the old one.
  - interval: 1m
    input_series:
      - {series: 'skald_ingester_flush_failures_total{namespace="moved"}', values: 0+6x12 stale}
      - {series: 'skald_ingester_flush_failures_total{namespace="stayed"}', values: 0+6x12 0x20}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m}
  # A replay has found corrupt records before the first scrape. Elsewhere, a scrape fails long after a loss.
  - interval: 5m
    input_series:
      - {series: 'loki_ingester_wal_corruptions_total{namespace="replayed"}', values: _x36 2x20}
      - {series: 'loki_ingester_wal_corruptions_total{namespace="old"}', values: 2x25 stale 2x30}
      - {series: 'skald_kafka_records_total{namespace="old", outcome="expired"}', values: 2x25 stale 2x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 190m
        exp_samples: [{labels: '{alertname="SkaldWriteAheadLogDamaged", namespace="replayed"}', value: 1}]
      - {expr: *firing, eval_time: 250m}
  # Summaries name the process. The namespace `plain` is outside Kubernetes, and its ring is that of version 1.4.
  - interval: 5m
    input_series:
      - {series: 'loki_ingester_wal_disk_usage_percent{namespace="logs", instance="10.0.0.7:3100", pod="ingester-0"}', values: 85x6}
      - {series: 'skald_dependency_up{namespace="plain", instance="db1:3100", dependency="wal_disk"}', values: 0x6}
      - {series: 'loki_ring_members{namespace="logs", name="ingester", state="Unhealthy"}', values: 2x6}
      - {series: 'skald_ring_unhealthy_member{namespace="logs", name="ingester", member="ingester-2", pod="a"}', values: 1x6}
      - {series: 'skald_ring_unhealthy_member{namespace="logs", name="ingester", member="ingester-2", pod="b"}', values: 1x6}
      - {series: 'skald_ring_unhealthy_member{namespace="logs", name="ingester", member="ingester-1", pod="a"}', values: 1x6}
      - {series: 'skald_ring_unhealthy_member{namespace="logs", name="ruler", member="ruler-0", pod="a"}', values: 1x6}
      - {series: 'loki_ring_members{namespace="plain", name="ingester", state="Unhealthy"}', values: 1x6}
      - {series: 'skald_query_scheduler_ejected_queriers{job="scheduler", pod="a"}', values: 1x6}
      - {series: 'skald_query_scheduler_ejected_queriers{job="scheduler", pod="b"}', values: 1x6}
      - {series: 'skald_query_scheduler_ejected_querier{job="scheduler", pod="a", querier="querier-1"}', values: 1x6}
      - {series: 'skald_query_scheduler_ejected_querier{job="scheduler", pod="b", querier="querier-1"}', values: 1x6}
      - {series: 'skald_query_scheduler_ejected_querier{job="scheduler", pod="b", querier="recovered"}', values: 1 stale}
      - {series: 'skald_query_scheduler_ejected_queriers{job="old"}', values: 2x6}
    alert_rule_test:
      - alertname: SkaldIngesterDiskFilling
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: logs, instance: '10.0.0.7:3100', pod: ingester-0}
            exp_annotations:
              summary: The WAL disk of ingester-0 is 85 % full
              description: &disk Above ingester.wal.disk_full_threshold, the ingester rejects pushes unless 2 GB are free. If SkaldIngesterFlushesFail fires too, fix that first. Otherwise check compaction, or enlarge the volume.
              runbook: docs/runbooks.md#skaldingesterdiskfilling
          - exp_labels: {severity: critical, namespace: plain, instance: 'db1:3100'}
            exp_annotations: {summary: 'The WAL disk of db1:3100 is full', description: *disk, runbook: docs/runbooks.md#skaldingesterdiskfilling}
      - alertname: SkaldIngesterUnhealthy
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: logs, name: ingester}
            exp_annotations:
              summary: '2 ingesters are unhealthy in the ring: ingester-1, ingester-2'
              description: &ring If one more goes down, pushes and queries can fail. Restart the ingester with its volume. If the volume is lost, forget the ingester at /ring.
              runbook: docs/runbooks.md#skaldingesterunhealthy
          - exp_labels: {severity: critical, namespace: plain, name: ingester}
            exp_annotations: {summary: An ingester is unhealthy in the ring, description: *ring, runbook: docs/runbooks.md#skaldingesterunhealthy}
      - alertname: SkaldQuerierIsAvoided
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: scheduler}
            exp_annotations:
              summary: 'A query scheduler avoids a querier after failed or slow probes: querier-1'
              description: &avoided The other queriers take over, so queries may be slower. Check the CPU and the memory of that querier, and the network to it.
              runbook: docs/runbooks.md#skaldquerierisavoided
          - exp_labels: {severity: warning, job: old}
            exp_annotations:
              summary: A query scheduler avoids 2 queriers after failed or slow probes
              description: *avoided
              runbook: docs/runbooks.md#skaldquerierisavoided
  # Prometheus has lost the first ingester too. Two others have had one address.
  - interval: 1m
    input_series:
      - {series: 'skald_ingester_info{namespace="logs", ingester="10.0.0.7:9095", member="ingester-0"}', values: 1 stale}
      - {series: 'skald_ingester_info{namespace="logs", ingester="10.0.0.70:9095", member="ingester-1"}', values: 1 stale}
      - {series: 'skald_ingester_info{namespace="logs", ingester="10.0.0.70:9095", member="ingester-2"}', values: _ 1x29}
      - {series: 'loki_distributor_ingester_appends_total{namespace="logs", ingester="10.0.0.7:9095"}', values: 0+60x30}
      - {series: 'loki_distributor_ingester_append_failures_total{namespace="logs", ingester="10.0.0.7:9095"}', values: 0+60x30}
      - {series: 'loki_distributor_ingester_appends_total{namespace="logs", ingester="10.0.0.70:9095"}', values: 0+60x30}
      - {series: 'loki_distributor_ingester_append_failures_total{namespace="logs", ingester="10.0.0.70:9095"}', values: 0+30x30}
    alert_rule_test:
      - alertname: SkaldIngesterAppendsFail
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: logs, ingester: '10.0.0.7:9095'}
            exp_annotations:
              summary: 100 % of the writes to ingester-0 fail
              description: &appends Pushes succeed as long as a quorum of replicas accepts them. Check the log, disk and network of that ingester.
              runbook: docs/runbooks.md#skaldingesterappendsfail
          - exp_labels: {severity: warning, namespace: logs, ingester: '10.0.0.70:9095'}
            exp_annotations: {summary: '50 % of the writes to 10.0.0.70:9095 fail', description: *appends, runbook: docs/runbooks.md#skaldingesterappendsfail}
  # Outside Kubernetes: no namespace, no pod, one job, and targets by name. Two ingesters share a host, and one has a full disk.
  - interval: 1m
    input_series:
      - {series: 'skald_ingester_info{job="skald", instance="db1:3100", ingester="10.0.0.7:9095", member="full"}', values: 1x30}
      - {series: 'skald_ingester_info{job="skald", instance="db1:3101", ingester="10.0.0.7:9096", member="cut-off"}', values: 1x30}
      - {series: 'skald_dependency_up{job="skald", instance="db1:3100", dependency="wal_disk"}', values: 0x30}
      - {series: 'skald_dependency_up{job="skald", instance="db1:3101", dependency="wal_disk"}', values: 1x30}
      - {series: 'loki_distributor_ingester_appends_total{ingester="10.0.0.7:9095"}', values: 0+60x30}
      - {series: 'loki_distributor_ingester_append_failures_total{ingester="10.0.0.7:9095"}', values: 0+60x30}
      - {series: 'loki_distributor_ingester_appends_total{ingester="10.0.0.7:9096"}', values: 0+60x30}
      - {series: 'loki_distributor_ingester_append_failures_total{ingester="10.0.0.7:9096"}', values: 0+60x30}
      - {series: 'skald_index_gateway_views_total{job="skald", instance="db1:3102"}', values: 0+60x30}
      - {series: 'skald_index_gateway_view_failures_total{job="skald", instance="db1:3102"}', values: 0+0x30}
      - {series: 'skald_index_gateway_views_total{job="skald", instance="db2:3102"}', values: 0+60x30}
      - {series: 'skald_index_gateway_view_failures_total{job="skald", instance="db2:3102"}', values: 0+60x30}
      - {series: 'skald_ruler_load_failures_total{job="skald", instance="db2:3103"}', values: 0+1x30}
      - {series: 'loki_ruler_config_last_reload_successful{job="skald", instance="db1:3103", user="shop"}', values: 0x30}
    alert_rule_test:
      - alertname: SkaldIngesterAppendsFail
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, ingester: '10.0.0.7:9096'}
            exp_annotations: {summary: 100 % of the writes to cut-off fail, description: *appends, runbook: docs/runbooks.md#skaldingesterappendsfail}
      - alertname: SkaldIndexGatewayFails
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: skald, instance: 'db2:3102'}
            exp_annotations:
              summary: 100 % of the requests to the index gateway db2:3102 fail
              description: The queries that depend on them fail too. Usually the index gateway cannot read the object store.
              runbook: docs/runbooks.md#skaldindexgatewayfails
      - alertname: SkaldRulesUnreadable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: skald, instance: 'db2:3103'}
            exp_annotations:
              summary: db2:3103 cannot read any rules
              description: &rules The last valid rules stay in effect. The log of the ruler names the file or object.
              runbook: docs/runbooks.md#skaldrulesunreadable
          - exp_labels: {severity: warning, job: skald, user: shop}
            exp_annotations: {summary: Rules of shop cannot be read, description: *rules, runbook: docs/runbooks.md#skaldrulesunreadable}
