{{- /* The one right that Skald has in Kubernetes. */}}
{{- if include "skald.asksKubernetes" . }}
{{- $full := include "skald.fullname" . }}
{{- $names := include "skald.setsWithCopies" . | fromYaml | keys }}
{{- /* The pods that a change of the mode or new zones remove still ask for their own set. */}}
{{- $names = concat $names (list (printf "%s-all" $full) (printf "%s-ingester" $full)) }}
{{- range (.Values.replicated | default dict).zones }}{{ $names = append $names (printf "%s-all-%s" $full .name) }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $full }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: {{ $names | uniq | sortAlpha | toJson }}
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $full }}
  labels:
    {{- include "skald.labels" (dict "root" . "component" "") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $full }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "skald.serviceAccountName" . }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
