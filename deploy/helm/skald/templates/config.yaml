---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "skald.fullname" . }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
data:
  config.yaml: |
    {{- include "skald.config" . | nindent 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "skald.fullname" . }}-overrides
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
data:
  overrides.yaml: |
    {{- /* Skald 1.3 rejects the key, even if it is empty. */}}
    {{- with .Values.defaultLimits }}
    defaults:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- if hasKey (.Values.overrides | default dict) "overrides" }}
    {{- fail "overrides.overrides: list the tenants directly below overrides, as below loki.runtimeConfig.overrides in Loki's chart" }}
    {{- end }}
    overrides:
      {{- toYaml .Values.overrides | nindent 6 }}
{{- if not .Values.existingSecret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "skald.secretName" . }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
type: Opaque
stringData:
  {{- if .Values.minio.enabled }}
  S3_ACCESS_KEY: {{ default "skald" .Values.storage.s3.accessKeyId | quote }}
  S3_SECRET_KEY: {{ default "skald-development" .Values.storage.s3.secretAccessKey | quote }}
  {{- else }}
  {{- with .Values.storage.s3.accessKeyId }}
  S3_ACCESS_KEY: {{ . | quote }}
  {{- end }}
  {{- with .Values.storage.s3.secretAccessKey }}
  S3_SECRET_KEY: {{ . | quote }}
  {{- end }}
  {{- end }}
  {{- with .Values.cache.redisPassword }}
  REDIS_PASSWORD: {{ . | quote }}
  {{- end }}
{{- end }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "skald.serviceAccountName" . }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
