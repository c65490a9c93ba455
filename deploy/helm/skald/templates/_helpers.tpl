{{/* Names, labels and images, shared by all templates. */}}

{{- define "skald.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 32 | trimSuffix "-" -}}
{{- end -}}

{{- /* Leaves room for a suffix: `-query-frontend-headless`, or `-ingester-`, a zone and a hash. */ -}}
{{- define "skald.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 32 | trimSuffix "-" -}}
{{- else -}}
{{- $name := include "skald.name" . -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | trunc 32 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 32 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Selector labels, which never change. Takes {root, component}. */}}
{{- define "skald.selector" -}}
app.kubernetes.io/name: {{ include "skald.name" .root }}
app.kubernetes.io/instance: {{ .root.Release.Name }}
{{- with .component }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end -}}

{{/*
Labels that do not change with the chart's version, which would restart pods. Takes {root, component, extra}; extra is
optional. `commonLabels` have the lowest precedence, so that they cannot break a selector.
*/}}
{{- define "skald.stableLabels" -}}
{{- $common := deepCopy (.root.Values.commonLabels | default dict) -}}
{{- mergeOverwrite $common (include "skald.selector" . | fromYaml) (.extra | default dict) | toYaml -}}
{{- end -}}

{{/* All labels. Takes the same. */}}
{{- define "skald.labels" -}}
{{- $chart := printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" -}}
{{- $own := dict "app.kubernetes.io/version" .root.Chart.AppVersion "app.kubernetes.io/managed-by" .root.Release.Service "helm.sh/chart" $chart -}}
{{- include "skald.stableLabels" (dict "root" .root "component" .component "extra" (mergeOverwrite $own (.extra | default dict))) -}}
{{- end -}}

{{/* An image, with `global.imageRegistry` in place of its own registry. Takes {root, image}. */}}
{{- define "skald.mirrored" -}}
{{- with (.root.Values.global).imageRegistry -}}
{{- /* As for Docker, the first part is a registry only if it looks like a host. */ -}}
{{ trimSuffix "/" . }}/{{ regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $.image "" }}
{{- else -}}
{{ .image }}
{{- end -}}
{{- end -}}

{{- define "skald.image" -}}
{{- $image := include "skald.mirrored" (dict "root" . "image" .Values.image.repository) -}}
{{- if and .Values.image.registry (not (.Values.global).imageRegistry) -}}
{{- $image = printf "%s/%s" .Values.image.registry $image -}}
{{- end -}}
{{- if .Values.image.digest -}}
{{ $image }}@{{ .Values.image.digest }}
{{- else -}}
{{ $image }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}
{{- end -}}

{{- define "skald.serviceAccountName" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "skald.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- define "skald.secretName" -}}
{{- default (printf "%s-credentials" (include "skald.fullname" .)) .Values.existingSecret -}}
{{- end -}}

{{/*
Security context of a pod. OpenShift assigns each namespace a range of user ids and rejects pods that specify another id,
so ids are omitted there. Values kept from an older chart (`--reuse-values`) lack these keys.
*/}}
{{- define "skald.podSecurity" -}}
{{- $openshift := (.Values.openshift | default dict).enabled -}}
{{- if kindIs "invalid" $openshift }}{{ $openshift = .Capabilities.APIVersions.Has "security.openshift.io/v1" }}{{ end -}}
{{- $ids := dict "runAsNonRoot" true "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001 -}}
{{- $older := merge $ids (dict "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault")) -}}
{{- $context := .Values.podSecurityContext | default $older -}}
{{- if $openshift }}{{ $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}{{ end -}}
{{- toYaml $context -}}
{{- end -}}

{{/*
Common part of all pod specs, including those of nginx and `helm test`: security context and node placement. Takes {root,
component, zone}; zone is optional. Keys that the component lacks come from `defaults`.
*/}}
{{- define "skald.everyPod" -}}
{{- $c := mergeOverwrite (deepCopy .root.Values.defaults) .component -}}
{{- $selector := include "skald.selector" (dict "root" .root "component" $c.role) -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- with $c.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
securityContext:
  {{- include "skald.podSecurity" .root | nindent 2 }}
affinity:
  {{- include "skald.affinity" (dict "root" .root "component" $c) | nindent 2 }}
{{- if and $c.topologySpread (not .zone) }}
topologySpreadConstraints:
  {{- range $c.topologySpread }}
  - {{- toYaml . | nindent 4 }}
    labelSelector:
      matchLabels:
        {{- $selector | nindent 8 }}
  {{- end }}
{{- end }}
{{- with mergeOverwrite (deepCopy $c.nodeSelector) (dig "nodeSelector" dict (default dict .zone)) }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $c.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* Container security context, with minimal privileges. */}}
{{- define "skald.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}

{{/*
The components of the mode as YAML. Each merges `defaults`, its own block and its block of the chosen size, in that
order, and has `role`, the value of -target. The other templates iterate over this.
*/}}
{{- define "skald.components" -}}
{{- $root := . -}}
{{- $chosen := omit .Values.components "kafka" -}}
{{- if (.Values.config.kafka | default dict).topics }}{{ $_ := set $chosen "kafka" (.Values.components.kafka | default dict) }}{{ end -}}
{{- if eq .Values.mode "single" }}{{ $chosen = dict "single" .Values.single }}{{ end -}}
{{- if eq .Values.mode "replicated" }}{{ $chosen = dict }}{{ end -}}
{{- if has .Values.mode (list "replicated" "growing") -}}
{{- $own := required "mode replicated needs its values: upgrade without --reuse-values" .Values.replicated -}}
{{- $_ := set $chosen "replicated" (merge (deepCopy $own) (pick .Values.single "paths" "pages")) -}}
{{- end -}}
{{- $size := dict -}}
{{- with .Values.size -}}
{{- if not (hasKey $root.Values.sizes .) }}{{ fail (printf "size %s is not among sizes" .) }}{{ end -}}
{{- $size = index $root.Values.sizes . -}}
{{- end -}}
{{- /* A second values file does not reach YAML aliases, and would leave the other components in the zones of the first. */ -}}
{{- $ingesterZones := dig "ingester" "zones" (dig "ingester" "zones" list $chosen) $size -}}
{{- $ofIngesters := include "skald.topologyZones" $ingesterZones | fromYamlArray -}}
{{- range $key, $own := $chosen }}
{{- $sized := index $size $key | default dict }}
{{- $component := mergeOverwrite (deepCopy $root.Values.defaults) (deepCopy (default dict $own)) (deepCopy $sized) }}
{{- include "skald.joinLists" (dict "into" $component "blocks" (list $root.Values.defaults (default dict $own) $sized)) }}
{{- $_ := set $component "role" (ternary "all" (kebabcase $key) (has $key (list "single" "replicated"))) }}
{{- $_ := set $component "holdsCopies" (has $key (list "ingester" "replicated")) }}
{{- $path := ternary $key (printf "components.%s" $key) (eq $component.role "all") }}
{{- if and (eq $root.Values.mode "growing") (ne $key "replicated") }}
{{- /* Requests go to the replicated pods until those are removed. */}}
{{- $_ := set (set $component "paths" list) "pages" list }}
{{- end }}
{{- $_ := set $component "name" (ternary (include "skald.fullname" $root) (printf "%s-%s" (include "skald.fullname" $root) $component.role) (eq $key "single")) }}
{{- $_ := set $component "stateful" (ne (toString $component.volume.size) "") }}
{{- $_ := set $component "asksKubernetes" (and $component.holdsCopies $component.stateful (include "skald.asksKubernetes" $root)) }}
{{- $_ := set $component "sharedClaim" (include "skald.sharedClaim" $root) }}
{{- if and $component.zones $component.sharedClaim }}
{{- fail (printf "%s: zones need an object store, because a shared volume keeps all pods on one node" $path) }}
{{- end }}
{{- if and (include "skald.autoscaled" $component) $component.stateful }}
{{- fail (printf "%s: a component with a volume is scaled by hand, see docs/upgrade-and-scale-down.md" $path) }}
{{- end }}
{{- if $component.holdsCopies }}
{{- $copies := int $root.Values.replicationFactor }}
{{- if lt (int $component.replicas) $copies }}
{{- fail (printf "%s: %v replicas are too few for replicationFactor %d" $path $component.replicas $copies) }}
{{- end }}
{{- if and $component.zones (lt (len $component.zones) $copies) }}
{{- fail (printf "%s: fewer zones than replicationFactor %d, but each replica of a line needs its own zone" $path $copies) }}
{{- end }}
{{- if gt (int $component.maxUnavailable) (max 1 (div $copies 2)) }}
{{- fail (printf "%s: replicationFactor %d does not survive maxUnavailable %v" $path $copies $component.maxUnavailable) }}
{{- end }}
{{- end }}
{{- $places := include "skald.topologyZones" $component.zones | fromYamlArray }}
{{- if and $places $ofIngesters (eq (len (concat $places $ofIngesters | uniq)) (add (len $places) (len $ofIngesters))) }}
{{- fail (printf "%s.zones are in %s, but the ingesters are in %s: set the zones of every component, see \"Zone-aware replication\" in docs/high-availability.md" $path (join ", " $places) (join ", " $ofIngesters)) }}
{{- end }}
{{- if $component.zones }}
{{- $_ := set $component "replicas" (mul (len $component.zones) (div (add (int $component.replicas) (len $component.zones) -1) (len $component.zones))) }}
{{- end }}
{{ kebabcase $key }}:
{{ toYaml $component | indent 2 }}
{{- end }}
{{- end -}}

{{/* The availability zones to which a list of `zones` pins pods, as a YAML list. */}}
{{- define "skald.topologyZones" -}}
{{- $found := list -}}
{{- range . }}{{ $found = append $found (dig "nodeSelector" "topology.kubernetes.io/zone" "" .) }}{{ end -}}
{{- $found | compact | uniq | toYaml -}}
{{- end -}}

{{/* The component that takes the requests for a role, as YAML. Takes {root, role}. */}}
{{- define "skald.componentFor" -}}
{{- $all := include "skald.components" .root | fromYaml -}}
{{- coalesce $all.single $all.replicated (index $all .role) | toYaml -}}
{{- end -}}

{{/* The name of its Service. Takes {root, role}. */}}
{{- define "skald.serviceFor" -}}
{{- (include "skald.componentFor" . | fromYaml).name -}}
{{- end -}}

{{/* The URL of that Service. Takes {root, role}. */}}
{{- define "skald.urlFor" -}}
{{ (include "skald.closed" .root | fromYaml).scheme }}://{{ include "skald.serviceFor" . }}.{{ .root.Release.Namespace }}.svc:3100
{{- end -}}

{{/* The values of the gateway as YAML, overridden by its block of the chosen size. */}}
{{- define "skald.gateway" -}}
{{- $sized := dig (.Values.size | default "") "gateway" dict (.Values.sizes | default dict) -}}
{{- toYaml (mergeOverwrite (deepCopy .Values.gateway) (deepCopy $sized)) -}}
{{- end -}}

{{/* Not empty if the gateway runs and asks for a password. */}}
{{- define "skald.gatewayHasLogin" -}}
{{- if and .Values.gateway.enabled .Values.gateway.basicAuthSecret }}true{{ end -}}
{{- end -}}

{{/* Not empty if an autoscaler, the chart's or another, owns the replicas of a component or of the gateway. */}}
{{- define "skald.autoscaled" -}}
{{- if or .autoscaling.enabled .autoscaling.external }}true{{ end -}}
{{- end -}}

{{/*
The `replicas` line of a Deployment. Takes {root, name, component}.

With autoscaling it is omitted, because a rollback would conflict with the autoscaler. But dropping the line from an
existing Deployment scales it to one pod. The current value is therefore repeated, unless the last revision had no line
either, or Helm applies on the server and the autoscaler has taken the field over.
*/}}
{{- define "skald.replicas" -}}
{{- if not (include "skald.autoscaled" .component) -}}
replicas: {{ div (int .component.replicas) (max 1 (len (.component.zones | default list))) }}
{{- else -}}
{{- with lookup "apps/v1" "Deployment" .root.Release.Namespace .name -}}
{{- $isApplied := false -}}
{{- $isScaled := false -}}
{{- range .metadata.managedFields -}}
{{- if and (hasPrefix "helm" .manager) (eq .operation "Apply") }}{{ $isApplied = true }}{{ end -}}
{{- if eq (get . "subresource") "scale" }}{{ $isScaled = true }}{{ end -}}
{{- end -}}
{{- if not (or (dig "annotations" "skald/replicas" "" .metadata) (and $isApplied $isScaled)) -}}
replicas: {{ .spec.replicas }}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Converts a size such as `50Gi` to bytes. */}}
{{- define "skald.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .)) -}}
{{- end -}}

{{/*
Volume claim template of a StatefulSet. Takes {root, name, volume}.

Rejects an upgrade that changes the claim, before anything is applied. Kubernetes would reject the StatefulSet only after
the Deployments had been updated.
*/}}
{{- define "skald.volumeClaims" -}}
{{- $name := .name -}}
{{- $volume := .volume -}}
{{- $modes := default (list "ReadWriteOnce") $volume.accessModes -}}
{{- $new := list $volume.size (default "" $volume.storageClass) (join "," $modes) -}}
{{- range (lookup "apps/v1" "StatefulSet" .root.Release.Namespace $name | default dict | dig "spec" "volumeClaimTemplates" list) -}}
{{- $old := list .spec.resources.requests.storage (default "" .spec.storageClassName) (join "," .spec.accessModes) -}}
{{- $sameSize := eq (include "skald.bytes" (first $old)) (include "skald.bytes" (first $new)) -}}
{{- if not (and $sameSize (eq (toJson (rest $old)) (toJson (rest $new)))) -}}
{{- fail (printf "%s has volumes of %s, not %s: see \"Larger volumes\" in docs/upgrade-and-scale-down.md" $name (join " " (compact $old)) (join " " (compact $new))) -}}
{{- end -}}
{{- end -}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data}
  spec:
    accessModes: {{ toJson $modes }}
    {{- with $volume.storageClass }}
    storageClassName: {{ . }}
    {{- end }}
    resources: {requests: {storage: {{ $volume.size }}}}
{{- end -}}

{{/* Keeps the connections to a Service in the caller's zone, where Kubernetes supports that. */}}
{{- define "skald.trafficDistribution" -}}
{{- if and .Values.trafficDistribution (semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version) -}}
{{- $isRenamed := and (eq .Values.trafficDistribution "PreferClose") (semverCompare ">=1.34.0-0" .Capabilities.KubeVersion.Version) -}}
trafficDistribution: {{ ternary "PreferSameZone" .Values.trafficDistribution $isRenamed }}
{{- end -}}
{{- end -}}

{{/* The type of a path in an Ingress. Some versions of ingress-nginx reject dots and other punctuation in the portable types. */}}
{{- define "skald.pathType" -}}
{{- if regexMatch "[^[:word:]/-]" . }}ImplementationSpecific{{ else if and (hasSuffix "/" .) (ne . "/") }}Prefix{{ else }}Exact{{ end -}}
{{- end -}}

{{/*
The annotation that lets the cluster autoscaler remove a pod's node in spite of its `emptyDir` volumes, as YAML. Takes
{names, component}, with the names of the chart's own such volumes.
*/}}
{{- define "skald.evictable" -}}
{{- $names := .names -}}
{{- range .component.extraVolumes }}{{ if hasKey . "emptyDir" }}{{ $names = append $names .name }}{{ end }}{{ end -}}
cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: {{ join "," $names }}
{{- end -}}
