{{- /* Two Services per component, one of them headless, and one each for /status, syslog and gossip. */}}
{{- $root := . }}
{{- $closed := include "skald.closed" . | fromYaml }}
{{- range $key, $c := include "skald.components" . | fromYaml }}
{{- $otlp := include "skald.otlpPort" (dict "root" $root "component" $c) | atoi }}
{{- $listeners := include "skald.syslogPorts" (dict "root" $root "component" $c) | fromYaml }}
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
  {{- else }}
  {{- include "skald.trafficDistribution" $root | nindent 2 }}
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
    {{- $protocol := ternary "tls" "kubernetes.io/h2c" (eq $closed.scheme "https") }}
    {{- if $otlp }}
    - {name: grpc-otlp, port: {{ $otlp }}, targetPort: grpc-otlp, appProtocol: {{ $protocol }}}
    {{- else if and (not $headless) (has "/otlp/v1/logs" ($c.paths | default list)) }}
    {{- /* The HTTP port serves gRPC, too. */}}
    - {name: grpc-otlp, port: 4317, targetPort: http-metrics, appProtocol: {{ $protocol }}}
    {{- end }}
    {{- range $name, $listener := $listeners }}
    - {name: {{ $name }}, port: {{ $listener.port }}, targetPort: {{ $name }}, protocol: {{ $listener.protocol }}}
    {{- end }}
{{- end }}
{{- if has "/status" $c.pages }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $c.name }}-status
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $c.role) | nindent 4 }}
    prometheus.io/service-monitor: "false"
spec:
  type: ClusterIP
  # /status must open when no pod is ready. The gateway cannot use the headless Service, whose addresses change.
  publishNotReadyAddresses: true
  selector:
    {{- include "skald.selector" (dict "root" $root "component" $c.role) | nindent 4 }}
  ports:
    - {name: http-status, port: 3100, targetPort: http-metrics{{ if eq $closed.scheme "https" }}, appProtocol: https{{ end }}}
{{- end }}
{{- if and $listeners (eq $c.name (include "skald.serviceFor" (dict "root" $root "role" "distributor"))) }}
{{- $syslog := $root.Values.syslog | default dict }}
{{- $type := $syslog.serviceType | default "ClusterIP" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "skald.fullname" $root }}-syslog
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $c.role) | nindent 4 }}
    prometheus.io/service-monitor: "false"
  {{- with $syslog.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $type }}
  {{- if ne $type "ClusterIP" }}
  externalTrafficPolicy: {{ $syslog.externalTrafficPolicy | default "Local" }}
  {{- end }}
  {{- if and (eq $type "LoadBalancer") $syslog.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson $syslog.loadBalancerSourceRanges }}
  {{- end }}
  selector:
    {{- include "skald.selector" (dict "root" $root "component" $c.role) | nindent 4 }}
  ports:
    {{- range $name, $listener := $listeners }}
    {{- $port := get ($syslog.ports | default dict) (toString $listener.port) | default $listener.port }}
    - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}, protocol: {{ $listener.protocol }}}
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
