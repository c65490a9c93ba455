{{- /* The user's own objects. As in Loki's chart, each is a template, and may be text with several documents. */}}
{{- range .Values.extraObjects }}
{{- range regexSplit "(?m)^---([ \t].*)?\r?$" (tpl (ternary . (toYaml .) (kindIs "string" .)) $) -1 }}
{{- with fromYaml . }}
{{- if hasKey . "Error" }}{{ fail (printf "extraObjects: %s" .Error) }}{{ end }}
{{- $object := . }}
{{- with $.Values.commonLabels }}{{ $_ := merge $object (dict "metadata" (dict "labels" (deepCopy .))) }}{{ end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
