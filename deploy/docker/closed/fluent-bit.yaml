# Generates its own lines, to demonstrate the Loki output.
service:
  flush: 1
  log_level: warn
pipeline:
  inputs:
    - name: dummy
      tag: heartbeat
      rate: 1
      dummy: '{"level":"info","message":"heartbeat of fluent-bit"}'
  outputs:
    - name: loki
      match: '*'
      host: skald
      port: 3100
      tls: on
      tls.ca_file: /run/skald/ca.crt
      bearer_token: ${SKALD_TOKEN}
      labels: job=fluentbit, app=heartbeat
      line_format: json
      retry_limit: no_limits # otherwise lines are dropped after one retry
