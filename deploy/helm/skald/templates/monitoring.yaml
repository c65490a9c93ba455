{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "skald.fullname" $ }}
  labels:
    {{- include "skald.labels" (dict "root" $ "component" "" "extra" .labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "skald.selector" (dict "root" $ "component" "") | nindent 6 }}
    matchExpressions:
      - {key: prometheus.io/service-monitor, operator: NotIn, values: ["false"]}
  endpoints:
    - port: http-metrics
      path: /metrics
      interval: {{ .interval }}
      {{- $closed := include "skald.closed" $ | fromYaml }}
      {{- if eq $closed.scheme "https" }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ $closed.tlsSecret }}, key: ca.crt}}
        serverName: {{ $closed.serverName }}
      authorization:
        credentials: {name: {{ $closed.secret }}, key: metrics.token}
      {{- end }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_service_name]
          separator: /
          targetLabel: job
{{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
{{- if .enabled }}
{{- /* A pager cannot open a path in the repository, and only the operator knows where a copy of the manual is served. */}}
{{- $path := "runbook: docs/runbooks.md" }}
{{- $runbook := empty .runbookUrl | ternary $path (printf "runbook_url: %s" .runbookUrl) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "skald.fullname" $ }}
  labels:
    {{- include "skald.labels" (dict "root" $ "component" "" "extra" .labels) | nindent 4 }}
spec:
  {{- $.Files.Get "files/rules.yaml" | replace $path $runbook | nindent 2 }}
{{- if $.Values.monitoring.serviceMonitor.enabled }}
{{- /* A component that is gone reports no metrics, so its alerts cannot fire. Only the chart knows which should exist. */}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "skald.fullname" $ }}-components
  labels:
    {{- include "skald.labels" (dict "root" $ "component" "" "extra" .labels) | nindent 4 }}
spec:
  groups:
    - name: skald-components
      rules:
        {{- range $c := include "skald.components" $ | fromYaml }}
        {{- if or (include "skald.autoscaled" $c) (gt (int $c.replicas) 0) }}
        - alert: SkaldComponentDown
          expr: absent(up{job="{{ $.Release.Namespace }}/{{ $c.name }}"} == 1)
          for: 5m
          labels: {severity: critical, namespace: {{ $.Release.Namespace | quote }}, component: {{ $c.role }}}
          annotations:
            summary: Prometheus cannot scrape any pod of {{ $c.name }}.
            description: Its other alerts cannot fire. Check its pods, and its targets in Prometheus.
            {{ $runbook }}#skaldcomponentdown
        {{- end }}
        {{- end }}
{{- end }}
{{- $scheduled := list }}
{{- range $name, $job := $.Values.jobs }}
{{- if $job.schedule }}{{ $scheduled = append $scheduled (printf "%s-%s" (include "skald.fullname" $) $name) }}{{ end }}
{{- end }}
{{- if $scheduled }}
{{- $jobs := printf `{namespace=%q, cronjob=~%q}` $.Release.Namespace (join "|" $scheduled) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "skald.fullname" $ }}-jobs
  labels:
    {{- include "skald.labels" (dict "root" $ "component" "" "extra" .labels) | nindent 4 }}
spec:
  groups:
    - name: skald-jobs
      rules:
        # No fixed age suits every schedule, so the last success is compared with the last start. The ranges bridge a
        # restart of kube-state-metrics, which has these metrics.
        - alert: SkaldJobOverdue
          {{- $started := printf "max by (namespace, cronjob) (max_over_time(kube_cronjob_status_last_schedule_time%s[15m]))" $jobs }}
          {{- $succeeded := printf "max by (namespace, cronjob) (max_over_time(kube_cronjob_status_last_successful_time%s[15m]))" $jobs }}
          expr: |
            {{ $started }}
              unless {{ $succeeded }}
                >= {{ $started }}
          for: 12h
          labels: {severity: warning}
          annotations:
            summary: {{ `The CronJob {{ $labels.cronjob }} has been due for 12 hours without a success.` }}
            description: Its runs fail or hang. Read the log of its last Job.
            {{ $runbook }}#skaldjoboverdue
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.dashboard }}
{{- if .enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "skald.fullname" $ }}-dashboard
  labels:
    {{- include "skald.labels" (dict "root" $ "component" "" "extra" .labels) | nindent 4 }}
data:
  skald-overview.json: |
    {{- $.Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
{{- end }}
