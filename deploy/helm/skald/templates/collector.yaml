{{- /* The OpenTelemetry Collector on every node. It sends to the distributors, past the gateway. */}}
{{- $c := .Values.collector | default dict }}
{{- if $c.enabled }}
{{- $name := printf "%s-collector" (include "skald.fullname" .) }}
{{- $component := dict "root" . "component" "collector" }}
{{- $closed := include "skald.closed" . | fromYaml }}
{{- if and $closed.strict (not $c.tokenSecret) }}{{ fail "collector.tokenSecret must name a Secret with a token, because closed.enabled requires authentication" }}{{ end }}
{{- $headers := dict }}
{{- if .Values.authEnabled }}{{ $_ := set $headers "X-Scope-OrgID" $c.tenant }}{{ end }}
{{- $exporter := dict "endpoint" (printf "%s/otlp" (include "skald.urlFor" (dict "root" . "role" "distributor"))) "headers" $headers }}
{{- if $closed.enabled }}
{{- $_ := set $exporter "tls" (dict "ca_file" "/etc/collector/ca.crt" "server_name_override" $closed.serverName) }}
{{- end }}
{{- $config := .Files.Get "files/collector.yaml" | fromYaml }}
{{- $patterns := $config.receivers.file_log.include }}
{{- if $c.tokenSecret }}
{{- /* The kubelet renews a file when its Secret changes, but no variable. Without the wait, the first batches could get 401 and be dropped. */}}
{{- $_ := set $config.extensions "bearertokenauth" (dict "filename" "/etc/collector/token" "wait_for_token_file" true "retry_on_failure" (dict "enabled" true "interval" "1s" "max_retries" 10)) }}
{{- $_ := set $exporter "auth" (dict "authenticator" "bearertokenauth") }}
{{- end }}
{{- $config = mergeOverwrite $config (dict "exporters" (dict "otlp_http" $exporter)) (deepCopy ($c.config | default dict)) }}
{{- /* A list in `collector.config` replaces the whole list. */}}
{{- if $c.tokenSecret }}{{ $_ := set $config.service "extensions" (append $config.service.extensions "bearertokenauth" | uniq) }}{{ end }}
{{- /* A push has one tenant, and a full queue stops its receiver. So each tenant gets a pipeline that shares nothing. */}}
{{- $tenantOf := dict }}
{{- range $tenant, $namespaces := $c.tenants }}
{{- if not $.Values.authEnabled }}{{ fail "collector.tenants needs authEnabled, or all lines belong to the tenant fake" }}{{ end }}
{{- $include := list }}
{{- range $namespace := $namespaces }}
{{- with get $tenantOf $namespace }}{{ fail (printf "collector.tenants lists the namespace %s twice, for %s and %s" $namespace . $tenant) }}{{ end }}
{{- $_ := set $tenantOf $namespace $tenant }}
{{- /* A pod's folder is `<namespace>_<pod>_<uid>`, and no name has an underscore. */}}
{{- range $patterns }}{{ $include = append $include (replace "/pods/*/" (printf "/pods/%s_*/" $namespace) .) }}{{ end }}
{{- end }}
{{- $receiver := set (deepCopy $config.receivers.file_log) "include" $include }}
{{- $exporter := mergeOverwrite (deepCopy $config.exporters.otlp_http) (dict "headers" (dict "X-Scope-OrgID" $tenant)) }}
{{- $receiverName := printf "file_log/%s" $tenant }}
{{- $exporterName := printf "otlp_http/%s" $tenant }}
{{- $pipeline := set (deepCopy $config.service.pipelines.logs) "receivers" (list $receiverName) }}
{{- $_ := set $pipeline "exporters" (prepend (without $pipeline.exporters "otlp_http") $exporterName) }}
{{- $own := dict "receivers" (dict $receiverName $receiver) "exporters" (dict $exporterName $exporter) "service" (dict "pipelines" (dict (printf "logs/%s" $tenant) $pipeline)) }}
{{- /* `collector.config` can also change the components of one tenant. */}}
{{- $config = mergeOverwrite $own $config }}
{{- end }}
{{- range $namespace, $_ := $tenantOf }}
{{- $rest := $config.receivers.file_log }}
{{- $_ := set $rest "exclude" (append ($rest.exclude | default list) (printf "/var/log/pods/%s_*/*/*" $namespace)) }}
{{- end }}
{{- $config = toYaml $config }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" $component | nindent 4 }}
data:
  collector.yaml: |
    {{- $config | nindent 4 }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" $component | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "skald.selector" $component | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "skald.stableLabels" $component | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $config }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- pick $c "nodeSelector" "tolerations" "priorityClassName" | toYaml | nindent 6 }}
      # Only root may read the files of containers.
      securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: skald-collector
          {{- $image := required "collector.image is not set: upgrade without --reuse-values" $c.image }}
          image: {{ include "skald.mirrored" (dict "root" . "image" $image) }}
          args: [--config=/etc/collector/collector.yaml]
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          securityContext:
            {{- include "skald.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $c.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/collector, readOnly: true}
            - {name: pods, mountPath: /var/log/pods, readOnly: true}
            - {name: docker, mountPath: /var/lib/docker/containers, readOnly: true}
            - {name: state, mountPath: /var/lib/collector}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: {{ $name }}}
              {{- if $closed.enabled }}
              - secret: {name: {{ $closed.tlsSecret }}, items: [{key: ca.crt, path: ca.crt}]}
              {{- end }}
              {{- with $c.tokenSecret }}
              - secret: {name: {{ . }}, items: [{key: token, path: token}]}
              {{- end }}
        - {name: pods, hostPath: {path: /var/log/pods}}
        # With Docker, the files of pods are links to here.
        - {name: docker, hostPath: {path: /var/lib/docker/containers}}
        - {name: state, hostPath: {path: /var/lib/skald-collector/{{ .Release.Namespace }}/{{ $name }}, type: DirectoryOrCreate}}
{{- end }}
