{{- /* The volume that all pods share as their object store. */}}
{{- include "skald.storeStays" . }}
{{- with include "skald.sharedClaim" . }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ . }}
  labels:
    {{- include "skald.labels" (dict "root" $ "component" "store") | nindent 4 }}
  annotations:
    # It holds all stored lines, so it outlives `helm uninstall`, as the ingesters' volumes do.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.storage.sharedVolume.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources: {requests: {storage: {{ $.Values.storage.sharedVolume.size }}}}
{{- end }}
