{{/*
The gateway's configuration: each path of each component, longest first by nginx's own rule. Only the
temporary folder is written to.
*/}}
{{- define "skald.nginx" -}}
{{- $root := . -}}
{{- $closed := include "skald.closed" . | fromYaml -}}
# Not one for each core of the node: they would not fit into the memory of the pod.
worker_processes 4;
pid /tmp/nginx.pid;
error_log stderr warn;
events { worker_connections 4096; }
http {
  client_body_temp_path /tmp/client;
  proxy_temp_path /tmp/proxy;
  fastcgi_temp_path /tmp/fastcgi;
  uwsgi_temp_path /tmp/uwsgi;
  scgi_temp_path /tmp/scgi;
  access_log off;
  server_tokens off;
  client_max_body_size {{ .Values.gateway.maxBodySize }};
  # URLs as long as the processes take them: dashboards put whole queries there. Only such a request takes the memory.
  large_client_header_buffers 2 4m;
  # Queries and tails may take long; the processes have limits of their own.
  proxy_read_timeout 600s;
  proxy_send_timeout 600s;
  # A pod that has just gone answers nothing. Another one is asked then, also to take a push, if that is soon.
  proxy_connect_timeout 2s;
  proxy_next_upstream_timeout 10s;
  proxy_http_version 1.1;
  # Answers pass through as they come, and pushes are not written to disk on the way.
  proxy_buffering off;
  proxy_request_buffering off;
  map $http_upgrade $connection_upgrade {
    default upgrade;
    '' '';
  }
  # A Service is one address for all its pods, so that each attempt may reach another one.
  {{- range $key, $c := include "skald.components" . | fromYaml }}
  {{- if or $c.paths $c.pages }}
  upstream {{ $c.name }} {
    {{- range until 3 }}
    server {{ $c.name }}.{{ $root.Release.Namespace }}.svc:3100 max_fails=0;
    {{- end }}
    {{- if $closed.enabled }}
    # Connections are kept, or each push would cost a handshake; not for long, so that new pods get their share.
    keepalive 16;
    keepalive_time 1m;
    {{- end }}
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
    # With its port, by which the processes tell requests of their own page from those of other sites.
    proxy_set_header X-Forwarded-Host $http_host;
    proxy_ssl_protocols TLSv1.2 TLSv1.3;
    proxy_ssl_verify on;
    proxy_ssl_verify_depth 4;
    proxy_ssl_trusted_certificate /etc/skald-tls/ca.crt;
    proxy_ssl_name {{ $closed.serverName }};
    {{- end }}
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
    # For probes of the pod, which must not depend on others.
    location = /healthz {
      auth_basic off;
      default_type text/plain;
      return 200 'OK';
    }
    location / { return 404; }
    {{- range $key, $c := include "skald.components" . | fromYaml }}
    {{- range $c.paths }}
    location {{ if not (hasSuffix "/" .) }}= {{ end }}{{ . }} { {{ if eq . "/assets/" }}auth_basic off; {{ end }}proxy_pass {{ $closed.scheme }}://{{ $c.name }}; }
    {{- end }}
    {{- range $c.pages }}
    location = {{ . }} {
      {{- if eq . "/" }}
      # The page itself shows nothing without a user, whom the browser asks for when it asks for lines.
      auth_basic off;
      # Balancers probe it, and must go on sending pushes while nobody answers queries.
      error_page 502 504 =200 /healthz;
      {{- end }}
      limit_except GET { deny all; }
      proxy_pass {{ $closed.scheme }}://{{ $c.name }};
    }
    {{- end }}
    {{- end }}
  }
}
{{- end -}}
