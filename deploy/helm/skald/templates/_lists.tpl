{{/*
Joins the lists of variables and volumes of `blocks`, and sets them in `into`. Takes {into, blocks}.

Kubernetes rejects some duplicates, so an entry of a later block replaces the earlier ones for the same thing.
*/}}
{{- define "skald.joinLists" -}}
{{- range $list := list "extraEnv" "extraEnvFrom" "extraVolumes" "extraVolumeMounts" -}}
{{- $joined := list -}}
{{- range $block := $.blocks -}}
{{- with $own := get $block $list -}}
{{- $replaced := list -}}
{{- range $own }}{{ $replaced = append $replaced (include "skald.entryKey" .) }}{{ end -}}
{{- $kept := list -}}
{{- range $joined }}{{ if not (has (include "skald.entryKey" .) $replaced) }}{{ $kept = append $kept . }}{{ end }}{{ end -}}
{{- $joined = concat $kept $own -}}
{{- end -}}
{{- end -}}
{{- $_ := set $.into $list $joined -}}
{{- end -}}
{{- end -}}

{{/* What identifies an entry of such a list: the path of a mount, the name of a variable or volume, or a source of variables. */}}
{{- define "skald.entryKey" -}}
{{- if .mountPath -}}
{{- clean .mountPath -}}
{{- else -}}
{{- .name | default (toJson (list (.prefix | default "") (.secretRef).name (.configMapRef).name)) -}}
{{- end -}}
{{- end -}}
