{{- if .Values.gateway.enabled }}
{{- $root := . }}
{{- $name := printf "%s-gateway" (include "skald.fullname" .) }}
{{- $closed := include "skald.closed" . | fromYaml }}
{{- $probed := ternary "port: https, scheme: HTTPS" "port: http" $closed.enabled }}
{{- $otlp := include "skald.gatewayOtlp" . | fromYaml }}
{{- $gateway := include "skald.gateway" . | fromYaml }}
{{- $config := include "skald.nginx" . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "gateway") | nindent 4 }}
data:
  nginx.conf: |
    {{- $config | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "gateway") | nindent 4 }}
  {{- $replicas := include "skald.replicas" (dict "root" . "name" $name "component" $gateway) }}
  {{- if not $replicas }}
  annotations: {skald/replicas: omitted}
  {{- end }}
spec:
  {{- with $replicas }}
  {{ . }}
  {{- end }}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: {{ ternary 0 1 (eq (int $gateway.replicas) 1) }}, maxSurge: 1}
  selector:
    matchLabels:
      {{- include "skald.selector" (dict "root" . "component" "gateway") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "skald.labels" (dict "root" . "component" "gateway" "extra" $gateway.podLabels) | nindent 8 }}
      annotations:
        checksum/config: {{ $config | sha256sum }}
        {{- $evictable := include "skald.evictable" (dict "names" (list "tmp") "component" $gateway) | fromYaml }}
        {{- mergeOverwrite $evictable ($gateway.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ include "skald.serviceAccountName" . }}
      {{- include "skald.everyPod" (dict "root" . "component" (dict "role" "gateway")) | nindent 6 }}
      {{- with $gateway.initContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: nginx
          image: {{ include "skald.mirrored" (dict "root" . "image" .Values.gateway.image) }}
          # Listen on IPv6 only if the pod has an IPv6 address, because not every kernel supports it.
          command:
            - sh
            - -c
            - |
              {{- if not $closed.strict }}
              case "$POD_IP" in *:*) echo 'listen [::]:8080;' > /tmp/listen-ipv6.conf ;; esac
              {{- end }}
              {{- if $otlp.plain }}
              case "$POD_IP" in *:*) echo 'listen [::]:4317 http2;' > /tmp/otlp-listen-ipv6.conf ;; esac
              {{- end }}
              {{- if $otlp.tls }}
              case "$POD_IP" in *:*) echo 'listen [::]:4443 ssl http2;' > /tmp/otlp-listen-ipv6-tls.conf ;; esac
              {{- end }}
              {{- if $closed.enabled }}
              case "$POD_IP" in *:*) echo 'listen [::]:8443 ssl;' > /tmp/listen-ipv6-tls.conf ;; esac
              {{- end }}
              # nginx resolves names and reads certificates only on reload. It replaces this shell and inherits its process id.
              {{- /* Kubernetes turns two dollar signs into one. */}}
              reload_on_change() {
                known=$("$1")
                while sleep "$2" && kill -0 $$$$; do
                  now=$("$1") || continue
                  [ "$now" = "$known" ] || kill -HUP $$$$
                  known=$now
                done &
              }
              # A Service that is created again has a new address. Just after that, DNS may still give the old one.
              addresses() {
                getent hosts
                {{- range $c := include "skald.components" . | fromYaml }}
                {{- if or $c.paths $c.pages }} {{ $c.name }}.{{ $root.Release.Namespace }}.svc{{ end }}
                {{- end }}
              }
              # Process 1 ignores a signal that it has no handler for. Images of nginx are stopped with SIGQUIT.
              trap 'exit 0' TERM QUIT
              # DNS may also remember that it had none, and nginx would exit. Status 2 means that a name is unknown.
              while addresses > /dev/null; [ $? = 2 ]; do
                echo 'waiting until DNS knows all Services' >&2
                sleep 1
              done
              reload_on_change addresses 10
              {{- if $closed.enabled }}
              certificates() { cat /etc/skald-tls/tls.crt /etc/skald-tls/tls.key /etc/skald-tls/ca.crt | cksum; }
              reload_on_change certificates 2
              {{- end }}
              exec nginx -c /etc/skald-gateway/nginx.conf -e stderr -g 'daemon off;'
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            {{- with $gateway.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $gateway.extraEnvFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- if not $closed.strict }}
            - {name: http, containerPort: 8080}
            {{- end }}
            {{- if $closed.enabled }}
            - {name: https, containerPort: 8443}
            {{- end }}
            {{- if $otlp.plain }}
            - {name: grpc-otlp, containerPort: 4317}
            {{- end }}
            {{- if $otlp.tls }}
            - {name: tls-otlp, containerPort: 4443}
            {{- end }}
          readinessProbe:
            httpGet: {path: /healthz, {{ $probed }}}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, {{ $probed }}}
            periodSeconds: 20
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          lifecycle:
            preStop: {sleep: {seconds: 5}}
          {{- end }}
          securityContext:
            {{- include "skald.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $gateway.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/skald-gateway, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.gateway.basicAuthSecret }}
            - {name: users, mountPath: /etc/skald-gateway-users, readOnly: true}
            {{- end }}
            {{- if $closed.enabled }}
            - {name: tls, mountPath: /etc/skald-tls, readOnly: true}
            {{- end }}
            {{- with $gateway.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $gateway.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- if $closed.enabled }}
        - {name: tls, secret: {secretName: {{ $closed.tlsSecret }}}}
        {{- end }}
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: tmp, emptyDir: {}}
        {{- with .Values.gateway.basicAuthSecret }}
        - {name: users, secret: {secretName: {{ . }}}}
        {{- end }}
        {{- with $gateway.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- $service := $gateway.service | default dict }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- $labels := mergeOverwrite (dict "prometheus.io/service-monitor" "false") ($service.labels | default dict) }}
    {{- include "skald.labels" (dict "root" . "component" "gateway" "extra" $labels) | nindent 4 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.gateway.serviceType }}
  {{- include "skald.trafficDistribution" . | nindent 2 }}
  selector:
    {{- include "skald.selector" (dict "root" . "component" "gateway") | nindent 4 }}
  ports:
    {{- if not $closed.strict }}
    - {name: http, port: {{ .Values.gateway.port }}, targetPort: http}
    {{- end }}
    {{- if $closed.enabled }}
    - {name: https, port: 443, targetPort: https}
    {{- end }}
    {{- with $otlp.plain }}
    - {name: grpc-otlp, port: {{ . }}, targetPort: grpc-otlp, appProtocol: kubernetes.io/h2c}
    {{- end }}
    {{- with $otlp.tls }}
    - {name: tls-otlp, port: {{ . }}, targetPort: tls-otlp, appProtocol: tls}
    {{- end }}
{{- end }}
