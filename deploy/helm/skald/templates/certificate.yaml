{{- $closed := include "skald.closed" . | fromYaml }}
{{- if and $closed.enabled .Values.closed.issuerRef }}
{{- $services := list }}
{{- range include "skald.components" . | fromYaml }}{{ $services = append $services .name }}{{ end }}
{{- if .Values.gateway.enabled }}{{ $services = append $services (printf "%s-gateway" (include "skald.fullname" .)) }}{{ end }}
{{- if (.Values.config.syslog | default dict).listeners }}{{ $services = append $services (printf "%s-syslog" (include "skald.fullname" .)) }}{{ end }}
{{- $names := list $closed.serverName "localhost" }}
{{- range $services }}
{{- $names = concat $names (list . (printf "%s.%s" . $.Release.Namespace) (printf "%s.%s.svc" . $.Release.Namespace) (printf "%s.%s.svc.cluster.local" . $.Release.Namespace)) }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "skald.fullname" . }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
spec:
  secretName: {{ $closed.tlsSecret }}
  issuerRef:
    {{- toYaml .Values.closed.issuerRef | nindent 4 }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    {{- concat $names (.Values.closed.extraNames | default list) | uniq | toYaml | nindent 4 }}
{{- end }}
