{{/* The ports on which lines arrive besides HTTP: OTLP over gRPC, and syslog. */}}

{{- define "skald.otlpMethod" -}}
/opentelemetry.proto.collector.logs.v1.LogsService/Export
{{- end -}}

{{/* The component whose `paths` include OTLP, as YAML. Empty if there is none. */}}
{{- define "skald.otlpComponent" -}}
{{- $found := dict -}}
{{- range include "skald.components" . | fromYaml -}}
{{- if has "/otlp/v1/logs" (.paths | default list) }}{{ $found = . }}{{ end -}}
{{- end -}}
{{- toYaml $found -}}
{{- end -}}

{{/*
The gateway's ports for OTLP as YAML: `plain` and `tls`, each the Service's port or 0. Values kept from an older chart
(`--reuse-values`) lack `otlpPort`.
*/}}
{{- define "skald.gatewayOtlp" -}}
{{- $closed := include "skald.closed" . | fromYaml -}}
{{- $port := ternary 0 (int .Values.gateway.otlpPort) (empty (include "skald.otlpComponent" . | fromYaml)) -}}
plain: {{ ternary 0 $port $closed.strict }}
tls: {{ ternary 4443 0 (and $closed.enabled (gt $port 0)) }}
{{- end -}}

{{/* The listeners of `config.syslog` as YAML: port and protocol by the name of the port. Takes {root, component}. */}}
{{- define "skald.syslogPorts" -}}
{{- $ports := dict -}}
{{- if has .component.role (list "distributor" "all") -}}
{{- range (.root.Values.config.syslog | default dict).listeners -}}
{{- $address := toString .listen_address -}}
{{- $port := regexFind ":[0-9]+$" $address | trimPrefix ":" | atoi -}}
{{- if or (eq $port 0) (regexMatch "^(localhost|127[.]|[[]::1[]])" $address) -}}
{{- fail (printf "config.syslog.listeners: a Service cannot reach the listen_address %s; use one like :1514" $address) -}}
{{- end -}}
{{- $protocol := .listen_protocol | default "tcp" -}}
{{- $_ := set $ports (printf "%s-%d" (lower $protocol) $port) (dict "port" $port "protocol" (upper $protocol)) -}}
{{- end -}}
{{- end -}}
{{- toYaml $ports -}}
{{- end -}}

{{/* `config.server.otlp_listen_port` if the component listens on it, else 0. Takes {root, component}. */}}
{{- define "skald.otlpPort" -}}
{{- ternary (dig "server" "otlp_listen_port" 0 .root.Values.config | int) 0 (has .component.role (list "distributor" "all")) -}}
{{- end -}}
