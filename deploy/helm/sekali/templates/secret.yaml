{{- if not .Values.clusterSecret.existingSecret }}
{{- $name := include "sekali.name" . }}
{{- $key := .Values.clusterSecret.key }}
{{- $stored := dig "data" $key "" (lookup "v1" "Secret" .Release.Namespace $name) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "sekali.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{ $key | quote }}: {{ $stored | default (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
