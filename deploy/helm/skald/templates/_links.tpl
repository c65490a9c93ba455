{{/*
The public address of the web UI, for the links in alerts. Empty if there is none, or `config` decides the links.
*/}}
{{- define "skald.searchPageUrl" -}}
{{- $ruler := (.Values.config | default dict).ruler | default dict -}}
{{- $hosts := ternary .Values.ingress.hosts (ternary .Values.route.hostnames list .Values.route.enabled) .Values.ingress.enabled -}}
{{- $host := first ($hosts | default (list "")) -}}
{{- if and $host (not (or (hasPrefix "*" $host) $ruler.external_url $ruler.search_page_url)) -}}
{{- /* A route does not say whether its Gateway has TLS. One that has usually redirects. */ -}}
{{- if and .Values.ingress.enabled .Values.ingress.tls }}https{{ else }}http{{ end }}://{{ $host }}
{{- end -}}
{{- end -}}
