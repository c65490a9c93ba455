{{- /* PodDisruptionBudgets and autoscalers of the components. */}}
{{- $root := . }}
{{- $all := include "skald.components" . | fromYaml }}
{{- if .Values.gateway.enabled }}
{{- $gateway := dict "role" "gateway" "name" (printf "%s-gateway" (include "skald.fullname" .)) "stateful" false "maxUnavailable" 1 }}
{{- $_ := set $all "gateway" (merge $gateway (pick (include "skald.gateway" . | fromYaml) "replicas" "autoscaling")) }}
{{- end }}
{{- range $key, $c := $all }}
{{- if gt (int (ternary $c.autoscaling.minReplicas $c.replicas (ne (include "skald.autoscaled" $c) ""))) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $c.name }}
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $c.role) | nindent 4 }}
spec:
  maxUnavailable: {{ $c.maxUnavailable }}
  # A pod that is not ready must not block a node drain. But ingesters may also be unready for lack of the
  # bucket, when they still accept pushes.
  unhealthyPodEvictionPolicy: {{ ternary "IfHealthyBudget" "AlwaysAllow" (not (empty $c.holdsCopies)) }}
  selector:
    matchLabels:
      {{- include "skald.selector" (dict "root" $root "component" $c.role) | nindent 6 }}
{{- end }}
{{- if and $c.autoscaling.enabled (not $c.autoscaling.external) }}
{{- if not (or $c.autoscaling.targetCPU $c.autoscaling.customMetrics) }}
{{- fail (printf "%s: autoscaling needs targetCPU or customMetrics" $c.name) }}
{{- end }}
{{- $zones := default (list nil) $c.zones }}
{{- range $zone := $zones }}
{{- $name := $c.name }}
{{- with $zone }}{{ $name = printf "%s-%s" $name .name }}{{ end }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" $root "component" $c.role) | nindent 4 }}
  # Helm creates before it deletes, and KEDA would refuse a ScaledObject that takes this autoscaler's place.
  annotations: {validations.keda.sh/hpa-ownership: "false"}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  minReplicas: {{ div (add (int $c.autoscaling.minReplicas) (len $zones) -1) (len $zones) }}
  maxReplicas: {{ div (add (int $c.autoscaling.maxReplicas) (len $zones) -1) (len $zones) }}
  metrics:
    {{- with $c.autoscaling.targetCPU }}
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: {{ . }}}}
    {{- end }}
    {{- with $c.autoscaling.customMetrics }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- /* `enabled` is a key of Loki's chart, not of Kubernetes. */}}
  {{- $behavior := $c.autoscaling.behavior | default dict }}
  {{- with and (dig "enabled" true $behavior) (omit $behavior "enabled") }}
  behavior:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
