# The OpenTelemetry Collector of a node. The chart adds the exporter's address, tenant and login. For each of
# `collector.tenants`, it copies the receiver, the exporter and the pipeline. Positions and queues are stored under their names.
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
      # Lines are joined by their file's path, so stderr gets a path of its own. `container` reads only the end of the path.
      - type: add
        if: body matches `^\S+ stderr |^\{.*"stream":"stderr"`
        field: attributes["log.file.path"]
        value: EXPR("stderr:" + attributes["log.file.path"])
      # It reads the formats of containerd, CRI-O and Docker, and joins CRI's partial lines.
      - type: container
      # Docker keeps the line break.
      - {type: regex_replace, if: 'body endsWith "\n"', field: body, regex: '\r?\n\z', replace_with: ""}
      # A line can continue a stack trace of Java, Python or Go, or be its head, which includes Python's closing exception.
      - id: classify
        type: add
        field: attributes.part
        value: >-
          EXPR(body matches `^(?:$|\t| {4}| +(?:at |[A-Z][a-z]+: )|  (?:File "|\[Previous line|[|+])|Caused by: |During handling of the above|The above exception was|\[signal |goroutine \d+ .*\]:$|runtime stack:$|created by \S+\.|\.\.\..* frames elided|[\w./-]+\S*\((?:(?:0x|\{|\.\.\.|_).*)?\)$)` ? "rest"
          : body matches `^(?:Traceback \(|Exception in thread |fatal error: |[\w.$<>]*[a-z][\w.$<>]*: |[\w.$]*[A-Z][a-z]\w*$)` ? "head"
          : body startsWith "{" ? "other"
          : body contains "Exception" || body contains "Error: " || body contains "panic" ? "head"
          : "other")
        output: [trace_lines, other_lines]
      # A line that waits already counts as read, and a crash would lose it. So other lines go past the joining.
      - {id: other_lines, type: filter, expr: attributes.part != "other", output: labels}
      # An empty copy of each takes its place there, to end the trace before it.
      - {id: trace_lines, type: add, if: attributes.part == "other", field: body, value: ""}
      - id: join_frames
        type: recombine
        is_first_entry: attributes.part != "rest"
        combine_field: body
        # Otherwise indented lines after an empty copy would get its time.
        overwrite_with: newest
        force_flush_period: 1s
        max_log_size: 128KiB
        max_batch_size: 0
        max_unmatched_batch_size: 0
      # Python names the exception after the frames, and may go on with another traceback.
      - id: join_python
        type: recombine
        is_last_entry: not (body startsWith "Traceback (" || body endsWith "exception occurred:\n" || body endsWith "following exception:\n")
        combine_field: body
        overwrite_with: newest
        # The exception has waited for `join_frames`.
        force_flush_period: 2s
        max_log_size: 256KiB
      - {type: filter, expr: attributes.part == "other" && body == ""}
      # The labels are the namespace, the workload, the container and the service. Pods come and go, so their names are metadata.
      - {id: labels, type: copy, from: 'resource["k8s.container.name"]', to: 'resource["service.name"]'}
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
