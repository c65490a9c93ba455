{{/*
The configuration file: the chart's settings, overridden by those of the size and then by `.Values.config`. Credentials are
variables that each process expands from its environment (-config.expand-env), so that no ConfigMap contains them.
*/}}
{{- define "skald.config" -}}
{{- $single := eq .Values.mode "single" -}}
{{- range $key, $value := dict "http_listen_port" 3100 "grpc_listen_port" 9095 "admin_listen_port" 0 "http_path_prefix" "" -}}
{{- if ne (toString $value) (dig "server" $key $value $.Values.config | toString) -}}
{{- fail (printf "config.server.%s: Services and probes rely on the chart's, %v" $key (toJson $value)) -}}
{{- end -}}
{{- end -}}
{{- $redis := .Values.cache.redisEndpoint -}}
{{- if and .Values.redis.enabled (not $redis) }}{{ $redis = printf "%s-redis:6379" (include "skald.fullname" .) }}{{ end -}}
{{- $own := include "skald.ownConfig" (dict "root" . "single" $single "redis" $redis) | fromYaml -}}
{{- if hasKey $own "Error" }}{{ fail $own.Error }}{{ end -}}
{{- $sized := dig (.Values.size | default "") "config" dict (.Values.sizes | default dict) -}}
{{- /* Quoted again, because a variable's value may look like a number or contain a `#`. */ -}}
{{- $text := toYaml (mergeOverwrite $own (include "skald.closedConfig" . | fromYaml) (deepCopy $sized) (deepCopy .Values.config)) -}}
{{- regexReplaceAll "(?m)(: |- )([$][{][A-Z0-9_]+(:-|:[?][^}']*)?[}])$" $text "${1}'${2}'" -}}
{{- end -}}

{{- define "skald.ownConfig" -}}
{{- $values := .root.Values -}}
{{- $s3 := $values.storage.s3 -}}
{{- $backend := include "skald.backend" .root -}}
{{- $keys := or $values.existingSecret $s3.accessKeyId $values.minio.enabled -}}
auth_enabled: {{ $values.authEnabled }}
server:
  http_listen_port: 3100
  grpc_listen_port: 9095
common:
  path_prefix: /var/lib/skald
  instance_addr: ${POD_IP}
  replication_factor: {{ if .single }}1{{ else }}{{ $values.replicationFactor }}{{ end }}
{{- if not .single }}
{{- $ofIngesters := not (empty (dig "ingester" "zones" list $values.components)) }}
{{- $ofEqualPods := not (empty ($values.replicated | default dict).zones) }}
{{- if and (eq $values.mode "growing") (ne $ofIngesters $ofEqualPods) }}
{{- fail "mode growing: replicated and components.ingester share one ring, so both must have zones, or neither" }}
{{- end }}
  ring:
    zone_awareness_enabled: {{ ternary $ofEqualPods $ofIngesters (eq $values.mode "replicated") }}
memberlist:
  bind_port: 7946
  cluster_label: {{ .root.Release.Namespace }}.{{ include "skald.fullname" .root }}
  join_members:
    - dns+{{ include "skald.fullname" .root }}-gossip.{{ .root.Release.Namespace }}.svc:7946
{{- end }}
storage_config:
  backend: {{ $backend }}
{{- if include "skald.sharedClaim" .root }}
  filesystem:
    directory: /var/lib/skald-store/objects
{{- end }}
{{- if eq $backend "s3" }}
  s3:
    endpoint: {{ ternary (printf "http://%s-minio:9000" (include "skald.fullname" .root)) $s3.endpoint $values.minio.enabled | quote }}
    region: {{ $s3.region | quote }}
    bucketnames: {{ $s3.bucket | quote }}
    s3forcepathstyle: {{ or $s3.forcePathStyle $values.minio.enabled }}
    insecure: {{ $s3.insecure }}
{{- if $keys }}
    access_key_id: ${S3_ACCESS_KEY:-}
    secret_access_key: ${S3_SECRET_KEY:-}
{{- end }}
{{- end }}
ingester:
  lifecycler:
    # A stopped pod keeps its ring entry and its write-ahead log, so that a restart moves no streams.
    unregister_on_shutdown: false
frontend:
  log_queries_longer_than: 10s
{{- if has $values.mode (list "microservices" "growing") }}
  # Frontends proxy live tails to the queriers, which serve them.
  tail_proxy_url: {{ (include "skald.closed" .root | fromYaml).scheme }}://{{ include "skald.fullname" .root }}-querier.{{ .root.Release.Namespace }}.svc:3100
ruler:
  evaluation:
    query_frontend:
      address: {{ include "skald.fullname" .root }}-query-frontend.{{ .root.Release.Namespace }}.svc:3100
{{- end }}
{{- if include "skald.allTenantsUid" .root }}
querier:
  multi_tenant_wildcard_enabled: true
{{- end }}
query_range:
  align_queries_with_step: true
  cache_results: true
cache:
  memory_size: {{ $values.cache.memorySize }}
{{- if ne $values.cache.diskSize "0" }}
  disk:
    directory: /var/lib/skald/cache
    size: {{ $values.cache.diskSize }}
{{- end }}
{{- if .redis }}
  redis:
    endpoint: {{ .redis | quote }}
{{- if or $values.existingSecret $values.cache.redisPassword }}
    password: ${REDIS_PASSWORD:-}
{{- end }}
{{- end }}
runtime_config:
  file: /etc/skald/overrides.yaml
{{- end -}}
