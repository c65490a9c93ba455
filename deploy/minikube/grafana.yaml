# Values for the chart grafana-community/grafana. See docs/minikube.md.
adminPassword: admin
grafana.ini:
  # Grafana would replace its Loki plugin at each start, and lose the data source if its root file system is read-only.
  plugins: {preinstall_auto_update: false}
datasources:
  skald.yaml:
    apiVersion: 1
    datasources:
      - name: Skald
        type: loki
        uid: skald
        access: proxy
        url: http://skald-gateway.default.svc
        isDefault: true
        jsonData:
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
