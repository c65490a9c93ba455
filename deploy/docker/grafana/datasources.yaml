apiVersion: 1
datasources:
  - name: Skald
    type: loki
    uid: skald
    access: proxy
    url: http://skald:3100
    isDefault: true
    jsonData:
      maxLines: 1000
      # Links to the data source `tempo`; see docs/tempo-and-mimir.md. Grafana reads `$$` as `$`.
      derivedFields:
        - name: TraceID
          matcherType: label
          # Without anchors it would also match `log_line_contains_trace_id`, which the link from a trace adds.
          matcherRegex: ^trace_id$$
          datasourceUid: tempo
          url: $${__value.raw}
        - name: TraceID in line
          matcherType: regex
          matcherRegex: '[tT]race[_.-]?[iI][dD]\W{1,4}([0-9a-fA-F]{16,32})\b'
          datasourceUid: tempo
          url: $${__value.raw}
  - name: Prometheus
    type: prometheus
    uid: prometheus
    access: proxy
    url: http://prometheus:9090
