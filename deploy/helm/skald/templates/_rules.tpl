{{/* Rule files from `rules` and `ruleConfigMaps`. They contain templates of their own, so they never pass through `tpl`. */}}

{{- define "skald.rulesDirectory" -}}
/etc/skald-rules
{{- end -}}

{{/* A name for a tenant's volume and ConfigMap. Takes the tenant, whose own name may be invalid in Kubernetes. */}}
{{- define "skald.rulesName" -}}
rules-{{ regexReplaceAll "[^a-z0-9]" (lower .) "-" | trunc 14 }}-{{ sha256sum . | trunc 8 }}
{{- end -}}

{{/*
The volumes with rules as YAML, by tenant. Takes {root, component}. They list no files, so that a new file needs no
restart.
*/}}
{{- define "skald.ruleVolumes" -}}
{{- $volumes := dict -}}
{{- if has .component.role (list "ruler" "all") -}}
{{- $own := .root.Values.rules | default dict -}}
{{- $named := .root.Values.ruleConfigMaps | default dict -}}
{{- range $tenant := keys $own $named -}}
{{- $name := include "skald.rulesName" $tenant -}}
{{- $maps := get $named $tenant | default list -}}
{{- if get $own $tenant }}{{ $maps = append $maps (printf "%s-%s" (include "skald.fullname" $.root) $name) }}{{ end -}}
{{- $sources := list -}}
{{- range $maps }}{{ $sources = append $sources (dict "configMap" (dict "name" .)) }}{{ end -}}
{{- with $sources }}{{ $_ := set $volumes $tenant (dict "name" $name "projected" (dict "sources" .)) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $volumes -}}
{{- end -}}

{{/* Rejects the settings under which rulers would ignore these rules, or ignore others because of them. */}}
{{- define "skald.rulesAreRead" -}}
{{- $ruler := include "skald.componentFor" (dict "root" . "role" "ruler") | fromYaml -}}
{{- if and (or .Values.rules .Values.ruleConfigMaps) (not $ruler) }}{{ fail "rules and ruleConfigMaps need components.ruler" }}{{ end -}}
{{- with include "skald.ruleVolumes" (dict "root" . "component" $ruler) | fromYaml -}}
{{- $config := include "skald.config" $ | fromYaml -}}
{{- range $key, $store := dict "ruler.storage" ($config.ruler).storage "ruler_storage" $config.ruler_storage -}}
{{- if or (($store).local).directory (ne (coalesce ($store).type ($store).backend "local") "local") -}}
{{- fail (printf "rules and ruleConfigMaps are not read while config.%s names a store: remove that setting" $key) -}}
{{- end -}}
{{- end -}}
{{- range $ruler.extraArgs -}}
{{- if regexMatch "^-+(ruler[._-]storage[.]|[^=]*rules[_-]directory)" . }}{{ fail (printf "rules and ruleConfigMaps cannot be combined with the flag %s" .) }}{{ end -}}
{{- end -}}
{{- $directory := include "skald.rulesDirectory" $ -}}
{{- $chosen := coalesce ($config.ruler).rules_directory ($config.storage_config.filesystem).rules_directory (($config.common.storage).filesystem).rules_directory $directory -}}
{{- if ne (clean $chosen) $directory -}}
{{- fail (printf "rules and ruleConfigMaps need the rules_directory %s: move the rules of %s there" $directory $chosen) -}}
{{- end -}}
{{- if and (not $config.auth_enabled) (omit . "fake") -}}
{{- fail "rules and ruleConfigMaps: the only tenant is fake, because authEnabled is false" -}}
{{- end -}}
{{- end -}}
{{- end -}}
