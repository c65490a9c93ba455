{{- /* An object store and a Redis for development: one pod each, nothing replicated. */}}
{{- $name := printf "%s-minio" (include "skald.fullname" .) }}
{{- if .Values.minio.enabled }}
{{- include "skald.s3ServerStays" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "minio") | nindent 4 }}
spec:
  replicas: 1
  serviceName: {{ $name }}
  selector:
    matchLabels:
      {{- include "skald.selector" (dict "root" . "component" "minio") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "skald.labels" (dict "root" . "component" "minio") | nindent 8 }}
    spec:
      {{- include "skald.everyPod" (dict "root" . "component" (dict "role" "minio")) | nindent 6 }}
      containers:
        - name: minio
          image: {{ include "skald.mirrored" (dict "root" . "image" .Values.minio.image) }}
          command:
            - sh
            - -c
            - |
              {{- .Files.Get "files/s3-server.sh" | trim | nindent 14 }}
          env:
            - {name: BUCKET, value: {{ .Values.storage.s3.bucket | quote }}}
            {{- range $variable := list "MINIO_ROOT_USER" "AWS_ACCESS_KEY_ID" }}
            - name: {{ $variable }}
              valueFrom: {secretKeyRef: {name: {{ include "skald.secretName" $ }}, key: S3_ACCESS_KEY}}
            {{- end }}
            {{- range $variable := list "MINIO_ROOT_PASSWORD" "AWS_SECRET_ACCESS_KEY" }}
            - name: {{ $variable }}
              valueFrom: {secretKeyRef: {name: {{ include "skald.secretName" $ }}, key: S3_SECRET_KEY}}
            {{- end }}
            {{- /* After the keys, because Kubernetes expands `$(NAME)` only for earlier variables. */}}
            - {name: S3_COMMAND, value: {{ .Values.minio.command | default "" | toJson }}}
            - {name: IMAGE_SETTING, value: minio.image}
            - {name: COMMAND_SETTING, value: minio.command}
            - {name: NEXT_STEP, value: "Then delete the pod {{ $name }}-0, because Kubernetes replaces no pod that is not ready."}
          ports:
            - {name: s3, containerPort: 9000}
          # S3 servers have no health path in common.
          readinessProbe:
            tcpSocket: {port: s3}
          livenessProbe:
            tcpSocket: {port: s3}
            periodSeconds: 20
          securityContext:
            {{- include "skald.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml .Values.minio.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    {{- include "skald.volumeClaims" (dict "root" . "name" $name "volume" .Values.minio.volume) | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "minio") | nindent 4 }}
    prometheus.io/service-monitor: "false"
spec:
  type: ClusterIP
  selector:
    {{- include "skald.selector" (dict "root" . "component" "minio") | nindent 4 }}
  ports:
    - {name: s3, port: 9000, targetPort: s3}
{{- end }}
{{- $name = printf "%s-redis" (include "skald.fullname" .) }}
{{- if .Values.redis.enabled }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "redis") | nindent 4 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "skald.selector" (dict "root" . "component" "redis") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "skald.labels" (dict "root" . "component" "redis") | nindent 8 }}
      annotations:
        {{- include "skald.evictable" (dict "names" (list "data") "component" dict) | nindent 8 }}
    spec:
      {{- include "skald.everyPod" (dict "root" . "component" (dict "role" "redis")) | nindent 6 }}
      containers:
        - name: redis
          image: {{ include "skald.mirrored" (dict "root" . "image" .Values.redis.image) }}
          command:
            - sh
            - -c
            # An empty password disables authentication.
            - >-
              exec redis-server --save '' --appendonly no --maxmemory {{ .Values.redis.maxMemory }}
              --maxmemory-policy allkeys-lru --requirepass "$REDIS_PASSWORD"
          env:
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "skald.secretName" . }}, key: REDIS_PASSWORD, optional: true}}
          ports:
            - {name: redis, containerPort: 6379}
          readinessProbe:
            tcpSocket: {port: redis}
          livenessProbe:
            tcpSocket: {port: redis}
            periodSeconds: 20
          securityContext:
            {{- include "skald.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml .Values.redis.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - {name: data, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "redis") | nindent 4 }}
    prometheus.io/service-monitor: "false"
spec:
  type: ClusterIP
  selector:
    {{- include "skald.selector" (dict "root" . "component" "redis") | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- end }}
