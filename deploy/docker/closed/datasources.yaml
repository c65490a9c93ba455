apiVersion: 1
datasources:
  - name: Skald
    type: loki
    uid: skald
    access: proxy
    url: https://skald:3100
    isDefault: true
    jsonData: {maxLines: 1000, tlsAuthWithCACert: true, httpHeaderName1: Authorization}
    secureJsonData:
      tlsCACert: $__file{/run/skald/ca.crt}
      httpHeaderValue1: Bearer $__file{/run/skald/grafana.token}
  - name: Prometheus
    type: prometheus
    uid: prometheus
    access: proxy
    url: http://prometheus:9090
