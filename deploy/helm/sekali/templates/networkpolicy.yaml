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
        {{- if or (.Values.admin).allowFrom (include "sekali.secured" .) }}
        # The admin port has neither TLS nor logins. No policy blocks the kubelet's probes of it.
        - {protocol: TCP, port: 9194, endPort: 9643}
        - {protocol: TCP, port: 9645, endPort: 65535}
        {{- else }}
        - {protocol: TCP, port: 9194, endPort: 65535}
        {{- end }}
    {{- with (.Values.admin).allowFrom }}
    - from: {{ toJson . }}
      ports: [{protocol: TCP, port: 9644}]
    {{- end }}
{{- end }}
