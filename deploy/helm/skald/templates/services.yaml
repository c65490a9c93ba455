{{- /* Two Services per component, one of them headless, and one Service for gossip. */}}
{{- $root := . }}
{{- $closed := include "skald.closed" . | fromYaml }}
{{- range $key, $c := include "skald.components" . | fromYaml }}
{{- range $headless := list false true }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $c.name }}{{ if $headless }}-headless{{ end }}
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $c.role) | nindent 4 }}
    {{- if $headless }}
    prometheus.io/service-monitor: "false"
    {{- end }}
spec:
  type: ClusterIP
  {{- if $headless }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- include "skald.selector" (dict "root" $root "component" $c.role) | nindent 4 }}
  ports:
    {{- if eq $closed.scheme "https" }}
    - {name: http-metrics, port: 3100, targetPort: http-metrics, appProtocol: https}
    - {name: grpc, port: 9095, targetPort: grpc, appProtocol: tls}
    {{- else }}
    - {name: http-metrics, port: 3100, targetPort: http-metrics}
    - {name: grpc, port: 9095, targetPort: grpc, appProtocol: kubernetes.io/h2c}
    {{- end }}
    {{- $otlp := dig "server" "otlp_listen_port" 0 $root.Values.config | int }}
    {{- if and $otlp (has "/otlp/v1/logs" ($c.paths | default list)) }}
    - {name: grpc-otlp, port: {{ $otlp }}, targetPort: {{ $otlp }}, appProtocol: {{ ternary "tls" "kubernetes.io/h2c" (eq $closed.scheme "https") }}}
    {{- end }}
{{- end }}
{{- end }}
{{- if ne .Values.mode "single" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "skald.fullname" . }}-gossip
  labels:
    {{- include "skald.labels" (dict "root" . "component" "gossip") | nindent 4 }}
    prometheus.io/service-monitor: "false"
spec:
  type: ClusterIP
  clusterIP: None
  # Pods must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "skald.selector" (dict "root" . "component" "") | nindent 4 }}
    app.kubernetes.io/part-of: memberlist
  ports:
    - {name: gossip, port: 7946, targetPort: gossip}
{{- end }}
