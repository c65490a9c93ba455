{{- if .Values.ingress.enabled }}
{{- $root := . }}
{{- $components := include "skald.components" . | fromYaml }}
{{- /* The Ingress must not bypass the gateway's authentication. */}}
{{- $guarded := include "skald.gatewayHasLogin" . }}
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
          {{- /* Only the web UI: the other pages expose the cluster's state. */}}
          {{- $home := ternary (list "/") list (has "/" $c.pages) }}
          {{- range concat $home $c.paths }}
          - path: {{ . }}
            pathType: {{ include "skald.pathType" . }}
            {{- if $guarded }}
            backend: {service: {name: {{ include "skald.fullname" $root }}-gateway, port: {name: http}}}
            {{- else }}
            backend: {service: {name: {{ $c.name }}, port: {name: http-metrics}}}
            {{- end }}
          {{- end }}
          {{- end }}
    {{- end }}
{{- $otlp := .Values.ingress.otlp | default dict }}
{{- if $otlp.enabled }}
{{- $backend := (include "skald.otlpComponent" . | fromYaml).name }}
{{- if not $backend }}{{ fail "ingress.otlp.enabled needs a component with /otlp/v1/logs in its paths" }}{{ end }}
{{- if $guarded }}
{{- if not .Values.gateway.otlpPort }}{{ fail "ingress.otlp.enabled with gateway.basicAuthSecret needs gateway.otlpPort" }}{{ end }}
{{- $backend = printf "%s-gateway" (include "skald.fullname" .) }}
{{- end }}
{{- /* Access rules must apply to both Ingresses, but only the first one orders the certificate. */}}
{{- $annotations := dict }}
{{- range $key, $value := .Values.ingress.annotations }}
{{- if not (or (contains "cert-manager.io/" $key) (eq $key "kubernetes.io/tls-acme")) }}{{ $_ := set $annotations $key $value }}{{ end }}
{{- end }}
{{- $isTls := and (eq (include "skald.closed" . | fromYaml).scheme "https") (not $guarded) }}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/backend-protocol" (ternary "GRPCS" "GRPC" $isTls) }}
---
# Controllers choose the backend's protocol per Ingress.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "skald.fullname" . }}-otlp
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
  annotations:
    {{- toYaml (mergeOverwrite $annotations ($otlp.annotations | default dict)) | nindent 4 }}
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
          - path: {{ include "skald.otlpMethod" $root }}
            pathType: {{ include "skald.pathType" (include "skald.otlpMethod" $root) }}
            backend: {service: {name: {{ $backend }}, port: {name: grpc-otlp}}}
    {{- end }}
{{- end }}
{{- end }}
