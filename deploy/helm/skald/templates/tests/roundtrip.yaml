{{- $name := printf "%s-test" (include "skald.fullname" .) }}
{{- $closed := include "skald.closed" . | fromYaml }}
{{- $hooks := "test" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "test") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  roundtrip.sh: |
    {{- .Files.Get "files/roundtrip.sh" | nindent 4 }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "test") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  {{- include "skald.everyPod" (dict "root" . "component" (dict "role" "test")) | nindent 2 }}
  containers:
    - name: roundtrip
      image: {{ include "skald.mirrored" (dict "root" . "image" .Values.test.image) }}
      command: [sh, /test/roundtrip.sh]
      env:
        - {name: PUSH_URL, value: "{{ include "skald.urlFor" (dict "root" . "role" "distributor") }}"}
        - {name: QUERY_URL, value: "{{ include "skald.urlFor" (dict "root" . "role" "query-frontend") }}"}
        - {name: TENANT, value: helm-test}
        {{- if $closed.enabled }}
        - {name: CA_FILE, value: /closed/ca.crt}
        - {name: TOKEN_FILE, value: /closed/test.token}
        {{- end }}
      securityContext:
        {{- include "skald.containerSecurity" . | nindent 8 }}
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
      volumeMounts:
        - {name: test, mountPath: /test, readOnly: true}
        {{- if $closed.enabled }}
        - {name: closed, mountPath: /closed, readOnly: true}
        {{- end }}
  volumes:
    {{- if $closed.enabled }}
    - name: closed
      projected:
        sources:
          - secret: {name: {{ $closed.tlsSecret }}, items: [{key: ca.crt, path: ca.crt}]}
          - secret: {name: {{ $closed.secret }}, items: [{key: test.token, path: test.token}]}
    {{- end }}
    - {name: test, configMap: {name: {{ $name }}}}
