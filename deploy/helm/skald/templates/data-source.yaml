{{- /* Data sources for the sidecar of Grafana's chart. Only the gateway also leads to the rules. */}}
{{- $values := .Values.dataSource | default dict }}
{{- if $values.enabled }}
{{- $full := include "skald.fullname" . }}
{{- $url := include "skald.urlFor" (dict "root" . "role" "query-frontend") }}
{{- if .Values.gateway.enabled }}
{{- $host := printf "%s-gateway.%s.svc" $full .Release.Namespace }}
{{- $isClosed := (include "skald.closed" . | fromYaml).enabled }}
{{- $url = ternary (printf "https://%s" $host) (printf "http://%s:%v" $host .Values.gateway.port) $isClosed }}
{{- end }}
{{- $source := dict "name" (title $full) "uid" $full "type" "loki" "access" "proxy" "url" $url }}
{{- if .Values.authEnabled }}
{{- $_ := set $source "jsonData" (dict "httpHeaderName1" "X-Scope-OrgID") }}
{{- $_ := set $source "secureJsonData" (dict "httpHeaderValue1" .Values.collector.tenant) }}
{{- end }}
{{- with dig "tempoUid" "tempo" $values }}
{{- /* Provisioning expands variables, and turns two dollar signs into one. Fields of one name would share one matcher. */}}
{{- $link := dict "datasourceUid" . "url" "$${__value.raw}" }}
{{- /* Without anchors it would also match `log_line_contains_trace_id`, which the link from a trace adds. */}}
{{- $inMetadata := dict "name" "TraceID" "matcherType" "label" "matcherRegex" "^trace_id$$" }}
{{- $inLine := dict "name" "TraceID in line" "matcherType" "regex" "matcherRegex" `[tT]race[_.-]?[iI][dD]\W{1,4}([0-9a-fA-F]{16,32})\b` }}
{{- $_ := merge $source (dict "jsonData" (dict "derivedFields" (list (merge $inMetadata $link) (merge $inLine $link)))) }}
{{- end }}
{{- $sources := mergeOverwrite $source (deepCopy ($values.config | default dict)) | list }}
{{- range $tenant, $_ := omit (.Values.collector.tenants | default dict) .Values.collector.tenant }}
{{- if ne (dig "jsonData" "httpHeaderName1" "" $source) "X-Scope-OrgID" }}
{{- fail "the data sources of collector.tenants need authEnabled, and their first header for the tenant: use httpHeaderName2 in dataSource.config" }}
{{- end }}
{{- $uid := printf "%s-%s" $full $tenant }}
{{- /* Grafana refuses other UIDs. */}}
{{- if not (regexMatch "^[-_A-Za-z0-9]{1,40}$" $uid) }}{{ $uid = sha256sum $uid | trunc 40 }}{{ end }}
{{- $own := dict "name" (printf "%s %s" (title $full) $tenant) "uid" $uid "secureJsonData" (dict "httpHeaderValue1" $tenant) }}
{{- $sources = append $sources (mergeOverwrite (omit (deepCopy $source) "isDefault") $own) }}
{{- end }}
{{- if include "skald.allTenantsUid" . }}
{{- $sources = append $sources (include "skald.allTenantsSource" (dict "root" . "source" $source) | fromYaml) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}-data-source
  labels:
    {{- include "skald.labels" (dict "root" . "component" "" "extra" $values.labels) | nindent 4 }}
data:
  {{ $full }}.yaml: |
    apiVersion: 1
    datasources:
      {{- toYaml $sources | nindent 6 }}
{{- end }}
