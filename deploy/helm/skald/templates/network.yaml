{{- /*
NetworkPolicies. The first admits the release's own pods everywhere, which also closes all ports to others. The rest
open the ports for clients.
*/}}
{{- $policy := .Values.networkPolicy | default dict }}
{{- $root := . }}
{{- $release := include "skald.selector" (dict "root" . "component" "") | fromYaml }}
{{- $ownPods := list (dict "podSelector" (dict "matchLabels" $release)) }}
{{- $rules := dict }}
{{- if $policy.enabled }}
{{- if and (include "skald.gatewayHasLogin" .) (not $policy.httpFrom) }}
{{- fail "gateway.basicAuthSecret needs networkPolicy.httpFrom, or any pod can bypass the login and call the components as any tenant: list the peers that may, such as Prometheus in [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]" }}
{{- end }}
{{- $_ := set $rules "" (list (dict "from" $ownPods)) }}
{{- range include "skald.components" . | fromYaml }}
{{- $pod := dict "root" $root "component" . }}
{{- $http := list (dict "port" "http-metrics") }}
{{- if include "skald.otlpPort" $pod | atoi }}{{ $http = append $http (dict "port" "grpc-otlp") }}{{ end }}
{{- $own := list (dict "from" $policy.httpFrom "ports" $http) }}
{{- $syslog := list }}
{{- range $name, $listener := include "skald.syslogPorts" $pod | fromYaml }}
{{- $syslog = append $syslog (dict "port" $name "protocol" $listener.protocol) }}
{{- end }}
{{- if $syslog }}{{ $own = append $own (dict "from" $policy.syslogFrom "ports" $syslog) }}{{ end }}
{{- $_ := set $rules .role $own }}
{{- end }}
{{- if .Values.gateway.enabled }}{{ $_ := set $rules "gateway" (list (dict "from" $policy.gatewayFrom)) }}{{ end }}
{{- else if and .Values.minio.enabled (eq (include "skald.s3Server" .Values.minio.image) "SeaweedFS") }}
{{- /* SeaweedFS also listens on a gRPC port without a login, which no flag closes. */}}
{{- $_ := set $rules "minio" (list (dict "from" $ownPods "ports" (list (dict "port" "s3")))) }}
{{- end }}
{{- range $role, $ingress := $rules }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "skald.fullname" $root }}{{ with $role }}-{{ . }}{{ end }}
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $role) | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "skald.selector" (dict "root" $root "component" $role) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- range $ingress }}
    - {{ toJson (ternary (omit . "from") . (empty .from)) }}
    {{- end }}
{{- end }}
