# The OpenTelemetry Collector of a node. The chart adds the exporter's address, tenant and login.
extensions:
  # It keeps the positions in the files and the queue, so that a restart loses no line.
  file_storage:
    directory: /var/lib/collector
    compaction: {on_rebound: true, directory: /var/lib/collector}
receivers:
  file_log:
    include: [/var/log/pods/*/*/*.log]
    # Its own errors would feed back while Skald is down.
    exclude: [/var/log/pods/*/skald-collector/*.log]
    start_at: beginning
    include_file_name: false
    include_file_path: true
    preserve_trailing_whitespaces: true
    storage: file_storage
    retry_on_failure: {enabled: true, max_elapsed_time: 0s}
    operators:
      # It reads the formats of containerd, CRI-O and Docker, and joins CRI's partial lines.
      - type: container
      # The labels are the namespace, the container and the service. Pods come and go, so their names are metadata.
      - {type: copy, from: 'resource["k8s.container.name"]', to: 'resource["service.name"]'}
      - {type: move, from: 'resource["k8s.pod.name"]', to: 'attributes["k8s.pod.name"]'}
      - {type: add, field: 'resource["k8s.node.name"]', value: 'EXPR(env("NODE_NAME"))'}
      - {type: retain, fields: ['attributes["k8s.pod.name"]', 'attributes["log.iostream"]']}
processors:
  # These would become metadata. With the time of reading, each line would be a series, and one that is read again no duplicate.
  transform:
    log_statements:
      - set(log.observed_time_unix_nano, 0)
      - set(scope.name, "")
      - set(scope.version, "")
exporters:
  otlp_http:
    retry_on_failure: {enabled: true, max_elapsed_time: 0s}
    sending_queue:
      storage: file_storage
      sizer: bytes
      queue_size: 1073741824
      block_on_overflow: true
      num_consumers: 2
      # Well below the default burst of a tenant.
      batch: {sizer: bytes, flush_timeout: 1s, min_size: 524288, max_size: 2097152}
service:
  extensions: [file_storage]
  pipelines:
    logs: {receivers: [file_log], processors: [transform], exporters: [otlp_http]}
