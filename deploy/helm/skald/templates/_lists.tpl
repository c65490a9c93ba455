{{/*
Joins the lists of variables and volumes of `blocks`, and sets them in `into`. Takes {into, blocks}.

Kubernetes rejects some duplicates, so an entry of a later block replaces the earlier ones for the same thing.
A variable can refer only to earlier ones, so both lists keep their order.
*/}}
{{- define "skald.joinLists" -}}
{{- range $list := list "extraEnv" "extraEnvFrom" "extraVolumes" "extraVolumeMounts" -}}
{{- $joined := list -}}
{{- range $block := $.blocks -}}
{{- with $own := get $block $list -}}
{{- $replaced := list -}}
{{- range $own }}{{ $replaced = append $replaced (include "skald.entryKey" .) }}{{ end -}}
{{- $merged := list -}}
{{- $taken := 0 -}}
{{- range $joined -}}
{{- $key := include "skald.entryKey" . -}}
{{- if not (has $key $replaced) }}{{ $merged = append $merged . }}{{ end -}}
{{- range $at, $ownKey := $replaced -}}
{{- if and (eq $ownKey $key) (ge $at $taken) -}}
{{- $merged = concat $merged (slice $own $taken (add1 $at)) -}}
{{- $taken = add1 $at -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $joined = concat $merged (slice $own $taken) -}}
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
