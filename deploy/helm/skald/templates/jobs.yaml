{{- /* A CronJob for each entry of `jobs`. It runs skaldctl with the settings of the compactors, which do similar work. */}}
{{- $root := . }}
{{- range $name, $job := .Values.jobs }}
{{- $server := include "skald.componentFor" (dict "root" $root "role" "compactor") | fromYaml }}
{{- if not $server }}{{ fail "jobs need components.compactor" }}{{ end }}
{{- /* Not their containers: a sidecar would keep the Job from completing. */}}
{{- $c := pick $server "podLabels" "podAnnotations" "nodeSelector" "tolerations" "affinity" "priorityClassName" "resources" "sharedClaim" }}
{{- $c = mergeOverwrite $c (deepCopy $job) (dict "role" "job") }}
{{- include "skald.joinLists" (dict "into" $c "blocks" (list $server $job)) }}
{{- if and (eq $root.Values.mode "single") (eq $root.Values.storage.backend "filesystem") }}
{{- if not $server.stateful }}{{ fail "jobs cannot reach a store in the pod's emptyDir: set single.volume.size" }}{{ end }}
{{- $_ := set $c "dataClaim" (printf "data-%s-0" $server.name) }}
{{- end }}
{{- $pod := dict "root" $root "component" $c }}
{{- $labels := dict "root" $root "component" "job" }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "skald.fullname" $root }}-{{ $name }}
  labels:
    {{- include "skald.labels" $labels | nindent 4 }}
spec:
  {{- /* Kubernetes requires a schedule even of a CronJob that only serves as a template. */}}
  schedule: {{ $job.schedule | default "@yearly" | quote }}
  suspend: {{ not $job.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        {{- include "skald.labels" $labels | nindent 8 }}
    spec:
      # Exit status 1 may be a finding, such as a corrupt object, which a retry would only repeat.
      backoffLimit: 0
      # An eviction is no finding, and the commands can be interrupted and run again.
      podFailurePolicy:
        rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
      {{- /* A run that hangs would stop all later ones. A week leaves time for a first full backup. */}}
      {{- with dig "activeDeadlineSeconds" (ternary 0 604800 (empty $job.schedule)) $job }}
      activeDeadlineSeconds: {{ int64 . }}
      {{- end }}
      template:
        metadata:
          labels:
            {{- include "skald.labels" (set $labels "extra" $c.podLabels) | nindent 12 }}
          {{- with $c.podAnnotations }}
          annotations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          restartPolicy: Never
          serviceAccountName: {{ include "skald.serviceAccountName" $root }}
          {{- include "skald.everyPod" $pod | nindent 10 }}
          {{- with $c.initContainers }}
          initContainers:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          containers:
            - name: skaldctl
              image: {{ include "skald.image" $root }}
              imagePullPolicy: {{ $root.Values.image.pullPolicy }}
              command: [/usr/bin/skaldctl]
              args:
                {{- range $job.args }}
                - {{ ternary . (int64 .) (kindIs "string" .) | quote }}
                {{- end }}
                {{- $line := join " " $job.args }}
                {{- /* Only commands that open the bucket accept the flags. */}}
                {{- $openBucket := list "backup create" "backup restore" "bucket verify" "bucket repair" "bucket dismiss" "import loki" "catalog inspect" "segment inspect" }}
                {{- if regexMatch (printf "(^| )(%s)( |$)" (join "|" $openBucket)) $line }}
                - --config.file=/etc/skald/config.yaml
                - --config.expand-env
                {{- end }}
                {{- /* The import reads /ring and may run queries. Unlike the gateway, the frontends have no login of their own. */}}
                {{- if and (regexMatch "(^| )import loki( |$)" $line) (not (regexMatch "(^| )--addr[ =]" $line)) }}
                - --addr={{ include "skald.urlFor" (dict "root" $root "role" "query-frontend") }}
                {{- if and (include "skald.closed" $root | fromYaml).enabled (not (regexMatch "(^| )--ca-cert[ =]" $line)) }}
                - --ca-cert=/etc/skald-tls/ca.crt
                {{- end }}
                {{- end }}
              {{- include "skald.env" $pod | nindent 14 }}
              securityContext:
                {{- include "skald.containerSecurity" $root | nindent 16 }}
              resources:
                {{- toYaml $c.resources | nindent 16 }}
              {{- include "skald.volumeMounts" $pod | nindent 14 }}
          {{- include "skald.volumes" $pod | nindent 10 }}
{{- end }}
