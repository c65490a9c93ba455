{{- /* One ConfigMap for each tenant in `rules`. */}}
{{- include "skald.rulesAreRead" . }}
{{- range $tenant, $files := .Values.rules }}
{{- if $files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "skald.fullname" $ }}-{{ include "skald.rulesName" $tenant }}
  labels:
    {{- include "skald.labels" (dict "root" $ "component" "ruler") | nindent 4 }}
data:
  {{- $texts := dict }}
  {{- range $name, $file := $files }}{{ $_ := set $texts $name (ternary $file (toYaml $file) (kindIs "string" $file)) }}{{ end }}
  {{- toYaml $texts | nindent 2 }}
{{- end }}
{{- end }}
