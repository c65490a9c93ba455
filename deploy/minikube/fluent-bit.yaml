# Values for the chart fluent/fluent-bit-collector. See docs/minikube.md. The anchors are for docs/teams.md.
storage: {enabled: true} # or the chart drops `db`, which keeps the position in each file
config:
  service:
    multiline_buffer_limit: 900KB # Skald refuses lines above 1 MB
  # The built-in parsers mix stdout with stderr, and stop at the marks with which Python 3.11 underlines code.
  # Other lines have no rule: it would make them wait, or, with `next_state: start_state`, make Fluent Bit send them twice.
  multilineParsers:
    - name: traces
      type: regex
      key_group: stream
      rules:
        - {state: start_state, regex: '/^Traceback \(/', next_state: python}
        - {state: python, regex: '/^\s/', next_state: python}
        - {state: python, regex: '/^[\w.<>]+(: |$)/', next_state: raised}
        - {state: raised, regex: '/^($|During handling of the above|The above exception was)/', next_state: chained}
        - {state: chained, regex: '/^($|During handling of the above|The above exception was)/', next_state: chained}
        - {state: chained, regex: '/^Traceback \(/', next_state: python}
        - {state: start_state, regex: '/^(panic: |fatal error: )|^[^{].*http: panic serving/', next_state: go}
        - {state: go, regex: '/^($|\t|\[signal |goroutine \d+ |runtime stack:|created by |\.\.\.|\S+\(.*\)$)/', next_state: go}
        - {state: start_state, regex: '/^(?!\{).*(Exception|Error|Throwable)(: |$)|^Exception in thread |^\tat /', next_state: java}
        - {state: java, regex: '/^(\t| +(at |[A-Z][a-z]+: )|Caused by: )/', next_state: java}
  pipeline:
    # The chart's own input mislabels the lines of a pod with a dot in its name. This one reads the names from the file's path.
    inputs:
      - &pods
        name: tail
        tag: kubernetes.* # a tag for each file keeps the traces of two containers apart
        path: /var/log/containers/*.log
        path_key: file
        multiline.parser: cri
        read_from_head: true
        skip_long_lines: true
        db: ${STORAGE_PATH}/tail.db
        storage.type: filesystem # unsent lines survive a restart
        processors:
          logs:
            - &traces {name: multiline, multiline.parser: traces, multiline.key_content: log, flush_ms: 1000}
            - &names {name: content_modifier, action: extract, key: file, pattern: '(?<pod>[^/_]+)_(?<namespace>[^_]+)_(?<container>.+)-\h+\.log$'}
    outputs:
      - &skald
        name: loki
        match: kubernetes.*
        host: skald-gateway.default.svc
        port: 80
        labels: job=fluentbit, $namespace, $container
        structured_metadata: $pod
        # These two leave only the pod's own line.
        remove_keys: file, time, stream, _p
        drop_single_key: raw
        retry_limit: no_limits
