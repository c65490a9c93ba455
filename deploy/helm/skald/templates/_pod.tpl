{{/*
The pod of a component. Takes {root, component, zone}; zone is an entry of `zones`, or empty.
*/}}
{{- define "skald.pod" -}}
{{- $root := .root -}}
{{- $c := .component -}}
{{- $closed := include "skald.closed" $root | fromYaml -}}
{{- $alive := "httpGet: {path: /services, port: http-metrics}" -}}
{{- /* Probes have no credentials, and `/ready` fails while the write-ahead log is replayed. */ -}}
{{- if $closed.enabled }}{{ $alive = "tcpSocket: {port: http-metrics}" }}{{ end -}}
metadata:
  labels:
    {{- $labels := dict "app.kubernetes.io/part-of" "memberlist" }}
    {{- /* The rollout-operator finds the pods of a StatefulSet by the label `name`. */}}
    {{- with .zone }}{{ $labels = merge $labels (dict "skald/zone" .name "name" (printf "%s-%s" $c.name .name)) }}{{ end }}
    {{- $labels = mergeOverwrite $labels ($c.podLabels | default dict) }}
    {{- include "skald.stableLabels" (dict "root" $root "component" $c.role "extra" $labels) | nindent 4 }}
  annotations:
    # A configuration change triggers a rollout. Overrides do not, because they are reloaded at run time.
    checksum/config: {{ include "skald.config" $root | sha256sum }}
    {{- if not $root.Values.existingSecret }}
    checksum/credentials: {{ toJson (list $root.Values.storage.s3 $root.Values.cache) | sha256sum }}
    {{- end }}
    {{- $annotations := dict }}
    {{- /* Without a persistent volume, an ingester's write-ahead log is in an `emptyDir`. */}}
    {{- if not (or $c.stateful (has $c.role (list "ingester" "all"))) }}
    {{- $annotations = include "skald.evictable" (dict "names" (list "data" "tmp") "component" $c) | fromYaml }}
    {{- end }}
    {{- with mergeOverwrite $annotations ($c.podAnnotations | default dict) }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ include "skald.serviceAccountName" $root }}
  terminationGracePeriodSeconds: {{ $c.terminationGracePeriodSeconds }}
  {{- include "skald.everyPod" . | nindent 2 }}
  {{- with $c.initContainers }}
  initContainers:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: skald
      image: {{ include "skald.image" $root }}
      imagePullPolicy: {{ $root.Values.image.pullPolicy }}
      {{- $hasProgram := and $root.Values.image.rolePrograms (ne $c.role "all") }}
      {{- if $hasProgram }}
      command: [/usr/bin/skald-{{ $c.role }}]
      {{- end }}
      args:
        - -config.file=/etc/skald/config.yaml
        - -config.expand-env
        {{- if not $hasProgram }}
        - -target={{ $c.role }}
        {{- end }}
        {{- with .zone }}
        - -ingester.availability-zone={{ .name }}
        {{- end }}
        {{- with and (has $c.role (list "ruler" "all")) (include "skald.searchPageUrl" $root) }}
        - -ruler.search_page_url={{ . }}
        {{- end }}
        {{- if include "skald.ruleVolumes" . | fromYaml }}
        - -ruler.rules_directory={{ include "skald.rulesDirectory" . }}
        {{- end }}
        {{- range $c.extraArgs }}
        - {{ . | quote }}
        {{- end }}
      {{- include "skald.env" . | nindent 6 }}
      ports:
        - {name: http-metrics, containerPort: 3100}
        - {name: grpc, containerPort: 9095}
        {{- if ne $root.Values.mode "single" }}
        - {name: gossip, containerPort: 7946}
        {{- end }}
        {{- with include "skald.otlpPort" . | atoi }}
        - {name: grpc-otlp, containerPort: {{ . }}}
        {{- end }}
        {{- range $name, $listener := include "skald.syslogPorts" . | fromYaml }}
        - {name: {{ $name }}, containerPort: {{ $listener.port }}, protocol: {{ $listener.protocol }}}
        {{- end }}
      # The port responds from startup, even while the write-ahead log is replayed.
      startupProbe:
        {{ $alive }}
        periodSeconds: 2
        failureThreshold: 30
      livenessProbe:
        {{ $alive }}
        periodSeconds: 20
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /ready, port: http-metrics{{ if $closed.enabled }}, scheme: HTTPS{{ end }}}
        periodSeconds: 5
        timeoutSeconds: 3
      {{- $isBalanced := or (not $c.stateful) (and $c.holdsCopies (eq $c.role "all")) }}
      {{- if and $isBalanced (semverCompare ">=1.30.0-0" $root.Capabilities.KubeVersion.Version) }}
      lifecycle:
        # The pod keeps serving requests until every node has learnt that it is terminating.
        preStop: {sleep: {seconds: 5}}
      {{- end }}
      securityContext:
        {{- include "skald.containerSecurity" $root | nindent 8 }}
      resources:
        {{- toYaml $c.resources | nindent 8 }}
      # The memory budget is derived from the limit at startup.
      resizePolicy:
        - {resourceName: memory, restartPolicy: RestartContainer}
      {{- include "skald.volumeMounts" . | nindent 6 }}
    {{- with $c.extraContainers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- include "skald.volumes" . | nindent 2 }}
{{- end -}}

{{/* What a process needs to read the configuration and reach the bucket, in a server or a job. Each takes the same. */}}
{{- define "skald.env" -}}
{{- $root := .root -}}
{{- $c := .component -}}
env:
  - name: POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
  {{- if and .zone (ne $c.role "ingester") }}
  - {name: ZONE, value: {{ .zone.name | quote }}}
  {{- end }}
  {{- /* Without peers or users, the server of a custom image would listen on loopback, which probes do not reach. */}}
  {{- if eq $root.Values.mode "single" }}
  - {name: SKALD_ALL_ADDRESSES, value: "true"}
  {{- end }}
  {{- if $c.asksKubernetes }}
  - {name: SKALD_KUBERNETES_DIR, value: /etc/skald-kubernetes}
  {{- end }}
  {{- range $key := list "S3_ACCESS_KEY" "S3_SECRET_KEY" "REDIS_PASSWORD" }}
  - name: {{ $key }}
    valueFrom: {secretKeyRef: {name: {{ include "skald.secretName" $root }}, key: {{ $key }}, optional: true}}
  {{- end }}
  {{- with $c.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with $c.extraEnvFrom }}
envFrom:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "skald.volumeMounts" -}}
{{- $c := .component -}}
volumeMounts:
  - {name: config, mountPath: /etc/skald, readOnly: true}
  - {name: data, mountPath: /var/lib/skald}
  {{- if $c.sharedClaim }}
  - {name: skald-store, mountPath: /var/lib/skald-store}
  {{- end }}
  - {name: tmp, mountPath: /tmp}
  {{- if $c.asksKubernetes }}
  - {name: skald-kubernetes, mountPath: /etc/skald-kubernetes, readOnly: true}
  {{- end }}
  {{- if (include "skald.closed" .root | fromYaml).enabled }}
  - {name: skald-tls, mountPath: /etc/skald-tls, readOnly: true}
  - {name: skald-users, mountPath: /etc/skald-users, readOnly: true}
  {{- end }}
  {{- range $tenant, $volume := include "skald.ruleVolumes" . | fromYaml }}
  - {name: {{ $volume.name }}, mountPath: {{ printf "%s/%s" (include "skald.rulesDirectory" $) $tenant | quote }}, readOnly: true}
  {{- end }}
  {{- with $c.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "skald.volumes" -}}
{{- $root := .root -}}
{{- $c := .component -}}
{{- $closed := include "skald.closed" $root | fromYaml -}}
volumes:
  - name: config
    projected:
      sources:
        - configMap: {name: {{ include "skald.fullname" $root }}}
        - configMap: {name: {{ include "skald.fullname" $root }}-overrides}
  - {name: tmp, emptyDir: {}}
  {{- if $c.asksKubernetes }}
  - name: skald-kubernetes
    projected:
      sources:
        - serviceAccountToken: {path: token}
        - configMap: {name: kube-root-ca.crt}
        - downwardAPI:
            items:
              - {path: namespace, fieldRef: {fieldPath: metadata.namespace}}
              - {path: pod, fieldRef: {fieldPath: metadata.name}}
  {{- end }}
  {{- with $c.sharedClaim }}
  - {name: skald-store, persistentVolumeClaim: {claimName: {{ . }}}}
  {{- end }}
  {{- if $c.dataClaim }}
  - {name: data, persistentVolumeClaim: {claimName: {{ $c.dataClaim }}}}
  {{- else if not $c.stateful }}
  - {name: data, emptyDir: {}}
  {{- end }}
  {{- if $closed.enabled }}
  - {name: skald-tls, secret: {secretName: {{ $closed.tlsSecret }}}}
  - name: skald-users
    secret:
      secretName: {{ $closed.secret }}
      items:
        - {key: users.yaml, path: users.yaml}
        {{- if ne $root.Values.mode "single" }}
        - {key: gossip.keys, path: gossip.keys}
        {{- end }}
  {{- end }}
  {{- range include "skald.ruleVolumes" . | fromYaml }}
  - {{ toJson . }}
  {{- end }}
  {{- with $c.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}
