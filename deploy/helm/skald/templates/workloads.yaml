{{- /* One workload per component and zone: with a volume a StatefulSet, else a Deployment. */}}
{{- $root := . }}
{{- /* The rollout-operator prepares pods over plain HTTP and without a login. */}}
{{- $prepares := not (include "skald.closed" . | fromYaml).strict }}
{{- include "skald.nobodyLeavesUnprepared" . }}
{{- range $key, $c := include "skald.components" . | fromYaml }}
{{- range $zone := default (list nil) $c.zones }}
{{- $pods := dict "root" $root "component" $c "zone" $zone }}
{{- $name := $c.name }}
{{- with $zone }}{{ $name = printf "%s-%s" $name .name }}{{ end }}
{{- if $c.stateful }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $c.role) | nindent 4 }}
    {{- with $zone }}
    skald/zone: {{ .name }}
    rollout-group: {{ $c.name }}
    {{- end }}
    {{- if $c.holdsCopies }}
    {{- if $prepares }}
    grafana.com/prepare-downscale: "true"
    {{- end }}
  # For Grafana's rollout-operator, if installed: it updates one zone at a time, and prepares pods
  # for scale-down.
  annotations:
    rollout-max-unavailable: {{ $c.maxUnavailable | quote }}
    {{- if $prepares }}
    grafana.com/prepare-downscale-http-path: ingester/prepare_shutdown
    grafana.com/prepare-downscale-http-port: "3100"
    {{- end }}
    {{- end }}
spec:
  replicas: {{ div (int $c.replicas) (max 1 (len $c.zones)) }}
  serviceName: {{ $c.name }}-headless
  # Pods start in parallel. An update still replaces them one at a time, and waits for each to be ready.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy:
    # Kubernetes would update all zones at once, so with zones the pods are restarted externally.
    type: {{ ternary "OnDelete" "RollingUpdate" (ne $zone nil) }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "skald.selector" (dict "root" $root "component" $c.role) | nindent 6 }}
      {{- with $zone }}
      skald/zone: {{ .name }}
      {{- end }}
  template:
    {{- include "skald.pod" $pods | nindent 4 }}
  volumeClaimTemplates:
    {{- include "skald.volumeClaims" (dict "root" $root "name" $name "volume" $c.volume) | nindent 4 }}
{{- else }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $c.role) | nindent 4 }}
  {{- $replicas := include "skald.replicas" (dict "root" $root "name" $name "component" $c) }}
  {{- if not $replicas }}
  annotations: {skald/replicas: omitted}
  {{- end }}
spec:
  {{- with $replicas }}
  {{ . }}
  {{- end }}
  minReadySeconds: 5
  strategy:
    type: RollingUpdate
    # The only pod stays until its successor is ready.
    rollingUpdate: {maxUnavailable: {{ ternary 0 $c.maxUnavailable (eq (int $c.replicas) (max 1 (len $c.zones))) }}, maxSurge: 1}
  selector:
    matchLabels:
      {{- include "skald.selector" (dict "root" $root "component" $c.role) | nindent 6 }}
      {{- with $zone }}
      skald/zone: {{ .name }}
      {{- end }}
  template:
    {{- include "skald.pod" $pods | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
