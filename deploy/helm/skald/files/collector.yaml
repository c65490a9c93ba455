# The OpenTelemetry Collector of a node. The chart adds the exporter's address, tenant and login.
extensions:
  # It keeps the positions in the files and the queue, so that a restart loses no line.
  file_storage:
    directory: /var/lib/collector
    # Otherwise a crash of the node can damage the database, and the collector then cannot start.
    fsync: true
    compaction: {on_rebound: true, directory: /var/lib/collector}
receivers:
  file_log:
    # The kubelet renames a full file to `0.log.20260131-101500`, perhaps while the collector is down. It is known by its content.
    include: [/var/log/pods/*/*/*.log, '/var/log/pods/*/*/*.log.*[0-9]']
    # Its own errors would feed back while Skald is down.
    exclude: [/var/log/pods/*/skald-collector/*]
    start_at: beginning
    include_file_name: false
    include_file_path: true
    preserve_trailing_whitespaces: true
    storage: file_storage
    retry_on_failure: {enabled: true, max_elapsed_time: 0s}
    operators:
      # It reads the formats of containerd, CRI-O and Docker, and joins CRI's partial lines.
      - type: container
      # The labels are the namespace, the workload, the container and the service. Pods come and go, so their names are metadata.
      - {type: copy, from: 'resource["k8s.container.name"]', to: 'resource["service.name"]'}
      # The workload is the pod's name without a controller's suffix: a Deployment's hash, which a long name cuts short, or a CronJob's
      # minute, then five random characters; or a StatefulSet's ordinal. Other pods get no label, since each might add a stream.
      - type: regex_parser
        parse_from: 'resource["k8s.pod.name"]'
        regex: '^(?:(?P<workload>.+?)-(?:(?:[4-9bcdf]{6,10}-|[4-9bcdf]{1,10}|\d{8,}-)?[bcdfghjklmnpqrstvwxz24-9]{5}|\d{1,4})\z)?'
        cache: {size: 1024}
      - {type: move, if: 'attributes.workload != ""', from: attributes.workload, to: 'resource["k8s.workload"]'}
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
