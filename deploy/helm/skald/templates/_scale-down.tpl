{{/* Pods that hold copies of lines must flush them and leave the ring before they are removed. */}}

{{/* Their StatefulSets as YAML: the replicas by name. */}}
{{- define "skald.setsWithCopies" -}}
{{- $sets := dict -}}
{{- range $c := include "skald.components" . | fromYaml -}}
{{- if $c.holdsCopies -}}
{{- range $zone := default (list nil) $c.zones -}}
{{- $name := $c.name -}}
{{- with $zone }}{{ $name = printf "%s-%s" $name .name }}{{ end -}}
{{- $_ := set $sets $name (div (int $c.replicas) (max 1 (len $c.zones))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toYaml $sets -}}
{{- end -}}

{{/* Not empty if they may ask Kubernetes why they stop. Values kept from an older chart (`--reuse-values`) lack the key. */}}
{{- define "skald.asksKubernetes" -}}
{{- if and (ne .Values.mode "single") (dig "create" true (.Values.rbac | default dict)) }}true{{ end -}}
{{- end -}}

{{/*
Rejects an upgrade that would remove such pods (fewer replicas, other zones, another mode), since crashed ones and those without
a bucket cannot leave by themselves. It queries the cluster, so it has no effect in `helm template`.
*/}}
{{- define "skald.nobodyLeavesUnprepared" -}}
{{- $wanted := include "skald.setsWithCopies" . | fromYaml -}}
{{- $shrinking := list -}}
{{- $readyIngesters := 0 -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $labels := default dict .metadata.labels -}}
{{- $role := get $labels "app.kubernetes.io/component" -}}
{{- $holdsCopies := and (has $role (list "ingester" "all")) (ne .metadata.name (include "skald.fullname" $)) -}}
{{- if and $holdsCopies (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) -}}
{{- $ready := dig "status" "readyReplicas" 0 . | int -}}
{{- $set := dict "name" .metadata.name "role" $role "has" (int .spec.replicas) "ready" $ready "keeps" (int (get $wanted .metadata.name)) -}}
{{- if gt $set.has $set.keeps }}{{ $shrinking = append $shrinking $set }}{{ end -}}
{{- if eq $role "ingester" }}{{ $readyIngesters = add $readyIngesters $ready }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $hasGrown := and (eq .Values.mode "microservices") (ge $readyIngesters (int .Values.replicationFactor)) (include "skald.asksKubernetes" .) -}}
{{- range $shrinking -}}
{{- if not (and $hasGrown (eq .role "all") (eq .ready .has)) -}}
{{- fail (printf "%s has %d ingesters and would keep %d: those that go must flush first, see docs/upgrade-and-scale-down.md" .name .has .keeps) -}}
{{- end -}}
{{- end -}}
{{- end -}}
