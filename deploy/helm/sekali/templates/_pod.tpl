{{/* What the nodes' pods and the jobs' pods have in common. */}}
{{- define "sekali.pod" -}}
# A service named sekali would set SEKALI_PORT and others, which the daemon reads as settings.
enableServiceLinks: false
automountServiceAccountToken: false
{{- with .Values.securityContext }}
securityContext: {{ toJson . }}
{{- else }}{{/* An upgrade with --reuse-values keeps the values of a chart that may not have had this one. */}}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with index $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "sekali.container" -}}
image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* The arguments of a node. */}}
{{- define "sekali.serve" -}}
- serve
- --config=/etc/sekali/server.properties
{{- range $setting, $value := include "sekali.settings" . | fromJson }}
- {{ printf "--set=%s=%s" $setting $value | quote }}
{{- end }}
{{- range .Values.extraArgs }}
- {{ quote . }}
{{- end }}
{{- end -}}

{{/* The volume for /etc/sekali/client: what sekali's commands need to connect as the administrator. */}}
{{- define "sekali.clientVolume" -}}
- name: sekali-client
  projected:
    defaultMode: 0440
    sources:
      - configMap:
          name: {{ include "sekali.name" . }}-client
      {{- if include "sekali.caKey" . }}
      - secret:
          name: {{ quote .Values.tls.existingSecret }}
          items: [{key: {{ include "sekali.caKey" . | quote }}, path: ca.pem}]
      {{- end }}
      {{- with (.Values.auth).existingSecret }}
      - secret:
          name: {{ quote . }}
          items: [{key: {{ include "sekali.admin" $ | quote }}, path: password}]
      {{- end }}
{{- end -}}

{{/* Empty without TLS, and where the image's public CAs are trusted. */}}
{{- define "sekali.caKey" -}}
{{ if (.Values.tls).existingSecret }}{{ dig "caKey" "ca.crt" .Values.tls }}{{ end }}
{{- end -}}
