{{/* The object store's backend, and the volume that holds it if all pods share a directory. */}}

{{/* The backend in effect. The chart's own S3 server takes precedence over a shared volume. */}}
{{- define "skald.backend" -}}
{{- $replaced := and (eq .Values.storage.backend "filesystem") (ne .Values.mode "single") .Values.minio.enabled -}}
{{- ternary "s3" .Values.storage.backend $replaced -}}
{{- end -}}

{{/* Name of the shared volume's claim. Empty if the store is elsewhere. */}}
{{- define "skald.sharedClaim" -}}
{{- if and (eq (include "skald.backend" .) "filesystem") (ne .Values.mode "single") -}}
{{- if not (dig "sharedVolume" "size" "" .Values.storage) -}}
{{- fail "storage.backend filesystem needs mode single or storage.sharedVolume.size: the pods of a cluster share no other directory" -}}
{{- end -}}
{{- include "skald.fullname" . }}-store
{{- end -}}
{{- end -}}

{{/*
The affinity of a pod. Takes {root, component}, with the component merged over `defaults`.

Pods that share a volume must run on one node, whatever else their affinity says. No access mode ensures that: a
provisioner of host paths accepts any, and gives each node a directory of its own.
*/}}
{{- define "skald.affinity" -}}
{{- $c := .component -}}
{{- $affinity := deepCopy (default dict $c.affinity) -}}
{{- $peers := include "skald.selector" (dict "root" .root "component" $c.role) | fromYaml -}}
{{- if not $affinity -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $peers) -}}
{{- $preferred := list (dict "weight" 100 "podAffinityTerm" $term) -}}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" $preferred) -}}
{{- end -}}
{{- if or $c.sharedClaim $c.dataClaim -}}
{{- $release := omit $peers "app.kubernetes.io/component" -}}
{{- $sharers := dict "matchLabels" (merge (dict "app.kubernetes.io/part-of" "memberlist") $release) -}}
{{- if eq $c.role "job" -}}
{{- /* A pod that matches its own term can also start while no server runs, as a restore must. */ -}}
{{- $roles := dict "key" "app.kubernetes.io/component" "operator" "In" "values" (list "ingester" "all" "job") -}}
{{- $sharers = dict "matchLabels" $release "matchExpressions" (list $roles) -}}
{{- end -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $sharers -}}
{{- $together := default dict $affinity.podAffinity -}}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" -}}
{{- $_ := set $together $required (append (dig $required list $together) $term) -}}
{{- $_ := set $affinity "podAffinity" $together -}}
{{- end -}}
{{- toYaml $affinity -}}
{{- end -}}

{{/*
Rejects an upgrade that moves the store onto or off the shared volume. The stored lines would stay behind, and ingesters
refuse another store. It queries the cluster, so it has no effect in `helm template`.
*/}}
{{- define "skald.storeStays" -}}
{{- $willShare := ne (include "skald.sharedClaim" .) "" -}}
{{- $release := .Release.Name -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $labels := default dict .metadata.labels -}}
{{- $ours := eq (get $labels "app.kubernetes.io/instance") $release -}}
{{- $ingests := has (get $labels "app.kubernetes.io/component") (list "ingester" "all") -}}
{{- $shares := false -}}
{{- range dig "template" "spec" "volumes" list .spec -}}
{{- if eq .name "skald-store" }}{{ $shares = true }}{{ end -}}
{{- end -}}
{{- if and $ours $ingests (ne $shares $willShare) -}}
{{- fail (printf "%s keeps its lines %s, and an upgrade cannot move them: pass the values that it was installed with" .metadata.name (ternary "on a shared volume" "in another store than a shared volume" $shares)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The S3 server that an image's name suggests: `SeaweedFS`, `MinIO`, or nothing. */}}
{{- define "skald.s3Server" -}}
{{- if contains "seaweedfs" (base .) }}SeaweedFS{{ else if contains "minio" (base .) }}MinIO{{ end -}}
{{- end -}}

{{/*
Rejects an upgrade that replaces a running MinIO by SeaweedFS, or the reverse, before the store goes down. It queries the
cluster, so after `helm template` only files/s3-server.sh refuses. A server that is not ready may be the mistake to repair.
*/}}
{{- define "skald.s3ServerStays" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-minio" (include "skald.fullname" .)) -}}
{{- if dig "status" "readyReplicas" 0 $set -}}
{{- $image := (first $set.spec.template.spec.containers).image -}}
{{- with (.Values.global).imageRegistry }}{{ $image = trimPrefix (printf "%s/" (trimSuffix "/" .)) $image }}{{ end -}}
{{- $old := include "skald.s3Server" $image -}}
{{- $new := include "skald.s3Server" .Values.minio.image -}}
{{- if and $old $new (ne $old $new) -}}
{{- fail (printf "%s keeps its lines in %s, whose files %s cannot read: to keep %s, add --set minio.image=%s" $set.metadata.name $old $new $old $image) -}}
{{- end -}}
{{- end -}}
{{- end -}}
