{{- if .Values.ingress.enabled }}
{{- $root := . }}
{{- $components := include "skald.components" . | fromYaml }}
{{- /* The Ingress must not bypass the gateway's authentication. */}}
{{- $guarded := and .Values.gateway.enabled .Values.gateway.basicAuthSecret }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "skald.fullname" . }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
  {{- $annotations := deepCopy (.Values.ingress.annotations | default dict) }}
  {{- if and (eq (include "skald.closed" . | fromYaml).scheme "https") (not $guarded) }}
  {{- $annotations = merge $annotations (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}
  {{- end }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tls }}
  tls:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range .Values.ingress.hosts }}
    - host: {{ . | quote }}
      http:
        paths:
          {{- range $key, $c := $components }}
          {{- /* Only the search page: the other pages expose the cluster's state. */}}
          {{- $home := ternary (list "/") list (has "/" $c.pages) }}
          {{- range concat $home $c.paths }}
          - path: {{ . }}
            pathType: {{ ternary "Prefix" "Exact" (and (hasSuffix "/" .) (ne . "/")) }}
            {{- if $guarded }}
            backend: {service: {name: {{ include "skald.fullname" $root }}-gateway, port: {name: http}}}
            {{- else }}
            backend: {service: {name: {{ $c.name }}, port: {name: http-metrics}}}
            {{- end }}
          {{- end }}
          {{- end }}
    {{- end }}
{{- end }}
