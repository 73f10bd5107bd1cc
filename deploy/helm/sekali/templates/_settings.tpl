{{/*
`helm upgrade --reuse-values` brings none of this chart's defaults. So tls, auth, http, external and admin may be absent,
and are read as (.Values.tls).key, with their defaults repeated.
*/}}

{{/* The security protocol of every listener. */}}
{{- define "sekali.protocol" -}}
{{ if (.Values.auth).existingSecret }}SASL_{{ end }}{{ if (.Values.tls).existingSecret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end -}}

{{/* Not empty if clients need TLS or a password. */}}
{{- define "sekali.secured" -}}
{{ if ne (include "sekali.protocol" .) "PLAINTEXT" }}true{{ end }}
{{- end -}}

{{- define "sekali.admin" -}}
{{ (.Values.auth).admin | default "admin" }}
{{- end -}}

{{/* The daemon's settings as a JSON object: the chart's own, and the user's over them. */}}
{{- define "sekali.settings" -}}
{{- $given := dict }}
{{- range $setting, $value := .Values.settings }}{{ $_ := set $given $setting (include "sekali.value" $value) }}{{ end }}
{{- $protocol := include "sekali.protocol" . }}
{{- $listeners := printf "%s://0.0.0.0:9092" $protocol }}
{{- $advertised := printf "%s://$(POD_NAME).%s:9092" $protocol (include "sekali.domain" .) }}
{{- $defaults := dict "sekali.cluster.nodes" (include "sekali.nodes" .) "advertised.listeners" $advertised }}
{{- /* Overriding one of $fixed could turn off a protection that the values ask for. $lists add to the user's lists. */}}
{{- $fixed := include "sekali.tierSettings" . | fromJson }}
{{- $lists := dict }}

{{- if or (include "sekali.secured" .) (.Values.external).addresses }}
  {{- $protocols := printf "%s:%s" $protocol $protocol }}
  {{- if (.Values.external).addresses }}
    {{- /* Kubernetes fills in the pod's name, and the daemon then reads the variable of that pod. */}}
    {{- $advertised = print $advertised ",EXTERNAL://${pod:EXTERNAL_$(POD_NAME)}" }}
    {{- $listeners = print $listeners ",EXTERNAL://0.0.0.0:9094" }}
    {{- $protocols = print $protocols ",EXTERNAL:" $protocol }}
    {{- $_ := set $lists "config.providers" (list "pod" (get $given "config.providers") | compact | join ",") }}
    {{- $_ = set $fixed "config.providers.pod.class" "org.apache.kafka.common.config.provider.EnvVarConfigProvider" }}
  {{- end }}
  {{- $_ := set $fixed "listeners" $listeners }}
  {{- $_ = set $fixed "advertised.listeners" $advertised }}
  {{- $_ = set $fixed "listener.security.protocol.map" $protocols }}
{{- end }}

{{- if (.Values.tls).existingSecret }}
  {{- $_ := set $fixed "ssl.keystore.location" "/etc/sekali/keystore/node.pem" }}
{{- end }}

{{- if (.Values.auth).existingSecret }}
  {{- $admin := include "sekali.admin" . }}
  {{- $_ := set $fixed "authorizer.class.name" "acl" }}
  {{- $_ = set $fixed "sekali.initial.user" $admin }}
  {{- $_ = set $fixed "sekali.initial.password.file" "/etc/sekali/client/password" }}
  {{- $_ = set $lists "super.users" (list (print "User:" $admin) (get $given "super.users") | compact | join ";") }}
{{- end }}

{{- if .Values.removeSecurity }}
  {{- $_ := set $defaults "sekali.security.remove" "acls,logins" }}
{{- end }}

{{- if (.Values.http).enabled }}
  {{- $name := include "sekali.name" . }}
  {{- $host := printf "%s.%s" $name .Release.Namespace }}
  {{- $hosts := list $name $host (print $host ".svc") (print $host ".svc." .Values.clusterDomain) }}
  {{- $_ := set $fixed "sekali.http.listeners" (printf "%s://0.0.0.0:8080" $protocol) }}
  {{- $_ = set $lists "sekali.http.hosts" (append $hosts (get $given "sekali.http.hosts") | compact | join ",") }}
{{- end }}

{{- range $setting, $_ := $fixed }}
  {{- if hasKey $given $setting }}
    {{- fail (printf "settings has %s, which the values tls, auth, http, external or tiering set too; keep one" $setting) }}
  {{- end }}
{{- end }}
{{- mergeOverwrite $defaults $given $fixed $lists | toJson }}
{{- end -}}
