{{/*
The gateway's configuration: a location for each path of each component, of which nginx picks the longest match.
nginx writes only to the temporary directory.
*/}}
{{- define "skald.nginx" -}}
{{- $root := . -}}
{{- $closed := include "skald.closed" . | fromYaml -}}
{{- /* Behind the gateway's own login, or none, every team could use the operators' routes. */ -}}
{{- $forOperators := and $closed.strict (include "skald.hasUsers" .) -}}
# One worker per core of the node would not fit in the pod's memory.
worker_processes 4;
pid /tmp/nginx.pid;
{{- /* nginx adds the URL, and so the query, to every message about a request. */}}
error_log stderr {{ eq (dig "server" "log_query_text" true (.Values.config | default dict) | toString) "false" | ternary "emerg" "warn" }};
worker_rlimit_nofile 8192;
events { worker_connections 4096; }
http {
  # A load balancer in front must close idle connections first. Google's does so after 600 seconds.
  keepalive_timeout 620s;
  client_body_temp_path /tmp/client;
  proxy_temp_path /tmp/proxy;
  fastcgi_temp_path /tmp/fastcgi;
  uwsgi_temp_path /tmp/uwsgi;
  scgi_temp_path /tmp/scgi;
  access_log off;
  server_tokens off;
  client_max_body_size {{ .Values.gateway.maxBodySize }};
  # Allow URLs as long as Skald does: dashboards put whole queries in them. Only such requests use the memory.
  large_client_header_buffers 2 4m;
  # Queries and live tails may take long. Skald enforces its own timeouts.
  proxy_read_timeout 600s;
  proxy_send_timeout 600s;
  # A pod that has just stopped does not respond. Retry on another, including pushes, if the failure is quick.
  proxy_connect_timeout 2s;
  proxy_next_upstream_timeout 10s;
  proxy_http_version 1.1;
  # Stream responses, and do not buffer pushes on disk.
  proxy_buffering off;
  proxy_request_buffering off;
  map $http_upgrade $connection_upgrade {
    default upgrade;
    '' '';
  }
  # Skald names its address to assistants. A load balancer in front may know it better than this gateway.
  map $http_x_forwarded_proto $client_scheme {
    default $http_x_forwarded_proto;
    '' $scheme;
  }
  map $http_x_forwarded_host $client_host {
    default $http_x_forwarded_host;
    '' $http_host;
  }
  # A Service is one address for all of its pods, so each attempt may reach a different pod.
  {{- range $key, $c := include "skald.components" . | fromYaml }}
  {{- if or $c.paths $c.pages }}
  upstream {{ $c.name }} {
    {{- range until 3 }}
    server {{ $c.name }}.{{ $root.Release.Namespace }}.svc:3100 max_fails=0;
    {{- end }}
    {{- include "skald.nginxKeepalive" $root | nindent 4 }}
  }
  {{- end }}
  {{- if has "/status" $c.pages }}
  upstream {{ $c.name }}-status {
    {{- range until 3 }}
    server {{ $c.name }}-status.{{ $root.Release.Namespace }}.svc:3100 max_fails=0;
    {{- end }}
    {{- include "skald.nginxKeepalive" $root | nindent 4 }}
  }
  {{- end }}
  {{- end }}
  server {
    {{- if not $closed.strict }}
    listen 8080;
    {{- end }}
    {{- if $closed.enabled }}
    listen 8443 ssl;
    ssl_certificate /etc/skald-tls/tls.crt;
    ssl_certificate_key /etc/skald-tls/tls.key;
    ssl_protocols TLSv1.2 TLSv1.3;
    # Includes the port, which Skald needs to tell same-site from cross-site requests.
    proxy_set_header X-Forwarded-Host $http_host;
    proxy_ssl_protocols TLSv1.2 TLSv1.3;
    proxy_ssl_verify on;
    proxy_ssl_verify_depth 4;
    proxy_ssl_trusted_certificate /etc/skald-tls/ca.crt;
    proxy_ssl_name {{ $closed.serverName }};
    {{- else }}
    proxy_set_header X-Forwarded-Host $client_host;
    {{- end }}
    proxy_set_header X-Forwarded-Proto $client_scheme;
    # Written when the container starts.
    include /tmp/listen*.conf;
    {{- if .Values.gateway.basicAuthSecret }}
    auth_basic "Skald";
    auth_basic_user_file /etc/skald-gateway-users/.htpasswd;
    proxy_set_header X-Scope-OrgID $remote_user;
    {{- end }}
    proxy_set_header Host $host;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $connection_upgrade;
    # For the pod's probes, which must not depend on other pods.
    location = /healthz {
      auth_basic off;
      default_type text/plain;
      return 200 'OK';
    }
    location / { return 404; }
    {{- range $key, $c := include "skald.components" . | fromYaml }}
    {{- range $c.paths }}
    location {{ if not (hasSuffix "/" .) }}= {{ end }}{{ . }} { {{ if eq . "/assets/" }}auth_basic off; {{ else if eq . "/insert/journald/upload" }}client_max_body_size 0; proxy_request_buffering off; proxy_send_timeout 600s; {{ end }}proxy_pass {{ $closed.scheme }}://{{ $c.name }}; }
    {{- end }}
    {{- range $c.pages }}
    location = {{ . }} {
      {{- if eq . "/" }}
      # The page itself contains no data. The browser asks for credentials when the page requests lines.
      auth_basic off;
      # Load balancers probe this path, and must keep sending pushes while queries are unavailable.
      error_page 502 504 =200 /healthz;
      {{- end }}
      {{- if and (eq . "/status") $root.Values.gateway.basicAuthSecret }}
      # The page names other tenants, and this login has no permissions.
      default_type text/plain;
      return 403 'This page is for operators. Open it with kubectl port-forward.\n';
      {{- end }}
      {{- /* A POST to a ring forgets a member, in all processes. */}}
      {{- if not (and $forOperators (hasSuffix "/ring" .)) }}
      limit_except GET { deny all; }
      {{- end }}
      {{- if eq . "/status" }}
      # A pod that is still starting has no verdict, and answers a program with 503.
      proxy_next_upstream error timeout http_503;
      {{- end }}
      proxy_pass {{ $closed.scheme }}://{{ $c.name }}{{ if eq . "/status" }}-status{{ end }};
    }
    {{- end }}
    {{- end }}
    {{- if $forOperators }}
    {{- include "skald.nginxOperators" . }}
    {{- end }}
  }
  {{- include "skald.nginxOtlp" . }}
}
{{- end -}}

{{/*
The locations for operators. They are no `paths` of a component, because those also reach the Ingress. A request
reaches any pod, so nothing here changes a single process: each frontend numbers its own queries, and a cancellation
could hit another one.
*/}}
{{- define "skald.nginxOperators" -}}
{{- $components := include "skald.components" . | fromYaml }}
{{- /* nginx does not start with two locations for one path. */}}
{{- $routed := list }}
{{- range $components }}{{ $routed = concat $routed .paths .pages }}{{ end }}
{{- range $c := $components }}
{{- if or $c.paths $c.pages }}
{{- if has $c.role (list "query-frontend" "all") }}
{{- range list "/queries" "/tenants" "/tenants/usage" "/tenants/refusals" "/memberlist" "/services" "/config" "/metrics" "/log_level" "/openapi.json" }}
{{- if not (has . $routed) }}
    location = {{ . }} {
      default_type text/plain;
      if ($request_method !~ ^(GET|HEAD)$) { return 405 'The gateway reaches any pod. Send this to one pod, with kubectl port-forward.\n'; }
      proxy_pass https://{{ $c.name }};
    }
{{- end }}
{{- end }}
{{- range list "/ring" "/distributor/ring" "/indexgateway/ring" "/compactor/ring" "/scheduler/ring" "/ruler/ring" }}
{{- if not (has . $routed) }}
    location = {{ . }} { proxy_pass https://{{ $c.name }}; }
{{- end }}
{{- end }}
{{- end }}
{{- if has $c.role (list "compactor" "all") }}
{{- range list "/compactor/retention" "/compactor/run" "/compactor/rewrite" }}
{{- if not (has . $routed) }}
    {{- /* The response begins when the work is done. */}}
    location = {{ . }} { proxy_read_timeout 1d; proxy_pass https://{{ $c.name }}; }
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
Keeps connections to an upstream open. A closed one holds one of the pod's 28 000 ports for a minute, so a connection
per request would limit a pod to 470 requests a second.
*/}}
{{- define "skald.nginxKeepalive" -}}
keepalive 64;
# Both end within a pod's pause before it stops. A push fails if it is sent on a connection that the pod is closing.
keepalive_time 2s;
keepalive_timeout 1s;
{{- end -}}

{{/* The server for OTLP over gRPC. It has ports of its own, so that the other clients keep using HTTP/1.1. */}}
{{- define "skald.nginxOtlp" -}}
{{- $closed := include "skald.closed" . | fromYaml -}}
{{- $ports := include "skald.gatewayOtlp" . | fromYaml -}}
{{- $c := include "skald.otlpComponent" . | fromYaml -}}
{{- if or $ports.plain $ports.tls }}
  # Not the upstream above, whose idle connections speak HTTP/1.1.
  upstream {{ $c.name }}-grpc {
    {{- range until 3 }}
    server {{ $c.name }}.{{ $.Release.Namespace }}.svc:3100 max_fails=0;
    {{- end }}
    {{- include "skald.nginxKeepalive" $ | nindent 4 }}
  }
  server {
    # `http2 on` would need nginx 1.25.
    {{- if $ports.plain }}
    listen 4317 http2;
    {{- end }}
    {{- if $ports.tls }}
    listen 4443 ssl http2;
    ssl_certificate /etc/skald-tls/tls.crt;
    ssl_certificate_key /etc/skald-tls/tls.key;
    ssl_protocols TLSv1.2 TLSv1.3;
    grpc_ssl_protocols TLSv1.2 TLSv1.3;
    grpc_ssl_verify on;
    grpc_ssl_verify_depth 4;
    grpc_ssl_trusted_certificate /etc/skald-tls/ca.crt;
    grpc_ssl_name {{ $closed.serverName }};
    {{- end }}
    include /tmp/otlp-listen*.conf;
    {{- if .Values.gateway.basicAuthSecret }}
    auth_basic "Skald";
    auth_basic_user_file /etc/skald-gateway-users/.htpasswd;
    grpc_set_header X-Scope-OrgID $remote_user;
    {{- end }}
    grpc_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    grpc_connect_timeout 2s;
    grpc_next_upstream_timeout 10s;
    location / { return 404; }
    location = {{ include "skald.otlpMethod" . }} { grpc_pass {{ ternary "grpcs" "grpc" (eq $closed.scheme "https") }}://{{ $c.name }}-grpc; }
  }
{{- end }}
{{- end -}}
