apiVersion: 1
datasources:
  - name: Skald
    type: loki
    uid: skald
    access: proxy
    url: https://skald:3100
    isDefault: true
    jsonData:
      maxLines: 1000
      tlsAuthWithCACert: true
      httpHeaderName1: Authorization
      # Links to the data source `tempo`; see docs/tempo-and-mimir.md. Grafana reads `$$` as `$`.
      derivedFields:
        - name: TraceID
          matcherType: label
          matcherRegex: ^trace_id$$
          datasourceUid: tempo
          url: $${__value.raw}
        - name: TraceID in line
          matcherType: regex
          matcherRegex: '[tT]race[_.-]?[iI][dD]\W{1,4}([0-9a-fA-F]{16,32})\b'
          datasourceUid: tempo
          url: $${__value.raw}
    secureJsonData:
      tlsCACert: $__file{/run/skald/ca.crt}
      httpHeaderValue1: Bearer $__file{/run/skald/grafana.token}
  - name: Prometheus
    type: prometheus
    uid: prometheus
    access: proxy
    url: http://prometheus:9090
