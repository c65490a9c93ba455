{{/*
The pod of a component. Takes {root, component, zone}; zone is an entry of `zones`, or empty.
*/}}
{{- define "skald.pod" -}}
{{- $root := .root -}}
{{- $c := .component -}}
{{- $closed := include "skald.closed" $root | fromYaml -}}
{{- $asks := and $c.holdsCopies $c.stateful (include "skald.asksKubernetes" $root) -}}
{{- $alive := "httpGet: {path: /services, port: http-metrics}" -}}
{{- /* Probes have no credentials, and `/ready` fails while the write-ahead log is replayed. */ -}}
{{- if $closed.enabled }}{{ $alive = "tcpSocket: {port: http-metrics}" }}{{ end -}}
metadata:
  labels:
    {{- /* No labels that change with the chart's version: they would restart every pod. */}}
    {{- include "skald.selector" (dict "root" $root "component" $c.role) | nindent 4 }}
    app.kubernetes.io/part-of: memberlist
    {{- with .zone }}
    skald/zone: {{ .name }}
    # The rollout-operator finds the pods of a StatefulSet by this label.
    name: {{ $c.name }}-{{ .name }}
    {{- end }}
    {{- with $c.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    # A configuration change triggers a rollout. Overrides do not, because they are reloaded at run time.
    checksum/config: {{ include "skald.config" $root | sha256sum }}
    {{- if not $root.Values.existingSecret }}
    checksum/credentials: {{ toJson (list $root.Values.storage.s3 $root.Values.cache) | sha256sum }}
    {{- end }}
    {{- with $c.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ include "skald.serviceAccountName" $root }}
  terminationGracePeriodSeconds: {{ $c.terminationGracePeriodSeconds }}
  {{- include "skald.everyPod" . | nindent 2 }}
  containers:
    - name: skald
      image: {{ include "skald.image" $root }}
      imagePullPolicy: {{ $root.Values.image.pullPolicy }}
      args:
        - -config.file=/etc/skald/config.yaml
        - -config.expand-env
        - -target={{ $c.role }}
        {{- with .zone }}
        - -ingester.availability-zone={{ .name }}
        {{- end }}
        {{- with and (has $c.role (list "ruler" "all")) (include "skald.searchPageUrl" $root) }}
        - -ruler.search_page_url={{ . }}
        {{- end }}
        {{- range $c.extraArgs }}
        - {{ . | quote }}
        {{- end }}
      env:
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        {{- if and .zone (ne $c.role "ingester") }}
        - {name: ZONE, value: {{ .zone.name | quote }}}
        {{- end }}
        {{- if $asks }}
        - {name: SKALD_KUBERNETES_DIR, value: /etc/skald-kubernetes}
        {{- end }}
        {{- range $key := list "S3_ACCESS_KEY" "S3_SECRET_KEY" "REDIS_PASSWORD" }}
        - name: {{ $key }}
          valueFrom: {secretKeyRef: {name: {{ include "skald.secretName" $root }}, key: {{ $key }}, optional: true}}
        {{- end }}
        {{- with $c.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
      volumeMounts:
        - {name: config, mountPath: /etc/skald, readOnly: true}
        - {name: data, mountPath: /var/lib/skald}
        {{- if $c.sharedClaim }}
        - {name: skald-store, mountPath: /var/lib/skald-store}
        {{- end }}
        - {name: tmp, mountPath: /tmp}
        {{- if $asks }}
        - {name: skald-kubernetes, mountPath: /etc/skald-kubernetes, readOnly: true}
        {{- end }}
        {{- if $closed.enabled }}
        - {name: skald-tls, mountPath: /etc/skald-tls, readOnly: true}
        - {name: skald-users, mountPath: /etc/skald-users, readOnly: true}
        {{- end }}
        {{- with $c.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: config
      projected:
        sources:
          - configMap: {name: {{ include "skald.fullname" $root }}}
          - configMap: {name: {{ include "skald.fullname" $root }}-overrides}
    - {name: tmp, emptyDir: {}}
    {{- if $asks }}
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
    {{- if not $c.stateful }}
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
    {{- with $c.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}
