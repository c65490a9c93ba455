{{/*
UID of the data source for all tenants that a person may read. Empty unless Grafana forwards each person's token and
Skald demands and checks it: without users, `X-Scope-OrgID: *` reads every tenant. The configuration depends on this
template, so it reads the values. No tenant's UID and no other release's has an underscore in this place.
*/}}
{{- define "skald.allTenantsUid" -}}
{{- $source := .Values.dataSource | default dict -}}
{{- $config := .Values.config | default dict -}}
{{- /* Grafana takes only the boolean, and not the text "true". */ -}}
{{- $forwardsToken := eq (toJson (($source.config).jsonData).oauthPassThru) "true" -}}
{{- $checksToken := and (include "skald.closed" . | fromYaml).strict (($config.auth).jwt).issuer -}}
{{- $hasTenants := and .Values.authEnabled (ne (toString $config.auth_enabled) "false") -}}
{{- $isDeclined := eq (toString ($config.querier).multi_tenant_wildcard_enabled) "false" -}}
{{- if and $source.enabled $forwardsToken $checksToken $hasTenants (not $isDeclined) -}}
{{- include "skald.fullname" . }}_all
{{- end -}}
{{- end -}}

{{/*
The data source for all tenants, as YAML. Takes {root, source}, where source is the one for `collector.tenant`.

Whoever has no token, such as an anonymous viewer, would read all tenants of a shared login. So every kind of login is
left out: a password, a client certificate, and further headers.
*/}}
{{- define "skald.allTenantsSource" -}}
{{- $source := omit (deepCopy .source) "isDefault" "basicAuth" "basicAuthUser" "basicAuthPassword" "user" "password" -}}
{{- $settings := omit $source.jsonData "tlsAuth" -}}
{{- range keys $settings -}}
{{- if hasPrefix "httpHeaderName" . }}{{ $_ := unset $settings . }}{{ end -}}
{{- end -}}
{{- /* Rules belong to one tenant, so Grafana's list of alerts would show an error for this data source. */ -}}
{{- $_ := set $source "jsonData" (mergeOverwrite $settings (dict "httpHeaderName1" "X-Scope-OrgID" "manageAlerts" false)) -}}
{{- $_ := set $source "secureJsonData" (set (pick ($source.secureJsonData | default dict) "tlsCACert") "httpHeaderValue1" "*") -}}
{{- $_ := set $source "url" (regexReplaceAll "://[^/]*@" $source.url "://") -}}
{{- $_ := set $source "name" (printf "%s (all tenants)" (include "skald.fullname" .root | title)) -}}
{{- $_ := set $source "uid" (include "skald.allTenantsUid" .root) -}}
{{- toYaml $source -}}
{{- end -}}
