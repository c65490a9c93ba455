{{- /* Renders nothing. It rejects values that publish the API to everyone, or that give it a login which the chart cannot pass. */}}
{{- $config := include "skald.config" . | fromYaml }}
{{- $hasUsers := include "skald.hasUsers" . }}

{{- /* Probes, the ServiceMonitor and `helm test` get TLS and credentials only from `closed`, which also guards the gRPC port. */}}
{{- if not (include "skald.closed" . | fromYaml).enabled }}
{{- $tls := ($config.server).http_tls_config | default dict }}
{{- if $hasUsers }}
{{- fail "config.auth needs closed.enabled, or the pods fail their probes: see \"Kubernetes\" in docs/security.md" }}
{{- end }}
{{- if or $tls.cert_file $tls.cert }}
{{- fail "config.server.http_tls_config needs closed.enabled, or the pods fail their probes: see \"Kubernetes\" in docs/security.md" }}
{{- end }}
{{- range $c := include "skald.components" . | fromYaml }}
{{- range $c.extraArgs }}
{{- with regexFind "^-+(auth[.](users[_-]file|jwt[.]issuer)|server[.]http[_-]tls[^=]*cert[^=]*)" . }}
{{- fail (printf "the flag %s needs closed.enabled, or the pods fail their probes: see \"Kubernetes\" in docs/security.md" .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- if not (or $hasUsers (include "skald.gatewayHasLogin" .) .Values.allowWithoutLogin) }}
{{- $isExternal := and .Values.gateway.enabled (ne (.Values.gateway.serviceType | default "ClusterIP") "ClusterIP") }}
{{- range $key, $publishes := dict "ingress.enabled" .Values.ingress.enabled "route.enabled" (.Values.route).enabled "gateway.serviceType" $isExternal }}
{{- if $publishes }}
{{- fail (printf "%s lets anyone read and delete all lines, because there is no login: set closed.enabled with closed.transition none, or gateway.basicAuthSecret with gateway.enabled. If something else keeps strangers out, set allowWithoutLogin" $key) }}
{{- end }}
{{- end }}
{{- end }}
