# How the fault of each alert shows in the metrics. tests/faults.rs fails for an alert without an entry. It plays each fault
# as a lasting one, during which the alert must fire without a gap, and for up to half of `lasts`, after which none may fire.
#
# series       `value: [well, faulty]` for a gauge, where null is absent, or `growth: [well, faulty]` for the change in a minute
# pause        the longest time between two failed attempts. A further run has all growth of that time in one scrape
# lasts        the length of a fault from which the alert fires, if that is not `for`
# ends_within  the time for which the alert may outlast the fault; by default until the next evaluation
# history      the time before the fault, if the alert needs more than 15 minutes
# severity     chooses among alerts of one name
# event        true for what is short by nature. Its alert has no `for`, and must fire for a single one

- alert: SkaldComponentDown
  series:
    - {name: 'up{job="skald"}', value: [1, 0]}
    - {name: 'up{job="logs/skald-compactor"}', value: [1, 0]}
- alert: SkaldJobOverdue
  series:
    - {name: 'kube_cronjob_status_last_schedule_time{cronjob="skald-a"}', growth: [0, 1]}
    - {name: 'kube_cronjob_status_last_successful_time{cronjob="skald-a"}', value: [1000000, 0]}
  # The last success is remembered for 15 minutes.
  lasts: 735m

- alert: SkaldRequestErrors
  pause: 5m # the longest backoff of Alloy and Promtail
  ends_within: 3m
  series:
    - {name: 'loki_request_duration_seconds_count{route="loki_api_v1_push", status_code="500"}', growth: [0, 60]}
    - {name: 'loki_request_duration_seconds_count{route="loki_api_v1_push", status_code="204"}', growth: [60, 0]}
# No request follows the fault, so nothing shows the recovery.
- alert: SkaldRequestErrors
  ends_within: 8m
  series: [{name: 'loki_request_duration_seconds_count{route="loki_api_v1_query", status_code="500"}', growth: [0, 60]}]
- {alert: SkaldRequestPanics, event: true, series: [{name: loki_panic_total, growth: [0, 4]}]}
- alert: SkaldPushesSlow
  ends_within: 3m
  series:
    - {name: 'loki_request_duration_seconds_bucket{route="loki_api_v1_push", le="1"}', growth: [60, 0]}
    - {name: 'loki_request_duration_seconds_bucket{route="loki_api_v1_push", le="10"}', growth: [60, 60]}
    - {name: 'loki_request_duration_seconds_bucket{route="loki_api_v1_push", le="+Inf"}', growth: [60, 60]}
- alert: SkaldQueriesWait
  pause: 4m # queries come in bursts
  ends_within: 5m
  series:
    - {name: 'loki_query_scheduler_queue_duration_seconds_bucket{le="1.024"}', growth: [60, 0]}
    - {name: 'loki_query_scheduler_queue_duration_seconds_bucket{le="65.536"}', growth: [60, 60]}
    - {name: 'loki_query_scheduler_queue_duration_seconds_bucket{le="+Inf"}', growth: [60, 60]}
- {alert: SkaldNoQueriers, series: [{name: loki_query_scheduler_connected_querier_clients, value: [2, 0]}]}
- {alert: SkaldQuerierIsAvoided, ends_within: 3m, series: [{name: skald_query_scheduler_ejected_queriers, value: [0, 1]}]}
- {alert: SkaldDependencyFails, series: [{name: 'skald_dependency_up{dependency="bucket_reads"}', value: [1, 0]}]}
- {alert: SkaldClockIsWrong, series: [{name: 'skald_dependency_up{dependency="clock"}', value: [1, 0]}]}

- {alert: SkaldIngesterUnhealthy, series: [{name: 'loki_ring_members{name="ingester", state="Unhealthy"}', value: [0, 1]}]}
- {alert: SkaldTooFewZones, series: [{name: skald_ring_missing_zones, value: [0, 1]}]}
- {alert: SkaldMisdirectedCalls, pause: 4m, ends_within: 5m, series: [{name: skald_misdirected_calls_total, growth: [0, 4]}]}
- alert: SkaldForeignGossip
  pause: 75s # a rejoin, and its backoff
  ends_within: 3m
  series: [{name: skald_gossip_foreign_messages_total, growth: [0, 4]}]
- alert: SkaldIngesterAppendsFail
  pause: 4m
  ends_within: 3m
  series:
    - {name: 'loki_distributor_ingester_append_failures_total{ingester="10.0.0.8:9095"}', growth: [0, 60]}
    - {name: 'loki_distributor_ingester_appends_total{ingester="10.0.0.8:9095"}', growth: [60, 60]}
- {alert: SkaldIngesterDiskFilling, series: [{name: loki_ingester_wal_disk_usage_percent, value: [40, 85]}]}
- {alert: SkaldIngesterDiskFilling, series: [{name: 'skald_dependency_up{dependency="wal_disk"}', value: [1, 0]}]}
- alert: SkaldIngesterFlushesFail
  pause: 5m # three attempts at 128 MiB, which the store never answers
  lasts: 17m
  series:
    - {name: skald_ingester_flush_failures_total, growth: [0, 6]}
    - {name: skald_ingester_flushes_total, growth: [4, 0]}
- {alert: SkaldIngesterFlushesLag, series: [{name: loki_ingester_flush_queue_length, value: [1, 20]}]}
- {alert: SkaldWriteAheadLogDamaged, event: true, series: [{name: loki_ingester_wal_corruptions_total, growth: [0, 4]}]}
- {alert: SkaldWriteAheadLogDamaged, event: true, series: [{name: skald_ingester_wal_sync_failures_total, growth: [0, 4]}]}
- {alert: SkaldWriteAheadLogDamaged, event: true, series: [{name: skald_ingester_wal_write_failures_total, growth: [0, 4]}]}
- {alert: SkaldLinesDiscarded, pause: 4m, ends_within: 5m, series: [{name: loki_discarded_samples_total, growth: [0, 6000]}]}
- alert: SkaldPushesRefused
  pause: 4m
  ends_within: 5m
  series:
    - {name: 'loki_request_duration_seconds_count{route="loki_api_v1_push", status_code="429"}', growth: [0, 60]}
    - {name: 'loki_request_duration_seconds_count{route="loki_api_v1_push", status_code="204"}', growth: [60, 0]}
- {alert: SkaldTenantSilent, history: 25h, lasts: 35m, series: [{name: loki_distributor_lines_received_total, growth: [60, 0]}]}

- {alert: SkaldSyslogMessagesDropped, event: true, series: [{name: skald_syslog_dropped_messages_total, growth: [0, 4]}]}
# The consumers catch up far more slowly than they fell behind.
- {alert: SkaldKafkaLags, ends_within: 5m, series: [{name: skald_kafka_lag_records, growth: [-1000, 100000]}]}
- {alert: SkaldKafkaUnreachable, series: [{name: skald_kafka_up, value: [1, 0]}]}
- {alert: SkaldKafkaRecordsExpired, event: true, series: [{name: 'skald_kafka_records_total{outcome="expired"}', growth: [0, 4]}]}

- {alert: SkaldCompactionLags, series: [{name: skald_compactor_tail_age_seconds, value: [120, 4000]}]}
- {alert: SkaldMergesLag, series: [{name: skald_compactor_merge_backlog_bytes, value: [0, 1000]}]}
- {alert: SkaldRetentionCutShort, series: [{name: skald_compactor_cutoff_age_seconds, value: [1000000, 86400]}]}
- {alert: SkaldRetentionShortened, series: [{name: skald_compactor_retention_removal_timestamp_seconds, value: [null, 86400]}]}
- {alert: SkaldClockInDoubt, severity: critical, series: [{name: skald_compactor_clock_doubt_seconds, value: [0, 86400]}]}
- alert: SkaldClockInDoubt
  severity: warning
  series:
    - {name: skald_compactor_clock_doubt_seconds, value: [0, 86400]}
    - {name: skald_compactor_clock_doubt_harmless, value: [0, 1]}
- alert: SkaldStoreDiskFilling
  series:
    - {name: skald_compactor_store_disk_used_bytes, value: [50, 85]}
    - {name: skald_compactor_store_disk_size_bytes, value: [100, 100]}
- {alert: SkaldStoreDiskFullOfOtherFiles, series: [{name: skald_compactor_store_disk_limit_suspended, value: [0, 1]}]}
- alert: SkaldCatalogOutgrowsMemory
  series:
    - {name: skald_compactor_catalog_memory_bytes, value: [85, 85]}
    - {name: skald_compactor_catalog_memory_limit_bytes, value: [400, 100]}
- {alert: SkaldCatalogRootLarge, series: [{name: skald_compactor_catalog_root_bytes, value: [1000, 70000000]}]}
- alert: SkaldCompactionFails
  pause: 11m # the interval of retention, and the wait for the next round
  lasts: 15m
  ends_within: 14m
  series: [{name: skald_compactor_failures_total, growth: [0, 4]}]
- {alert: SkaldLinesUnreadable, series: [{name: 'skald_compactor_losses{state="open"}', value: [0, 1]}]}
- {alert: SkaldObjectsDamaged, series: [{name: 'skald_compactor_losses{state="suspected"}', value: [0, 1]}]}
- {alert: SkaldObjectsDamaged, event: true, series: [{name: skald_index_gateway_damaged_objects_total, growth: [0, 4]}]}
- {alert: SkaldLinesGivenUp, series: [{name: 'skald_compactor_losses{state="given_up"}', value: [0, 1]}]}
- alert: SkaldIndexGatewayFails
  pause: 4m
  ends_within: 3m
  series:
    - {name: skald_index_gateway_view_failures_total, growth: [0, 60]}
    - {name: skald_index_gateway_views_total, growth: [60, 60]}
- {alert: SkaldOverridesInvalid, series: [{name: loki_runtime_config_last_reload_successful, value: [1, 0]}]}

- alert: SkaldRulesFail
  pause: 30m # the group's interval
  ends_within: 2m
  series:
    - {name: skald_ruler_failing_rules, value: [0, 1]}
    - {name: loki_prometheus_rule_evaluation_failures_total, growth: [0, 4]}
- alert: SkaldRulesTooSlow
  pause: 10m
  lasts: 15m
  ends_within: 14m
  series: [{name: loki_prometheus_rule_group_iterations_missed_total, growth: [0, 4]}]
- {alert: SkaldRulesUnreadable, series: [{name: loki_ruler_config_last_reload_successful, value: [1, 0]}]}
- alert: SkaldRulesUnreadable
  pause: 135s # the longest backoff, and four reads that stall
  ends_within: 4m
  series: [{name: skald_ruler_load_failures_total, growth: [0, 4]}]
- alert: SkaldRuleStateNotSaved
  pause: 135s # seven writes that time out
  ends_within: 4m
  series: [{name: skald_ruler_checkpoint_failures_total, growth: [0, 4]}]
- alert: SkaldAlertsNotSent
  pause: 2m # the next resend, and five attempts that time out
  ends_within: 3m
  series: [{name: loki_prometheus_notifications_dropped_total, growth: [0, 4]}]
- {alert: SkaldAlertsNotSent, lasts: 10m, series: [{name: loki_prometheus_notifications_queue_length, value: [0, 1]}]}
- alert: SkaldRecordedSamplesLost
  pause: 10m # the group's interval
  lasts: 5m
  ends_within: 14m
  series: [{name: loki_ruler_wal_prometheus_remote_storage_samples_failed_total, growth: [0, 4]}]
