{{- /* Routes of the Gateway API, with the same paths and backends as the Ingress. */}}
{{- $route := .Values.route | default dict }}
{{- if $route.enabled }}
{{- if not $route.parentRefs }}{{ fail "route.enabled needs route.parentRefs" }}{{ end }}
{{- $name := include "skald.fullname" . }}
{{- /* The routes must not bypass the gateway's authentication. */}}
{{- $guarded := include "skald.gatewayHasLogin" . }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
spec:
  parentRefs: {{ toJson $route.parentRefs }}
  hostnames: {{ toJson ($route.hostnames | default list) }}
  rules:
    {{- range $c := include "skald.components" . | fromYaml }}
    {{- with concat (ternary (list "/") list (has "/" $c.pages)) $c.paths }}
    - matches:
        {{- range . }}
        - path: {type: {{ ternary "PathPrefix" "Exact" (and (hasSuffix "/" .) (ne . "/")) }}, value: {{ . }}}
        {{- end }}
      {{- with $route.timeout }}
      timeouts: {request: {{ . }}}
      {{- end }}
      {{- if $guarded }}
      backendRefs: [{name: {{ $name }}-gateway, port: {{ $.Values.gateway.port }}}]
      {{- else }}
      backendRefs: [{name: {{ $c.name }}, port: 3100}]
      {{- end }}
    {{- end }}
    {{- end }}
{{- if $route.otlpHostnames }}
{{- $backend := (include "skald.otlpComponent" . | fromYaml).name }}
{{- if not $backend }}{{ fail "route.otlpHostnames needs a component with /otlp/v1/logs in its paths" }}{{ end }}
{{- $port := dig "server" "otlp_listen_port" 0 .Values.config | int | default 4317 }}
{{- if $guarded }}
{{- if not .Values.gateway.otlpPort }}{{ fail "route.otlpHostnames with gateway.basicAuthSecret needs gateway.otlpPort" }}{{ end }}
{{- $backend = printf "%s-gateway" $name }}
{{- $port = .Values.gateway.otlpPort }}
{{- end }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata:
  name: {{ $name }}-otlp
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
spec:
  parentRefs: {{ toJson $route.parentRefs }}
  hostnames: {{ toJson $route.otlpHostnames }}
  rules:
    - matches:
        - method: {service: opentelemetry.proto.collector.logs.v1.LogsService, method: Export}
      backendRefs: [{name: {{ $backend }}, port: {{ $port }}}]
{{- end }}
{{- end }}
