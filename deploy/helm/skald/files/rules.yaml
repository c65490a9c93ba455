# The core alerts, each with advice on what to check. The selectors name no job, so the rules cover
# every Skald that this Prometheus scrapes. The chart's monitoring.rules.runbookUrl turns each `runbook` into a URL.
#
# A range keeps a condition true after its fault has ended, and `for` counts that time too. So a range is longer than the
# pause between retries and well below `for`, or a sign of recovery overrules it. Each alert needs a fault in
# tests/deploy/faults.yaml, which tests that.
groups:
  - name: skald-requests
    rules:
      # Alloy and Promtail wait up to five minutes between retries. Two minutes without a request are no recovery.
      - alert: SkaldRequestErrors
        expr: |
          100 * sum by (namespace, job, route) (rate(loki_request_duration_seconds_count{status_code=~"5.."}[7m]))
            / sum by (namespace, job, route) (rate(loki_request_duration_seconds_count[7m])) > 10
          unless
          100 * sum by (namespace, job, route) (rate(loki_request_duration_seconds_count{status_code!~"5.."}[2m]))
            / sum by (namespace, job, route) (rate(loki_request_duration_seconds_count[2m])) >= 90
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.job }} has a high error rate on {{ $labels.route }}'
          description: '{{ printf "%.1f" $value }} % of requests fail with 5xx. The process logs the reason.'
          runbook: docs/runbooks.md#skaldrequesterrors
      - alert: SkaldRequestPanics
        expr: sum by (namespace, job, instance, pod) (increase(loki_panic_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} has panicked'
          description: 'This is a bug in Skald. The log has the panic message, and the request ID or the task that was restarted.'
          runbook: docs/runbooks.md#skaldrequestpanics
      - alert: SkaldPushesSlow
        expr: |
          histogram_quantile(0.99, sum by (namespace, job, le) (
            rate(loki_request_duration_seconds_bucket{route=~"loki_api_v1_push|api_prom_push"}[5m]))) > 2.5
          unless
          histogram_quantile(0.99, sum by (namespace, job, le) (
            rate(loki_request_duration_seconds_bucket{route=~"loki_api_v1_push|api_prom_push"}[2m]))) <= 2.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The p99 latency of pushes is {{ printf "%.1f" $value }} s'
          description: 'Check the disk latency of the ingesters, since every push waits for an fdatasync, and then their CPU usage.'
          runbook: docs/runbooks.md#skaldpushesslow
      - alert: SkaldQueriesWait
        expr: |
          histogram_quantile(0.95, sum by (namespace, job, le) (
            rate(loki_query_scheduler_queue_duration_seconds_bucket[5m]))) > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The p95 queue time of query tasks is {{ printf "%.0f" $value }} s'
          description: 'There are too few queriers, or one tenant sends very many queries. Check the queue length by tenant.'
          runbook: docs/runbooks.md#skaldquerieswait
      - alert: SkaldNoQueriers
        expr: sum by (namespace, job) (loki_query_scheduler_connected_querier_clients) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'No querier is connected to {{ $labels.job }}'
          description: 'All queries fail. `skaldctl status` shows whether queriers run and are ready. If they are, check that their /scheduler/ring lists the schedulers.'
          runbook: docs/runbooks.md#skaldnoqueriers
      - alert: SkaldQuerierIsAvoided
        expr: max by (namespace, job) (max_over_time(skald_query_scheduler_ejected_queriers[2m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          # Schedulers of 1.4 report no names.
          summary: >-
            A query scheduler avoids {{ if eq $value 1.0 }}a querier{{ else }}{{ $value }} queriers{{ end }} after failed or slow probes
            {{- range $i, $it := printf `group by (querier) (last_over_time(skald_query_scheduler_ejected_querier{namespace=%q, job=%q}[2m]))` $labels.namespace $labels.job | query | sortByLabel "querier" }}
            {{- if $i }},{{ else }}:{{ end }} {{ $it.Labels.querier }}{{ end }}
          description: 'The other queriers take over, so queries may be slower. Check the CPU and the memory of that querier, and the network to it.'
          runbook: docs/runbooks.md#skaldquerierisavoided
      # The clock, the WAL's disk and Kafka have alerts of their own. S3 refuses requests that are signed by a wrong clock.
      - alert: SkaldDependencyFails
        expr: |
          min by (namespace, job, instance, pod, dependency) (
            skald_dependency_up{dependency!~"clock|wal_disk|kafka"}
              unless (
                skald_dependency_up{dependency=~"bucket_reads|bucket_writes"}
                  and ignoring (dependency) skald_dependency_up{dependency="clock"} == 0
              )
          ) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The dependency {{ $labels.dependency }} fails for {{ or $labels.pod $labels.instance }}'
          description: '`skaldctl status` or any /status page gives the cause. Work fails over to healthier peers, if there are any.'
          runbook: docs/runbooks.md#skalddependencyfails
      - alert: SkaldClockIsWrong
        expr: min by (namespace, job, instance, pod) (skald_dependency_up{dependency="clock"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ or $labels.pod $labels.instance }} disagrees with that of other processes'
          description: 'Check the time synchronisation (NTP) of its node. Without a clear majority, this fires for both sides, which `skaldctl status` names.'
          runbook: docs/runbooks.md#skaldclockiswrong
  - name: skald-write
    rules:
      - alert: SkaldIngesterUnhealthy
        expr: max by (namespace, name) (loki_ring_members{name="ingester",state="Unhealthy"}) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          # Processes of 1.4 report no names.
          summary: >-
            {{ if eq $value 1.0 }}An ingester is{{ else }}{{ $value }} ingesters are{{ end }} unhealthy in the ring
            {{- range $i, $it := printf `group by (member) (skald_ring_unhealthy_member{namespace=%q, name="ingester"})` $labels.namespace | query | sortByLabel "member" }}
            {{- if $i }},{{ else }}:{{ end }} {{ $it.Labels.member }}{{ end }}
          description: 'If one more goes down, pushes and queries can fail. Restart the ingester with its volume. If the volume is lost, forget the ingester at /ring.'
          runbook: docs/runbooks.md#skaldingesterunhealthy
      - alert: SkaldTooFewZones
        expr: max by (namespace) (skald_ring_missing_zones) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The replication factor needs ingesters in {{ $value }} more zones'
          description: 'Lines get fewer replicas, and pushes can fail whenever an ingester restarts.'
          runbook: docs/runbooks.md#skaldtoofewzones
      - alert: SkaldMisdirectedCalls
        expr: sum by (namespace, job, instance, pod) (rate(skald_misdirected_calls_total[5m])) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} refuses calls that are meant for another process or cluster'
          description: 'Start or forget the ring member that had this address before.'
          runbook: docs/runbooks.md#skaldmisdirectedcalls
      # Processes join each other again once a minute.
      - alert: SkaldForeignGossip
        expr: sum by (namespace) (rate(skald_gossip_foreign_messages_total[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Memberlist gossip arrives from processes that use a different bucket'
          description: 'Give each cluster its own memberlist.cluster_label, or correct storage_config.'
          runbook: docs/runbooks.md#skaldforeigngossip
      # Distributors report an ingester by its gRPC address, and skald_ingester_info links that to its own metrics.
      # A full disk is left to SkaldIngesterDiskFilling.
      - alert: SkaldIngesterAppendsFail
        expr: |
          100 * sum by (namespace, ingester) (rate(loki_distributor_ingester_append_failures_total[5m]))
            / sum by (namespace, ingester) (rate(loki_distributor_ingester_appends_total[5m])) > 10
          unless
          100 * sum by (namespace, ingester) (rate(loki_distributor_ingester_append_failures_total[2m]))
            / sum by (namespace, ingester) (rate(loki_distributor_ingester_appends_total[2m])) <= 10
          unless on (namespace, ingester)
          (skald_ingester_info and ignoring (dependency, ingester, member) skald_dependency_up{dependency="wal_disk"} == 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          # The address stays unless exactly one ingester has had it lately.
          summary: >-
            {{ printf "%.0f" $value }} % of the writes to
            {{ $names := printf `group by (member) (last_over_time(skald_ingester_info{namespace=%q, ingester=%q}[1h]))` $labels.namespace $labels.ingester | query }}
            {{- if eq (len $names) 1 }}{{ $names | first | label "member" }}{{ else }}{{ $labels.ingester }}{{ end }} fail
          description: 'Pushes succeed as long as a quorum of replicas accepts them. Check the log, disk and network of that ingester.'
          runbook: docs/runbooks.md#skaldingesterappendsfail
      # A quota, a lack of inodes or a lower disk_full_threshold stops the WAL below 80 %. The value is then 0.
      - alert: SkaldIngesterDiskFilling
        expr: |
          max by (namespace, job, instance, pod) (loki_ingester_wal_disk_usage_percent) > 80
          or min by (namespace, job, instance, pod) (skald_dependency_up{dependency="wal_disk"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The WAL disk of {{ or $labels.pod $labels.instance }} is {{ if $value }}{{ $value }} % {{ end }}full'
          description: 'Above ingester.wal.disk_full_threshold, the ingester rejects pushes unless 2 GB are free. If SkaldIngesterFlushesFail fires too, fix that first. Otherwise check compaction, or enlarge the volume.'
          runbook: docs/runbooks.md#skaldingesterdiskfilling
      # A retry follows within 10 s, but a large upload to a store that hangs takes minutes to fail. A flush ends the
      # condition at once, and so does a restart.
      - alert: SkaldIngesterFlushesFail
        expr: |
          sum by (namespace, job, instance, pod) (
            increase(skald_ingester_flush_failures_total[7m]) > 0 and skald_ingester_flush_failures_total > 0
              unless increase(skald_ingester_flushes_total[2m]) > 0
          )
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} cannot write to the object store'
          description: 'The WAL keeps the unflushed lines, so nothing is lost while its disk has room. The log has the error of the object store.'
          runbook: docs/runbooks.md#skaldingesterflushesfail
      # Failing flushes and a full disk lengthen the queue too, and have alerts of their own.
      - alert: SkaldIngesterFlushesLag
        expr: |
          max by (namespace, job, instance, pod) (
            loki_ingester_flush_queue_length > 8
              unless (increase(skald_ingester_flush_failures_total[7m]) > 0 unless increase(skald_ingester_flushes_total[2m]) > 0)
              unless ignoring (dependency) skald_dependency_up{dependency="wal_disk"} == 0
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The flush queue of {{ or $labels.pod $labels.instance }} has {{ $value }} memtables'
          description: 'The ingester receives lines faster than it can encode and upload them.'
          runbook: docs/runbooks.md#skaldingesterflusheslag
      # A replay can find corrupt records before the first scrape, which increase() does not see.
      - alert: SkaldWriteAheadLogDamaged
        expr: |
          sum by (namespace, job, instance, pod) (
            increase(loki_ingester_wal_corruptions_total[1h]) > 0
            or (loki_ingester_wal_corruptions_total > 0 unless last_over_time(loki_ingester_wal_corruptions_total[1h] offset 1h))
            or increase(skald_ingester_wal_sync_failures_total[1h]) > 0
            or increase(skald_ingester_wal_write_failures_total[1h]) > 0
          )
        labels: {severity: critical}
        annotations:
          summary: 'The WAL disk of {{ or $labels.pod $labels.instance }} is failing'
          description: 'The WAL has corrupt records, or its writes or syncs fail. The other replicas have the lines. Replace the disk.'
          runbook: docs/runbooks.md#skaldwriteaheadlogdamaged
      - alert: SkaldLinesDiscarded
        expr: sum by (namespace, tenant, reason) (rate(loki_discarded_samples_total[5m])) > 1
        for: 15m
        labels: {severity: info}
        annotations:
          summary: '{{ printf "%.0f" $value }} lines per second of {{ $labels.tenant }} are discarded: {{ $labels.reason }}'
          description: 'The lines exceed a limit of the tenant, or fail validation. Agents get the reason in the response, and `skaldctl refusals` lists the streams.'
          runbook: docs/runbooks.md#skaldlinesdiscarded
      # The least rate leaves out a scanner on a route that nobody else uses. Over gRPC, a 429 is Unavailable.
      - alert: SkaldPushesRefused
        expr: |
          100 * (sum by (namespace, job, route) (rate(loki_request_duration_seconds_count{
              route=~"loki_api_v1_push|api_prom_push|otlp_v1_logs|insert_.+|elasticsearch.*|.+LogsService.Export",
              status_code=~"40[013]|41[35]|42[29]|InvalidArgument|Unauthenticated|PermissionDenied|ResourceExhausted|Unavailable"
            }[5m])) > 0.05)
            / sum by (namespace, job, route) (rate(loki_request_duration_seconds_count[5m])) > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ printf "%.0f" $value }} % of the pushes to {{ $labels.route }} are refused, wholly or in part'
          description: 'Agents drop most such lines. /status has the reasons and their remedies, and the log of the distributors names the senders.'
          runbook: docs/runbooks.md#skaldpushesrefused
  # This rule reads 36 hours of samples, so it runs less often.
  - name: skald-tenants
    interval: 5m
    rules:
      # Steady means lines in all 96 quarter hours of a day, which has ended within the last 12 hours.
      - alert: SkaldTenantSilent
        expr: |
          max_over_time(count_over_time(
            (sum by (namespace, tenant) (rate(loki_distributor_lines_received_total[15m])) > 0)[1d:15m])[12h:15m]) >= 96
            unless sum by (namespace, tenant) (rate(loki_distributor_lines_received_total[30m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The ingestion rate of {{ $labels.tenant }} has dropped to zero, after a day of steady traffic'
          description: 'Look for refusals on /status. If there are none, its agents have stopped or cannot reach Skald.'
          runbook: docs/runbooks.md#skaldtenantsilent
  - name: skald-sources
    rules:
      - alert: SkaldSyslogMessagesDropped
        expr: sum by (namespace, job, listener, reason) (increase(skald_syslog_dropped_messages_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The syslog listener {{ $labels.listener }} drops messages: {{ $labels.reason }}'
          description: 'The messages are lost, because senders do not retry them. The log of the distributor names the remedy. Over TCP, senders wait instead.'
          runbook: docs/runbooks.md#skaldsyslogmessagesdropped
      - alert: SkaldKafkaLags
        expr: |
          sum by (namespace, job, topic) (skald_kafka_lag_records) > 10000
            and sum by (namespace, job, topic) (deriv(skald_kafka_lag_records[5m])) >= 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The consumer lag of the topic {{ $labels.topic }} is {{ $value | humanize }} records, and is not shrinking'
          description: 'Nothing is lost until Kafka deletes the unread records. If the log shows retries, check the limits of the tenant and the ingesters. Otherwise add consumers.'
          runbook: docs/runbooks.md#skaldkafkalags
      - alert: SkaldKafkaUnreachable
        expr: min by (namespace, job, instance, pod) (skald_kafka_up) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} cannot consume from Kafka'
          description: 'Its lag is not measured meanwhile. `skaldctl status` has the reason: check kafka.brokers, kafka.topics, kafka.authentication, and the ACLs of the group and the topics.'
          runbook: docs/runbooks.md#skaldkafkaunreachable
      - alert: SkaldKafkaRecordsExpired
        # The series begins with the first loss, which increase() does not see. One failed scrape is no beginning.
        expr: |
          sum by (namespace, job, topic) (
            increase(skald_kafka_records_total{outcome="expired"}[1h]) > 0
            or (skald_kafka_records_total{outcome="expired"} > 0 unless last_over_time(skald_kafka_records_total[1h] offset 1h))
          )
        labels: {severity: critical}
        annotations:
          summary: 'Kafka deleted {{ $value | humanize }} records of the topic {{ $labels.topic }} before they were read'
          description: 'They are lost. Reading continues at the oldest record. Raise the retention of the topic, and find out why the consumers were behind.'
          runbook: docs/runbooks.md#skaldkafkarecordsexpired
  - name: skald-storage
    rules:
      - alert: SkaldCompactionLags
        expr: max by (namespace, job) (skald_compactor_tail_age_seconds) > 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Compaction of flushed objects is {{ $value | humanizeDuration }} behind'
          description: 'Queries read more objects than they need, and the WALs of ingesters grow. Add compactors, unless SkaldCompactionFails fires too.'
          runbook: docs/runbooks.md#skaldcompactionlags
      - alert: SkaldMergesLag
        expr: max by (namespace, job) (skald_compactor_merge_backlog_bytes) > 0
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: 'Compactors have had a backlog of merges for three hours'
          description: 'Queries are slower, because they read many small pieces of data. Add compactors or cores.'
          runbook: docs/runbooks.md#skaldmergeslag
      - alert: SkaldRetentionCutShort
        expr: min by (namespace, tenant) (skald_compactor_cutoff_age_seconds) < 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Size-based retention keeps only {{ $value | humanizeDuration }} of logs for {{ $labels.tenant }}'
          description: 'Older lines were deleted. Raise retention_size, enlarge the disk, or send fewer lines.'
          runbook: docs/runbooks.md#skaldretentioncutshort
      - alert: SkaldRetentionShortened
        expr: min by (namespace, tenant) (skald_compactor_retention_removal_timestamp_seconds)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A change of retention hides lines of {{ $labels.tenant }}, and removes them at {{ $value | humanizeTimestamp }}'
          description: 'If the change is a mistake, restore the earlier settings before that time, and the lines come back. Otherwise wait, or run skaldctl retention apply.'
          runbook: docs/runbooks.md#skaldretentionshortened
      - alert: SkaldClockInDoubt
        expr: max by (namespace) (skald_compactor_clock_doubt_seconds unless skald_compactor_clock_doubt_harmless == 1) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The clock of the store has jumped {{ $value | humanizeDuration }} ahead'
          description: 'If the compactors were off for that long, do nothing. Otherwise correct the clock, or stop them. After two hours, retention removes lines by the new time.'
          runbook: docs/runbooks.md#skaldclockindoubt
      - alert: SkaldClockInDoubt
        expr: max by (namespace) (skald_compactor_clock_doubt_seconds and skald_compactor_clock_doubt_harmless == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of the store has jumped {{ $value | humanizeDuration }} ahead'
          description: 'If the compactors were off for that long, do nothing. Otherwise correct the clock. The new time would remove none of the stored lines.'
          runbook: docs/runbooks.md#skaldclockindoubt
      - alert: SkaldStoreDiskFilling
        expr: |
          max by (namespace, instance, pod) (
            skald_compactor_store_disk_used_bytes > 0.6 * skald_compactor_store_disk_size_bytes
              and predict_linear(skald_compactor_store_disk_used_bytes[1d], 3 * 86400) > 0.9 * skald_compactor_store_disk_size_bytes
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The disk of the store at {{ or $labels.pod $labels.instance }} will be nearly full within three days'
          description: 'Pushes fail on a full disk. To remove the oldest lines instead, set compactor.retention_disk_percent and compactor.retention_enabled.'
          runbook: docs/runbooks.md#skaldstorediskfilling
      - alert: SkaldStoreDiskFullOfOtherFiles
        expr: max by (namespace, instance, pod) (skald_compactor_store_disk_limit_suspended) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Other files fill the disk of the store at {{ or $labels.pod $labels.instance }} to its limit'
          description: 'compactor.retention_disk_percent removes no lines meanwhile, so pushes fail once the disk is full. Remove other files, or enlarge the disk.'
          runbook: docs/runbooks.md#skaldstorediskfullofotherfiles
      - alert: SkaldCatalogOutgrowsMemory
        expr: |
          max by (namespace, job) (skald_compactor_catalog_memory_bytes / skald_compactor_catalog_memory_limit_bytes) > 0.8
          or
          max by (namespace, job) (skald_compactor_catalog_memory_bytes / skald_compactor_catalog_memory_limit_bytes) > 0.4
          and predict_linear(max by (namespace, job) (skald_compactor_catalog_memory_bytes / skald_compactor_catalog_memory_limit_bytes)[7d:1h], 28 * 86400) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The catalog (index) uses {{ $value | humanizePercentage }} of its memory budget in {{ $labels.job }}'
          description: 'The budget is nearly used up, or will be within four weeks. Compaction and retention then stop. Raise the memory limit of the compactors.'
          runbook: docs/runbooks.md#skaldcatalogoutgrowsmemory
      - alert: SkaldCatalogRootLarge
        expr: max by (namespace, job) (skald_compactor_catalog_root_bytes) > 64 * 1024 * 1024
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The root object of the catalog (index) has {{ $value | humanize1024 }}B'
          description: 'Compaction fails once it exceeds 128 MiB. Shorten the retention, or move tenants to another cluster.'
          runbook: docs/runbooks.md#skaldcatalogrootlarge
      # Retention is tried again after ten minutes, and `for` with so long a range would begin long after a repair. So this
      # begins only at a failure that follows 15 minutes of failures, and then holds until the next is due.
      - alert: SkaldCompactionFails
        expr: |
          max_over_time((
            sum by (namespace, job, instance, pod) (increase(skald_compactor_failures_total[2m])) > 0
              and sum by (namespace, job, instance, pod) (increase(skald_compactor_failures_total[12m] offset 3m)) > 0
              and sum by (namespace, job, instance, pod) (increase(skald_compactor_failures_total[12m] offset 15m)) > 0
          )[11m:1m])
        labels: {severity: warning}
        annotations:
          summary: 'Compaction is failing in {{ or $labels.pod $labels.instance }}'
          description: 'The log of the compactor gives the cause, which is usually an error of the object store.'
          runbook: docs/runbooks.md#skaldcompactionfails
      - alert: SkaldLinesUnreadable
        expr: max by (namespace) (skald_compactor_losses{state="open"}) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} missing or corrupt objects have no copy, and queries of their lines fail'
          description: 'skaldctl bucket verify names them. Put them back, or run skaldctl backup restore or skaldctl bucket repair.'
          runbook: docs/runbooks.md#skaldlinesunreadable
      - alert: SkaldObjectsDamaged
        expr: |
          max by (namespace) (skald_compactor_losses{state=~"suspected|covered|healed"}) > 0
            or sum by (namespace) (increase(skald_index_gateway_damaged_objects_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Stored objects went missing or were corrupted'
          description: 'Skald recovers the objects that have a copy. Find the cause, and run skaldctl bucket verify.'
          runbook: docs/runbooks.md#skaldobjectsdamaged
      - alert: SkaldLinesGivenUp
        expr: max by (namespace) (skald_compactor_losses{state="given_up"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Lines were lost, so queries return incomplete results'
          description: 'skaldctl bucket dismiss lists their tenants and times, and ends this alert with --apply.'
          runbook: docs/runbooks.md#skaldlinesgivenup
      - alert: SkaldIndexGatewayFails
        expr: |
          100 * sum by (namespace, job, instance, pod) (rate(skald_index_gateway_view_failures_total[5m]))
            / sum by (namespace, job, instance, pod) (rate(skald_index_gateway_views_total[5m])) > 5
          unless
          100 * sum by (namespace, job, instance, pod) (rate(skald_index_gateway_view_failures_total[2m]))
            / sum by (namespace, job, instance, pod) (rate(skald_index_gateway_views_total[2m])) <= 5
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ printf "%.0f" $value }} % of the requests to the index gateway {{ or $labels.pod $labels.instance }} fail'
          description: 'The queries that depend on them fail too. Usually the index gateway cannot read the object store.'
          runbook: docs/runbooks.md#skaldindexgatewayfails
      - alert: SkaldOverridesInvalid
        expr: min by (namespace, job, instance, pod) (loki_runtime_config_last_reload_successful) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} cannot reload the overrides file'
          description: 'The previous limits stay in effect. The log names the invalid line, and `skald -verify-config` checks a file before you deploy it.'
          runbook: docs/runbooks.md#skaldoverridesinvalid
  - name: skald-rules
    rules:
      - alert: SkaldRulesFail
        expr: |
          sum by (namespace, job, user, rule_group) (skald_ruler_failing_rules) > 0
          or sum by (namespace, job, user, rule_group) (rate(loki_prometheus_rule_evaluation_failures_total[2m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Rules of {{ $labels.user }} in {{ $labels.rule_group }} cannot be evaluated'
          description: 'Their alerts neither fire nor resolve meanwhile. `skaldctl rules list` shows the error of each rule.'
          runbook: docs/runbooks.md#skaldrulesfail
      # Misses are counted when a slow evaluation ends. The form is that of SkaldCompactionFails.
      - alert: SkaldRulesTooSlow
        expr: |
          max_over_time((
            sum by (namespace, job, user, rule_group) (increase(loki_prometheus_rule_group_iterations_missed_total[2m])) > 0
              and sum by (namespace, job, user, rule_group) (increase(loki_prometheus_rule_group_iterations_missed_total[12m] offset 3m)) > 0
              and sum by (namespace, job, user, rule_group) (increase(loki_prometheus_rule_group_iterations_missed_total[12m] offset 15m)) > 0
          )[11m:1m])
        labels: {severity: warning}
        annotations:
          summary: 'The rules in {{ $labels.rule_group }} take longer than their interval'
          description: 'Evaluations are missed. Lengthen the interval, shorten the ranges, or add queriers.'
          runbook: docs/runbooks.md#skaldrulestooslow
      # A load is tried again within a minute, and takes another to fail if the bucket hangs.
      - alert: SkaldRulesUnreadable
        expr: |
          min by (namespace, job, user) (loki_ruler_config_last_reload_successful) == 0
          or sum by (namespace, job, instance, pod) (rate(skald_ruler_load_failures_total[4m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ if $labels.user }}Rules of {{ $labels.user }} cannot be read{{ else }}{{ or $labels.pod $labels.instance }} cannot read any rules{{ end }}'
          description: 'The last valid rules stay in effect. The log of the ruler names the file or object.'
          runbook: docs/runbooks.md#skaldrulesunreadable
      # A write to a bucket that hangs takes two minutes to fail.
      - alert: SkaldRuleStateNotSaved
        expr: sum by (namespace, job, instance, pod) (rate(skald_ruler_checkpoint_failures_total[4m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} cannot read or write the state of alerts'
          description: 'Alerting continues. The log of the ruler says whether the bucket or its disk fails.'
          runbook: docs/runbooks.md#skaldrulestatenotsaved
      # Alerts are sent again each minute, and the attempts at a receiver that hangs take another.
      - alert: SkaldAlertsNotSent
        expr: |
          sum by (namespace, job, user) (rate(loki_prometheus_notifications_dropped_total[3m])) > 0
          or sum by (namespace, job, user) (min_over_time(loki_prometheus_notifications_queue_length[3m])) > 0
        for: 7m
        labels: {severity: critical}
        annotations:
          summary: 'Alert notifications of {{ $labels.user }} are not delivered'
          description: 'An Alertmanager or a webhook is unreachable, or rejects them. The log of the ruler has its response.'
          runbook: docs/runbooks.md#skaldalertsnotsent
      # Samples are sent once in a group's interval. The form is that of SkaldCompactionFails, with five minutes of losses.
      - alert: SkaldRecordedSamplesLost
        expr: |
          max_over_time((
            sum by (namespace, job, user) (increase(loki_ruler_wal_prometheus_remote_storage_samples_failed_total[2m])) > 0
              and sum by (namespace, job, user) (increase(loki_ruler_wal_prometheus_remote_storage_samples_failed_total[12m] offset 5m)) > 0
          )[11m:1m])
        labels: {severity: warning}
        annotations:
          summary: 'Recorded series of {{ $labels.user }} have gaps'
          description: 'The remote write receiver rejects samples, or was unreachable until the buffer of 256 MB overflowed.'
          runbook: docs/runbooks.md#skaldrecordedsampleslost
