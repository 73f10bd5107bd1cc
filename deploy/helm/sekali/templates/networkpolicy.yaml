{{- if .Values.networkPolicy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sekali.name" . }}
  labels: {{- include "sekali.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "sekali.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "sekali.selector" . | nindent 14 }}
    # Every port but the two between nodes, so that listeners added in settings work.
    - ports:
        - {protocol: TCP, port: 1, endPort: 9191}
        - {protocol: TCP, port: 9194, endPort: 65535}
{{- end }}
