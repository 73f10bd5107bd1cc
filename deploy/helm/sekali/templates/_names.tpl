{{/* Short enough for the suffixes that a StatefulSet adds. */}}
{{- define "sekali.name" -}}
{{- ternary .Release.Name (printf "%s-sekali" .Release.Name) (contains "sekali" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "sekali.selector" -}}
app.kubernetes.io/name: sekali
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "sekali.labels" -}}
{{ include "sekali.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end -}}

{{/* A pod's address is its name, a dot and this. */}}
{{- define "sekali.domain" -}}
{{ include "sekali.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "sekali.nodes" -}}
{{- range $i := until (int .Values.nodes) -}}
{{ if $i }},{{ end }}{{ include "sekali.name" $ }}-{{ $i }}.{{ include "sekali.domain" $ }}
{{- end -}}
{{- end -}}

{{/* YAML's numbers are floats here, and a large one would print as 1e+09. */}}
{{- define "sekali.value" -}}
{{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end -}}
