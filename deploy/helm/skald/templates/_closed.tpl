{{/*
The `closed` block as YAML, with derived values. Values kept from an older chart (`--reuse-values`) lack the block.

enabled: the processes have certificates and keys. scheme: the URL scheme for calling them. strict: they reject
plaintext and require authentication.
*/}}
{{- define "skald.closed" -}}
{{- $c := .Values.closed | default dict -}}
{{- $full := include "skald.fullname" . -}}
{{- $transition := $c.transition | default "none" -}}
{{- $strict := and (eq $transition "none") (not (empty $c.enabled)) -}}
{{- if $c.enabled -}}
{{- if not $c.secret }}{{ fail "closed.secret must name a Secret with users.yaml and gossip.keys, see docs/security.md" }}{{ end -}}
{{- if and $c.tlsSecret $c.issuerRef }}{{ fail "closed.tlsSecret and closed.issuerRef exclude each other" }}{{ end -}}
{{- if not (or $c.tlsSecret $c.issuerRef) }}{{ fail "closed.enabled needs closed.tlsSecret or closed.issuerRef" }}{{ end -}}
{{- end -}}
{{- if and $strict (include "skald.gatewayHasLogin" .) -}}
{{- fail "gateway.basicAuthSecret cannot be combined with closed.enabled: move its users to users.yaml in closed.secret" -}}
{{- end -}}
enabled: {{ not (empty $c.enabled) }}
strict: {{ $strict }}
scheme: {{ ternary "https" "http" (and (ne $transition "accept") (not (empty $c.enabled))) }}
transition: {{ $transition }}
secret: {{ $c.secret | default "" | quote }}
tlsSecret: {{ $c.tlsSecret | default (printf "%s-tls" $full) | quote }}
serverName: {{ $full }}.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* Not empty if Skald itself asks for a login, and checks the user's permissions. */}}
{{- define "skald.hasUsers" -}}
{{- $auth := (include "skald.config" . | fromYaml).auth | default dict -}}
{{- if or $auth.users_file ($auth.jwt).issuer }}true{{ end -}}
{{- end -}}

{{/* TLS and authentication settings of a process. */}}
{{- define "skald.closedConfig" -}}
{{- $closed := include "skald.closed" . | fromYaml -}}
{{- if $closed.enabled }}
server:
  tls_transition: {{ $closed.transition }}
  http_tls_config:
    cert_file: /etc/skald-tls/tls.crt
    key_file: /etc/skald-tls/tls.key
cluster_tls:
  enabled: true
  cert_file: /etc/skald-tls/tls.crt
  key_file: /etc/skald-tls/tls.key
  ca_file: /etc/skald-tls/ca.crt
  server_name: {{ $closed.serverName }}
{{- if ne .Values.mode "single" }}
memberlist:
  keys_file: /etc/skald-users/gossip.keys
{{- end }}
{{- if $closed.strict }}
auth:
  users_file: /etc/skald-users/users.yaml
{{- end }}
{{- end }}
{{- end -}}
